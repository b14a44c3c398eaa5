"""The summary that `tmesh fuse` prints for trails: poses and deviations, or reasons and advice."""

import math
import statistics
from collections.abc import Sequence

from scipy.spatial.transform import Rotation

from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.fused_summary import MAX_ROWS, align_rows, format_excerpt, list_briefly
from tmesh.cli.report.plurals import format_count
from tmesh.formats import TrailLog
from tmesh.formats.instants import TIME
from tmesh.fusion.trails.chart import Reason
from tmesh.support.text import escape_controls

_ADVICE: dict[str, str] = {
    Reason.NO_LINK: "No measurement joins it to another trail. Check ids and clocks. If odometry "
    "comes less often than each {gap:g} s, raise --step.",
    Reason.APART: "No chain of links joins it to the largest group. It needs a range or a sighting "
    "to that group.",
    Reason.TOO_LITTLE_MOTION: "Its place or heading stays vague. It must move and turn, or sight "
    "something. {slow}",
    Reason.TWO_PLACES_FIT: "Its links also fit another place, such as a mirror image. It needs "
    "more turns or neighbours. {slow}{flat}",
    Reason.CONTRADICTED: "Too many of its links fail. Check units and clocks. If its data are "
    "sound, state more noise, as with --sensor metres={metres:g},bias_metres=0.3, or with --drift.",
    Reason.TOO_FEW_LINKS: "Its pose rests on at most {faults}, which may lie. It needs more "
    "neighbours or motion, or a smaller --faults, down to 0.",
}


def state_result(record: Record) -> str:
    """Return the first sentence of a summary, which counts the poses."""
    landmarks = len(record["value"]["landmarks"]) if record["value"] else 0
    placed = f"{len(record['deviations']):,} of {format_count(record['agents'], 'robot')}"
    rest = f" and {format_count(landmarks, 'landmark')}" if landmarks else ""
    return f"The trails place {placed}{rest} at {record['group'][TIME]} s."


def format_summary(records: Sequence[Record], log: TrailLog) -> str:
    """Describe the last of the `records` in full. If there are several, tabulate each robot's."""
    last = records[-1]
    lines = [state_result(last), "", *align_rows(_list_facts(last)), *_list_places(last, log.names)]
    if len(records) > 1:
        lines += _summarise_ticks(records, log.names)
    reasons = [reason for reason in _ADVICE if reason in last["reasons"].values()]
    facts = {
        "gap": 2 * log.step,
        "slow": f"For slow robots, --step {min(4 * log.step, 60):g} keeps a longer trail.",
        "flat": "" if log.flat else " Give heights, or --flat if all lies in one plane.",
        "metres": max(3 * log.sensor.metres if log.sensor else 0, 0.15),
        "faults": format_count(last["faults"], "other robot"),
    }
    lines += [""] * bool(reasons) + [f"{r}: {_ADVICE[r].format(**facts)}" for r in reasons]
    return "\n".join(map(escape_controls, lines))


def _list_facts(record: Record) -> list[tuple[str, str]]:
    value = record["value"]
    facts = [
        ("witnesses", f"{record['witnesses']:,} of {format_count(record['agents'], 'agent')}"),
        ("backed", "yes" if record["backed"] else "no"),
        ("without a pose", list_briefly([*record["reasons"]])),
        ("kept links", f"{len(record['links']):,}"),
        ("pruned links", list_briefly([*map("–".join, record["pruned"])])),
    ]
    if value:
        frame = "shared positions" if value["anchored"] else "arbitrary"
        facts.append(("suspects", list_briefly(value["suspects"])))
        facts.append(("frame", f"odometry of {record['frame']}" if record["frame"] else frame))
    if record["spoofed"]:
        facts.append(("spoofed positions", list_briefly(record["spoofed"])))
    return [*facts, ("digest", record["digest"])]


def _list_places(record: Record, names: Sequence[str]) -> list[str]:
    value, rows = record["value"] or {"agents": {}, "landmarks": {}}, []
    for name in names[:MAX_ROWS]:
        place = value["agents"].get(name)
        if deviations := record["deviations"].get(name):
            x, y, _ = Rotation.from_quat(place[3:], scalar_first=True).apply([1, 0, 0])
            heading = f"{math.degrees(math.atan2(y, x)):z.1f}"
            rest = [heading, f"{math.hypot(*deviations[:3]):.2f} m, {deviations[3]:.1f}°"]
        else:
            rest = ["–", f"no pose: {record['reasons'][name]}"]
        rows.append([name, *_format_point(place), *rest])
    header = ["robot", "x, m", "y, m", "z, m", "heading, °", "deviation"]
    lines = format_excerpt(header, rows, len(names))
    if landmarks := [*value["landmarks"].items()]:
        rows = [[name, *_format_point(point)] for name, point in landmarks[:MAX_ROWS]]
        lines += format_excerpt(["landmark", *header[1:4]], rows, len(landmarks))
    return lines


def _format_point(place: Sequence[float] | None) -> list[str]:
    return [f"{metres:z.2f}" for metres in place[:3]] if place else ["–"] * 3


def _summarise_ticks(records: Sequence[Record], names: Sequence[str]) -> list[str]:
    rows = []
    for name in names[:MAX_ROWS]:
        metres = [
            math.hypot(*r["deviations"][name][:3]) for r in records if name in r["deviations"]
        ]
        reasons = [record["reasons"][name] for record in records if name in record["reasons"]]
        median = f"{statistics.median(metres):.2f}" if metres else "–"
        rows.append([name, f"{len(metres):,}", median, statistics.mode(reasons or ["–"])])
    ticks = f"ticks with a pose, of {len(records):,}"
    return format_excerpt(["robot", ticks, "median deviation, m", "usual reason"], rows, len(names))
