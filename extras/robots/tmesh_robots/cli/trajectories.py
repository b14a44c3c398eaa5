"""Fused poses as TUM trajectories, whose lines are `time x y z qx qy qz qw`."""

import re
import statistics
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from scipy.spatial.transform import Rotation

from tmesh.cli.report.fused_records import view_map
from tmesh.core.numeric import FloatArray
from tmesh.formats import EvidenceTable
from tmesh.formats.instants import TIME
from tmesh.formats.messages import list_names
from tmesh.formats.tables.quantities import find_position
from tmesh.fusion import Fused
from tmesh.support.errors import InvalidInput

#: The text of each trajectory by its agent, or by "" if there is only one; and notes on gaps.
Trajectories = tuple[dict[str, str], list[str]]


def plan_trajectories(
    path: Path, questions: Sequence[EvidenceTable], is_log: bool
) -> dict[str, Path]:
    """Return the file of each trajectory, or raise `InvalidInput` if `questions` give none."""
    first = questions[0]
    if first.kind not in ("map", "point", "attitude"):
        fix = "; a pose graph needs --kind map" if first.kind == "frames" else ""
        raise InvalidInput(f"--tum writes poses, not the kind {first.kind}{fix}")
    if len(first.group) > is_log:
        raise InvalidInput("--tum writes one run; use --every for times, and --where for --by")
    if first.kind == "map" and is_log:
        return plan_folder(path, first.names)
    if not is_log and not (first.kind == "map" and all(map(str.isdecimal, first.names))):
        raise InvalidInput("--tum needs --every, or a map whose agents are numbered")
    return {"": path}


def plan_folder(path: Path, names: Sequence[str]) -> dict[str, Path]:
    """Return the file of each agent's trajectory in the folder `path`."""
    if path.is_file():
        raise InvalidInput(f"--tum '{path}' is a file; a replayed map needs a folder")
    return {name: path / f"{_escape_name(name)}.txt" for name in names}


def _escape_name(name: str) -> str:
    """Make an agent's name fit for a file, and keep its letters in any script."""
    return re.sub(r"\W", lambda match: quote(match[0], safe=""), name)


def locate_axes(parts: Sequence[Sequence[EvidenceTable]]) -> dict[int, float]:
    """Return the places of x, y and z in a pose's point, with their metres; or refuse the point."""
    point = next(questions[0] for questions in parts if questions[0].kind == "point")
    if axes := find_position(point.titles, point.units):
        return axes
    cause = f"--tum finds no position in {list_names(point.titles)}"
    raise InvalidInput(f"{cause}; it needs lengths, with titles like x_m,y_m,z_m (see --rename)")


def format_trajectories(
    parts: Sequence[Sequence[EvidenceTable]], results: Sequence[Sequence[Fused]], robot: str | None
) -> Trajectories:
    """Format the `results` of each of `parts`: of maps, or of points and attitudes in any order.

    Maps are given in the frame of `robot`.
    """
    questions = parts[0]
    if questions[0].kind != "map":
        return _format_poses(parts, results)
    if questions[0].group:
        return _format_maps(questions, results[0], robot)
    # In a pose graph, the id of a vertex serves as its time.
    names, value = questions[0].names, results[0][0].value
    poses = sorted(view_map(value, names, robot)[0].poses.items()) if value else []
    times, notes = names, []
    if len(poses) < len(names):
        notes.append(f"--tum skips the agents without a pose: {len(names) - len(poses):,}")
    ids = [*map(int, names)]
    is_large = max(ids) > 1 << 53  # as the keys of GTSAM, which collide as floats
    if is_large or ids != sorted({*ids}):  # 7 and 07 are two agents, but one time
        times = [str(number) for number in range(len(names))]
        cause = "the ids are too large for times" if is_large else "some ids are equal as times"
        notes.append(f"{cause}, so --tum counts them from 0 in their order")
    return {"": "".join(_format_line(times[n], *pose.as_components()) for n, pose in poses)}, notes


def _format_poses(
    parts: Sequence[Sequence[EvidenceTable]], results: Sequence[Sequence[Fused]]
) -> Trajectories:
    """Join points and attitudes by their instants, which differ if they come from other topics."""
    axes = locate_axes(parts)
    values = {
        questions[0].kind: {q.group[TIME]: r.value for q, r in zip(questions, fused, strict=True)}
        for questions, fused in zip(parts, results, strict=True)
    }
    lines = [
        _format_line(time, point[[*axes]] * [*axes.values()], attitude)
        for time, point in values["point"].items()
        if point is not None and (attitude := values["attitude"].get(time)) is not None
    ]
    return {"": "".join(lines)}, _note_gaps(len(lines), len(parts[0]), "no conclusive pose")


def _format_maps(
    questions: Sequence[EvidenceTable], results: Sequence[Fused], robot: str | None
) -> Trajectories:
    """Follow each agent through the maps in the frame of `robot`, or else in the commonest one."""
    names = questions[0].names
    pairs = zip(questions, results, strict=True)
    maps = {q.group[TIME]: view_map(r.value, names, robot) for q, r in pairs if r.value}
    lines: dict[str, list[str]] = {name: [] for name in names}
    frame = robot or statistics.mode([owner for _, owner in maps.values()] or [None])
    times = [time for time, (_, owner) in maps.items() if owner == frame]
    for time in times:
        for agent, pose in maps[time][0].poses.items():
            lines[names[agent]].append(_format_line(time, *pose.as_components()))
    owner = f"agent '{frame}'" if frame else "the stated positions"
    notes = [f"the trajectories are in the frame of {owner}"] if times else []
    notes += _note_gaps(len(times), len(questions), "no map, or one in another frame")
    return {name: "".join(lines[name]) for name in names}, notes


def _note_gaps(kept: int, total: int, cause: str) -> list[str]:
    gaps = f"--tum skips {total - kept:,} of {total:,} instants, which have {cause}"
    return [gaps] if kept < total else []


def _format_line(time: str, point: FloatArray, rotation: Rotation) -> str:
    numbers = [*[*point.tolist(), 0.0][:3], *rotation.as_quat(canonical=True).tolist()]
    return f"{time} {' '.join(map(repr, numbers))}\n"
