"""The results of `tmesh fuse` for trails, for programs: records for JSON, and rows for CSV."""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

from tmesh.cli.report.fused_records import Record, convert_map, format_rows
from tmesh.formats.instants import TIME, format_instant
from tmesh.fusion import Fused
from tmesh_robots.poses.trails.messages.encoded_map import TrailMap

COMPONENTS = ("x", "y", "z", "qw", "qx", "qy", "qz")

_DEVIATIONS = ("deviation_x", "deviation_y", "deviation_z", "deviation_heading_deg")
_LEVELS = (
    *("protection_horizontal", "protection_vertical", "protection_heading_deg"),
    *("protected", "protection_frame"),
)
_FACTS = ("frame", "backed", "contested", "ambiguous", "witnesses", "digest")


class FusedTick(NamedTuple):
    """The fused trails at one time of a log.

    In its methods, a `frame` is the odometry frame of an agent, or the shared frame if it is None.
    """

    time: float
    fused: Fused
    faults: int

    def has_frame(self, frame: int | None) -> bool:
        """Tell whether the map can be stated in `frame`."""
        value: TrailMap | None = self.fused.value
        return value is not None and (value.anchored if frame is None else frame in value.poses)

    def move(self, frame: int | None) -> tuple[TrailMap | None, int | None]:
        """Return the map in `frame`, or else in that of its first placed agent; and that frame."""
        value: TrailMap | None = self.fused.value
        if value is None or not self.has_frame(frame):
            frame = min(value.poses, default=None) if value else None
        return value.in_odometry_of(frame) if value and frame is not None else value, frame


def build_record(names: Sequence[str], tick: FusedTick, frame: int | None) -> Record:
    """Convert a tick to a JSON record, naming agents by id. The robots' logs.md has the keys."""
    fused, (value, frame) = tick.fused, tick.move(frame)
    deviations = {}
    for agent, covariance in value.covariances.items() if value else ():
        *metres, radians = (math.sqrt(max(variance, 0)) for variance in covariance.diagonal())
        deviations[names[agent]] = [*metres, math.degrees(radians)]
    links = {
        key: [[names[i], j if isinstance(j, str) else names[j]] for i, j in ends]
        for key, ends in (("links", fused.links), ("pruned", fused.pruned))
    }
    return {
        "group": {TIME: format_instant(round(tick.time * 1e6))},
        "value": convert_map("trail", names, value) if value else None,
        "frame": None if frame is None else names[frame],
        "track": fused.verdict.track,
        "deviations": deviations,
        "protection_frame": "shared" if value and value.anchored else "aligned map",
        "reasons": {
            name: str(fused.reasons.get(agent, "no odometry yet"))
            for agent, name in enumerate(names)
            if name not in deviations
        },
        "backed": fused.backed,
        "contested": fused.contested,
        "ambiguous": fused.ambiguous,
        "agents": len(names),
        "witnesses": fused.witnesses,
        "faults": tick.faults,
        "digest": fused.verdict.digest.hex(),
        **links,
        "spoofed": [names[agent] for agent in fused.spoofed],
    }


def format_csv(records: Sequence[Record]) -> str:
    """Format the `records` as CSV text, with a row for each agent and landmark of each."""
    titles = [TIME, "name", "role", *COMPONENTS, *_DEVIATIONS, "reason", "support", "suspect"]
    rows: list[Sequence[object]] = [[*titles, "anchored", *_FACTS, "pose_time", *_LEVELS]]
    for record in records:
        value: dict[str, Any] = record["value"] or {"agents": dict.fromkeys(record["reasons"])}
        facts = [value.get("anchored", False), *(record[key] for key in _FACTS)]
        for role in ("agent", "landmark"):
            for name, place in value.get(f"{role}s", {}).items():
                pose = [*(place or []), *[""] * 7][:7]
                doubts = [*record["deviations"].get(name, [""] * 4), record["reasons"].get(name)]
                support = value["support"][f"{role}s"][name] if place else 0
                trust = [support, name in value.get("suspects", ())]
                times = record["group"][TIME], value.get("times", {}).get(name)
                row = [times[0], name, role, *pose, *doubts, *trust, *facts, times[1]]
                rows.append(row + _list_levels(record, name))
    return format_rows(rows)


def _list_levels(record: Record, name: str) -> list[object]:
    value = record["value"] or {}
    if not (level := value.get("protection", {}).get(name)):
        return [""] * len(_LEVELS)
    degrees = math.degrees(level["heading"])
    scope = value["protected"], record["protection_frame"]
    return [level["horizontal"], level["vertical"], degrees, *scope]
