"""Fused poses as TUM trajectories, whose lines are `time x y z qx qy qz qw`."""

import re
import statistics
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats import EvidenceTable
from tmesh.formats.instants import TIME
from tmesh.formats.messages import list_names
from tmesh.formats.quantities import find_position
from tmesh.fusion import Fused, Map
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
    parts: Sequence[Sequence[EvidenceTable]], results: Sequence[Sequence[Fused]]
) -> Trajectories:
    """Format the `results` of each of `parts`: of maps, or of points and attitudes in any order."""
    questions = parts[0]
    if questions[0].kind != "map":
        return _format_poses(parts, results)
    if questions[0].group:
        return _format_maps(questions, results[0])
    # In a pose graph, the id of a vertex serves as its time.
    poses = sorted(results[0][0].value.poses.items()) if results[0][0].value else []
    names = questions[0].names
    return {"": "".join(_format_line(names[n], *pose.as_components()) for n, pose in poses)}, []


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


def _format_maps(questions: Sequence[EvidenceTable], results: Sequence[Fused]) -> Trajectories:
    """Follow each agent through the maps that have the commonest frame."""
    names = questions[0].names
    maps = {q.group[TIME]: r.value for q, r in zip(questions, results, strict=True) if r.value}
    frames = {time: _name_frame(value, names) for time, value in maps.items()}
    lines: dict[str, list[str]] = {name: [] for name in names}
    frame = statistics.mode(frames.values()) if frames else None
    times = [time for time in maps if frames[time] == frame]
    for time in times:
        for agent, pose in maps[time].poses.items():
            lines[names[agent]].append(_format_line(time, *pose.as_components()))
    notes = [f"the trajectories are in the frame of {frame}"] if frame else []
    notes += _note_gaps(len(times), len(questions), "no map, or one in another frame")
    return {name: "".join(lines[name]) for name in names}, notes


def _name_frame(value: Map, names: Sequence[str]) -> str:
    return "the stated positions" if value.anchored else f"agent '{names[min(value.poses)]}'"


def _note_gaps(kept: int, total: int, cause: str) -> list[str]:
    gaps = f"--tum skips {total - kept:,} of {total:,} instants, which have {cause}"
    return [gaps] if kept < total else []


def _format_line(time: str, point: FloatArray, rotation: Rotation) -> str:
    numbers = [*[*point.tolist(), 0.0][:3], *rotation.as_quat(canonical=True).tolist()]
    return f"{time} {' '.join(map(repr, numbers))}\n"
