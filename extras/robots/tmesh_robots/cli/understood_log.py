"""The table in which `tmesh fuse` tells how it understood a log of trails."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from tmesh.cli.report.fused_summary import align_rows, list_briefly
from tmesh.formats import TrailLog
from tmesh.formats.tables.ids import sort_ids

_SORTS = {
    "odometry": "poses of odometry",
    "range": "ranges",
    "sighting": "sightings",
    "height": "heights",
    "position": "positions",
}


def format_reading(log: TrailLog, radios: Mapping[str, str]) -> str:
    """Tabulate the robots, radios, anchors, rates and units of a log, and all that is unused."""
    times = {sort: defaultdict[tuple[str, str], list[float]](list) for sort in _SORTS}
    for entry in log.entries:
        times[entry.sort][entry.robot, entry.target].append(entry.time)
    targets = {target for own in times.values() for _, target in own} - {"", *log.names}
    start, end = log.entries[0].time, log.entries[-1].time
    rows = {
        "robots": f"{list_briefly(log.names)}, {'in one plane' if log.flat else 'in space'}",
        "radios on robots": _list(f"{radio} on {robot}" for radio, robot in radios.items()),
        "surveyed anchors": _list(targets & log.anchors.keys()),
        "other fixed targets": _list(targets - log.anchors.keys()),
        "time": f"{end - start:,.1f} s, from {start:.15g} s on",
        **{_SORTS[sort]: _describe_rate(own) for sort, own in times.items()},
        "units": ", ".join(f"{quantity} in {unit}" for quantity, unit in log.units.items()),
        "unused anchors": _list(log.anchors.keys() - targets),
        "unused columns": _list(log.unused),
    }
    lines = align_rows([row for row in rows.items() if row[1]])
    return "\n  ".join(["tmesh: the log is understood as:", *lines])


def _list(names: Iterable[str]) -> str:
    return list_briefly(listed) if (listed := sort_ids(names)) else ""


def _describe_rate(series: Mapping[tuple[str, str], Sequence[float]]) -> str:
    """Count the measurements of one sort, and state the median rate of a robot or an edge."""
    if not series:
        return ""
    count = f"{sum(map(len, series.values())):,}"
    periods = [np.median(gaps) for own in series.values() if len(gaps := np.diff(np.unique(own)))]
    subject = "robot and target" if any(target for _, target in series) else "robot"
    return f"{count}, at {1 / np.median(periods):.3g} Hz for each {subject}" if periods else count
