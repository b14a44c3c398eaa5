"""`tmesh measure map floods`: how much f liars with full reports slow the collapse of a map."""

import dataclasses
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.devices import open_device
from tmesh.fusion import Sightings, collapse, encode_evidence
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.poses.worlds import World, draw_world
from tmesh_robots.poses.maps.kind import MapKind
from tmesh_robots.poses.maps.sightings import MAX_SIGHTINGS

#: For each number of robots, the step between the seeds that are taken.
SIZES = {7: 6, 22: 6, 64: 6, 250: 10, 1000: 30}

#: Gives the sightings with which a liar fills its report.
Flood = Callable[[World, int], dict[Any, Any]]


def _draw_landmarks(seed: int, metres: float) -> dict[str, Any]:
    points = np.random.default_rng(seed).uniform(-metres, metres, (MAX_SIGHTINGS, 3))
    return {f"{seed} {number}": point for number, point in enumerate(points)}


def _share_landmarks(world: World, liar: int) -> dict[Any, Any]:
    return _draw_landmarks(0, 8)


def _scramble_landmarks(world: World, liar: int) -> dict[Any, Any]:
    return dict(zip(_draw_landmarks(0, 8), _draw_landmarks(liar, 15).values(), strict=True))


def _share_tags(world: World, liar: int) -> dict[Any, Any]:
    return {name: RigidTransform.from_translation(p) for name, p in _draw_landmarks(0, 8).items()}


def _see_all(world: World, liar: int) -> dict[Any, Any]:
    points = world.truth[liar].inv().apply(world.truth.translation)
    return {int(other): points[other] for other in np.argsort(np.linalg.norm(points, axis=1))[1:]}


def _invent_poses(world: World, liar: int) -> dict[Any, Any]:
    rng = np.random.default_rng(liar)
    others = [other for other in rng.permutation(len(world.truth)).tolist() if other != liar]
    points, turns = rng.uniform(-15, 15, (len(others), 3)), Rotation.random(len(others), rng=rng)
    return dict(zip(others, RigidTransform.from_components(points, turns), strict=True))


FLOODS: dict[str, Flood] = {
    "own landmarks, near": lambda world, liar: _draw_landmarks(liar, 15),
    "own landmarks, far": lambda world, liar: _draw_landmarks(liar, 5e4),
    "common landmarks": _share_landmarks,
    "common landmarks at odds": _scramble_landmarks,
    "common tags": _share_tags,
    "all robots, truly": _see_all,
    "random poses of robots": _invent_poses,
}


def measure_floods(seeds: range) -> Iterator[Row]:
    """Divide the processor time under each flood by that of the same world without liars.

    Each liar also falsifies one pose, so that the search makes all its attempts.
    """
    ratios: dict[str, Row] = {name: {"the liars add": name} for name in FLOODS}
    for agents, step in SIZES.items():
        worlds = [draw_world(agents, seed, liars=(agents - 1) // 3) for seed in seeds[::step]]
        honest = sum(_time_collapse(world.evidence) for world in worlds)
        for name, flood in FLOODS.items():
            seconds = sum(_time_collapse(_fill_reports(world, flood)) for world in worlds)
            ratios[name][f"{agents:,} robots"] = f"{seconds / honest:.1f}"
    yield from ratios.values()


def _fill_reports(world: World, flood: Flood) -> list[Sightings]:
    evidence, turn = list(world.evidence), Rotation.from_rotvec([0, 0, 2])
    for liar in world.colluders:
        seen: dict[Any, Any] = dict(evidence[liar].seen)
        for key in [key for key in seen if isinstance(key, int)][:1]:
            seen[key] = RigidTransform.from_components(seen[key], turn)
        added = [*(seen | flood(world, liar)).items()]
        evidence[liar] = Sightings(dict(added[:MAX_SIGHTINGS]), evidence[liar].sensor)
    return evidence


def _time_collapse(evidence: Sequence[Sightings]) -> float:
    """Return the least of three times from the reports' bytes to the value, without `max_range`."""
    sensor = dataclasses.replace(evidence[0].sensor, max_range=None)
    stated = (Sightings(entry.seen, sensor) for entry in evidence)
    reports = {author: encode_evidence(entry, author) for author, entry in enumerate(stated)}
    times = []
    with open_device("model", MapKind.config) as device:
        for _ in range(3):
            start = time.process_time()
            collapse(reports, len(reports), (len(reports) - 1) // 3, device)
            times.append(time.process_time() - start)
    return min(times)
