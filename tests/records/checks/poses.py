"""Fuses the trails of a record, and compares the poses with its truth."""

import json
import time
from pathlib import Path
from typing import Any

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tests.records.checks.commands import check_keys
from tests.records.checks.nodes import run_nodes, stream_evidence, track
from tests.records.checks.records import GROWTH
from tests.waiting import run_patiently
from tmesh.fusion import collapse
from tmesh.fusion.plain import describe_value, parse_evidence
from tmesh_robots.poses.trails.messages.encoded_map import TrailMap
from tmesh_robots.simulation.tracks import align_poses, split_errors

#: The record lets a newly fused pose lie this far from the truth.
METRES, DEGREES = 0.3, 4


def to_transform(pose: Any) -> RigidTransform:
    return RigidTransform.from_components(pose[:3], Rotation.from_quat(pose[3:], scalar_first=True))


def check_position(position: Any, truth: Any) -> None:
    assert np.linalg.norm(np.subtract(position, truth), axis=-1).max() <= METRES, (position, truth)


def check_pose(pose: RigidTransform, truth: Any) -> None:
    check_position(pose.translation, truth[:3])
    assert np.degrees((pose.inv() * to_transform(truth)).rotation.magnitude()) <= DEGREES


def check_map(value: Any, truth: Any, in_world: bool = False, absent: str = "") -> None:
    """Compare a map with the truth, after aligning its first robot if its frame is arbitrary."""
    names = [name for name in truth["poses"] if name != absent]
    assert value["anchored"] == truth["anchored"]
    assert value["times"] == dict.fromkeys(names, truth["time"])
    frame = RigidTransform.identity()
    if not (in_world or truth["anchored"]):
        first = names[0]
        frame = to_transform(truth["poses"][first]) * to_transform(value["agents"][first]).inv()
    for name in names:
        corrected = to_transform(value["corrections"][name]) * to_transform(truth["odometry"][name])
        for pose in (to_transform(value["agents"][name]), corrected):
            check_pose(frame * pose, truth["poses"][name])
        assert np.shape(value["covariances"][name]) == (4, 4)
    assert value["landmarks"].keys() == truth["landmarks"].keys()
    for name, position in truth["landmarks"].items():
        check_position(frame.apply(value["landmarks"][name]), position)


def fuse_plain(trails: list[Any]) -> Any:
    """Fuse trails that have the form of the control socket."""
    evidence = [parse_evidence({"kind": "trail", "evidence": trail}) for trail in trails]
    return describe_value(tmesh.fuse(evidence).verdict)


def read_trails(world: str, end: float) -> list[Any]:
    """Read each robot's trail up to the time `end`, in the form of the control socket."""
    trails = json.loads(Path(f"evidence/{world}.json").read_bytes())
    for trail in trails:
        for key in trail.keys() & {"odometry", "ranges", "heights"}:
            trail[key] = [row for row in trail[key] if row[0] <= end]
    return trails


def check_levels(value: TrailMap, truth: Any) -> tuple[Any, Any]:
    """Check that the robots' levels cover their errors once the map fits the truth. Return both."""
    robots = [*map(int, truth["poses"])]
    assert value.protected == 1
    true = [to_transform(pose) for pose in truth["poses"].values()]
    ours, theirs = (
        np.array([[*pose.translation, pose.rotation.as_euler("ZYX")[0]] for pose in poses])
        for poses in ([value.poses[robot] for robot in robots], true)
    )
    errors = (ours if truth["anchored"] else align_poses(ours[None], theirs[None])[0]) - theirs
    errors[:, 3] = np.angle(np.exp(1j * errors[:, 3]))
    levels = np.array([value.protection[robot] for robot in robots])
    assert (split_errors(errors) <= levels).all()
    assert levels[:, 0].max() < truth.get("max level", 5)  # the robots are about that far apart
    return levels, errors


def collapse_reports(stored: list[str], checkpoint: bytes | None) -> tmesh.Fused:
    reports = dict(enumerate(map(bytes.fromhex, stored)))
    with tmesh.open_core("model") as device:
        return collapse(reports, len(reports), 1, device, checkpoint=checkpoint)


def check_socket_track(folders: list[Path], truth: Any) -> None:
    """Stream the start of the mission, and check the keys and the map of both stages of a tick."""
    trails = read_trails("mission", 1029)
    update = {"kind": "trail", "evidence": trails[0], "time": time.time()}

    async def work() -> None:
        async with (
            run_nodes(folders),
            stream_evidence(folders, "trail", trails, hertz=2),
            track(folders[0], update, resource="where", hertz=2, max_age=60) as lines,
        ):
            missing = {"estimate", "final"}
            while missing:
                line = await anext(lines)
                # A tick may be dropped, or close before every robot has opened it.
                if line.get("backed") and len(line["value"]["corrections"]) == len(trails):
                    stage = "final" if line["final"] else "estimate"
                    check_keys(f"socket track, {stage}", line)
                    check_map(line["value"], truth)
                    missing.discard(stage)

    run_patiently(work())


def check_tick(fused: tmesh.Fused, truth: Any) -> None:
    """Check a map's honest robots against the truth, and their levels against the release's."""
    result = describe_value(fused.verdict)
    assert (result["backed"], result["ambiguous"]) == (True, False)
    if len(truth["honest"]) == len(truth["poses"]):
        check_map(result["value"], truth)
    honest = {robot: truth["poses"][robot] for robot in truth["honest"]}
    levels, errors = check_levels(fused.value, truth | {"poses": honest})
    check_position(errors[:, :3], 0)
    assert np.degrees(abs(errors[:, 3])).max() <= DEGREES
    assert (levels <= GROWTH * np.array(truth["greatest levels"])).all()


def follow_track(
    world: str, times: list[int], truth: Any, fused: tmesh.Fused | None = None
) -> set[str]:
    """Fuse and check a world's trails at each of `times`, and return the names of the tracks."""
    tracks = set()
    for end in times:
        fields = [{"kind": "trail", "evidence": trail} for trail in read_trails(world, end)]
        fused = tmesh.fuse([*map(parse_evidence, fields)], faults=1, previous=fused)
        check_tick(fused, truth[f"{world} {end}"])
        tracks.add(fused.value.track)
    return tracks
