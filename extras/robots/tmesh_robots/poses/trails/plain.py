"""Trails and their maps as the plain types of JSON. The robots' streams.md lists the keys."""

import dataclasses
import reprlib
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from tmesh.fusion.encoding import Reader
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.plain import (
    check_object,
    describe_map,
    describe_place,
    describe_verdicts,
    split_table,
)
from tmesh_robots.poses.maps.sightings import ALL_SENSOR_LIMITS, Sensor
from tmesh_robots.poses.trails.frontend.trail import Trail, take_snapshot
from tmesh_robots.poses.trails.messages.drift import Drift
from tmesh_robots.poses.trails.messages.encoded_map import TRIANGLE, Chart, TrailMap
from tmesh_robots.poses.trails.messages.report import MILLI, TrailReport
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail, read_trail

_SETTINGS = ("sensor", "drift", "flat", "antenna", "step")

#: For each table: the form of a row, its possible lengths, and how a trail takes it.
_TABLES: dict[str, tuple[str, range, Callable[[Trail, list[Any]], None]]] = {
    "odometry": ("t, x, y, z, heading", range(4, 9), lambda to, r: to.add_odometry(r[0], r[1:])),
    "ranges": ("t, target, metres", range(3, 4), lambda to, r: to.add_range(*r)),
    "sightings": (
        "t, target, x, y, z",
        range(4, 6),
        lambda to, r: to.add_sighting(r[0], r[1], r[2:]),
    ),
    "heights": ("t, metres", range(2, 3), lambda to, r: to.add_height(*r)),
    "positions": ("t, x, y, z", range(3, 5), lambda to, r: to.add_position(r[0], r[1:])),
    "anchors": ("name, x, y, z", range(3, 5), lambda to, r: to.add_anchor(r[0], r[1:])),
}


class TrailLines:
    """Parses the trails in a stream's lines, each of which may `append` rows to the last one."""

    def __init__(self) -> None:
        self._trail: Trail | None = None

    def parse(self, data: object) -> TrailReport | None:
        """Return the trail so far; None while it has no odometry."""
        if isinstance(data, dict) and checks.flag("append", data.get("append", False)):
            if self._trail is None:
                raise InvalidInput("append: no earlier line has begun a trail")
            _add_rows(self._trail, check_object("evidence", data, ("append", *_TABLES, "peers")))
        elif isinstance(trail := parse_trail(data), Trail):
            self._trail = trail
        else:
            self._trail = None
            return trail
        return self._trail.to_report() if self._trail.has_odometry else None


def describe_trail(trail: Trail | TrailReport) -> dict[str, str]:
    """Convert a trail's snapshot to a JSON object, from which `parse_trail` can rebuild it."""
    return {"report": encode_trail(take_snapshot(trail)).hex()}


def parse_trail(data: object) -> Trail | TrailReport:
    """Build a trail from a JSON object with settings and rows, or from a snapshot."""
    if isinstance(data, dict) and "report" in data:
        return _parse_report(check_object("evidence", data, ("report",))["report"])
    fields = check_object("evidence", data, (*_SETTINGS, *_TABLES, "peers", "append"))
    if checks.flag("append", fields.get("append", False)):
        raise InvalidInput("append: only a stream's further lines can add to a trail")
    drift_keys = [field.name for field in dataclasses.fields(Drift)]
    trail = Trail(
        Sensor(**check_object("sensor", fields.get("sensor", {}), ALL_SENSOR_LIMITS)),
        drift=Drift(**check_object("drift", fields.get("drift", {}), drift_keys)),
        **{name: fields[name] for name in _SETTINGS[2:] if name in fields},
    )
    _add_rows(trail, fields)
    return trail


def describe_trail_map(fused: TrailMap) -> dict[str, Any]:
    """Convert a map of trails to a JSON object: that of any map, with eight further keys."""
    return describe_map(fused) | {
        "corrections": {
            str(i): describe_place(correction) for i, correction in fused.corrections.items()
        },
        "covariances": {str(i): covariance.tolist() for i, covariance in fused.covariances.items()},
        "times": {str(i): time for i, time in fused.times.items()},
        "tracked": fused.tracked,
        "protection": {str(i): levels._asdict() for i, levels in fused.protection.items()},
        "protected": fused.protected,
        "track": fused.track,
        "parent": fused.parent,
    }


def describe_chart(chart: Chart) -> dict[str, Any] | None:
    """Give the JSON object of ``chart.to_map()`` without SciPy, which takes milliseconds."""
    if not chart.is_conclusive:
        return None
    places = {key: [units / MILLI for units in place] for key, (place, _) in chart.places.items()}
    support = {key: authors for key, (_, authors) in chart.places.items()}
    poses, corrections = chart.compute_poses()
    places.update(zip(chart.fixes, poses.tolist(), strict=True))
    triangles = np.array([fix.covariance for fix in chart.fixes.values()]).reshape(-1, 10)
    names = list(map(str, chart.fixes))
    return {
        **split_table(places, list),
        **describe_verdicts(chart.suspects, chart.anchored, support),
        "corrections": dict(zip(names, corrections.tolist(), strict=True)),
        "covariances": dict(zip(names, triangles[:, TRIANGLE].tolist(), strict=True)),
        "times": {str(i): fix.time / MILLI for i, fix in chart.fixes.items()},
        "tracked": chart.tracked,
        "protection": {
            str(i): fix.protection._asdict() for i, fix in chart.fixes.items() if fix.protection
        },
        "protected": chart.protected,
        "track": chart.track,
        "parent": chart.parent,
    }


def _parse_report(digits: Any) -> TrailReport:
    try:
        reader = Reader(bytes.fromhex(digits))
    except TypeError, ValueError:
        raise InvalidInput("report: it is not hexadecimal") from None
    report = read_trail(reader)
    reader.check_end()
    return report


def _add_rows(trail: Trail, fields: Mapping[str, Any]) -> None:
    for name in (*_TABLES, "peers"):
        rows = fields.get(name, [])
        if not isinstance(rows, list):
            raise InvalidInput(f"{name} must be a list, not {reprlib.repr(rows)}")
        for number, row in enumerate(rows, 1):
            try:
                _add_row(trail, name, row)
            except InvalidInput as error:
                raise InvalidInput(f"{name}, entry {number}: {error}") from None


def _add_row(trail: Trail, name: str, row: Any) -> None:
    if name == "peers":
        trail.add_peer(row)
        return
    form, lengths, add = _TABLES[name]
    if not isinstance(row, list) or len(row) not in lengths:
        raise InvalidInput(f"it must be [{form}], not {reprlib.repr(row)}")
    add(trail, row)
