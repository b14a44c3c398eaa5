"""`tmesh measure map scans`: maps from public data sets of relative poses, and their judges."""

import math
from collections.abc import Iterator, Mapping
from pathlib import Path

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.formats.text import read_text
from tmesh.fusion import Sensor, Sightings, fuse
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.poses.map_peers import Problem

SCENES = ("home1", "hotel1", "hotel3", "lab", "study")

#: The noise of a true link between two scans, for T-MESH and GTSAM alike.
SCAN_METRES, SCAN_RADIANS = 0.07, 0.04

#: A scan is right if it errs by less than both of these.
RIGHT_METRES, RIGHT_RADIANS = 0.5, math.radians(15)

#: The certified minima of SE-Sync's cost (Rosen et al., IJRR 2019).
LEAST_COSTS = {"intel": 52.35, "sphere2500": 1687.0}

Poses = Mapping[int, RigidTransform]


def measure_scans(folder: Path) -> Iterator[Row]:
    """Count the depth scans that T-MESH and GNC place rightly and wrongly, in each scene."""
    totals = np.zeros(5, np.int64)
    titles = "scans", "right", "wrong", "GNC: right", "GNC: wrong"
    for scene in SCENES:
        evidence, truth = read_scene(folder, scene)
        links = {
            (i, int(j)): pose
            for i, report in enumerate(evidence)
            for j, pose in report.seen.items()
        }
        problem = Problem.from_links(links, SCAN_METRES, SCAN_RADIANS)
        solutions = fuse(evidence).value.poses, problem.read_poses(problem.solve(robust=True))
        counts = [
            len(truth),
            *(count for poses in solutions for count in count_right(poses, truth)),
        ]
        totals += counts
        yield {"scene": scene, **dict(zip(titles, counts, strict=True))}
    yield {"scene": "all", **dict(zip(titles, totals.tolist(), strict=True))}


def read_scene(folder: Path, scene: str) -> tuple[list[Sightings], Poses]:
    """Read a scene's links as each scan's sightings, and the true poses that are known."""
    records = np.array(read_text(folder / f"{scene}.3dmatch.log.gz").split(), float).reshape(-1, 19)
    seen: list[dict[int, RigidTransform]] = [{} for _ in range(int(records[0, 2]))]
    for record in records:
        seen[int(record[0])][int(record[1])] = RigidTransform.from_matrix(record[3:].reshape(4, 4))
    degrees = math.degrees(SCAN_RADIANS)
    sensor = Sensor(SCAN_METRES, range_share=0, bearing_degrees=0, orientation_degrees=degrees)
    rows = np.loadtxt(read_text(folder / f"{scene}.truth.csv.gz").splitlines()[1:], delimiter=",")
    truth = RigidTransform.from_components(rows[:, 1:4], Rotation.from_quat(rows[:, 4:]))
    scans = rows[:, 0].astype(int).tolist()
    return [Sightings(poses, sensor) for poses in seen], dict(zip(scans, truth, strict=True))


def count_right(poses: Poses, truth: Poses) -> tuple[int, int]:
    """Count the right and the wrong poses, in the frame of the scan that makes most right."""
    scans = [scan for scan in poses if scan in truth]
    given, true = (
        RigidTransform.concatenate([table[i] for i in scans]) for table in (poses, truth)
    )
    right = 0
    for scan in scans:
        errors = true.inv() * truth[scan] * poses[scan].inv() * given
        is_near = np.linalg.norm(errors.translation, axis=1) < RIGHT_METRES
        right = max(right, int(np.sum(is_near & (errors.rotation.magnitude() < RIGHT_RADIANS))))
    return right, len(scans) - right


def compute_cost(path: Path, poses: Poses) -> float:
    """Return SE-Sync's cost of `poses` for the edges of a g2o file."""
    matrices, cost = {vertex: pose.as_matrix() for vertex, pose in poses.items()}, 0.0
    for tag, *fields in map(str.split, read_text(path).strip().splitlines()):
        if not tag.startswith("EDGE"):
            continue
        first, second, numbers = (
            matrices[int(fields[0])],
            matrices[int(fields[1])],
            np.array(fields[2:], float),
        )
        if tag == "EDGE_SE2":
            axes, size, turn = 2, 3, Rotation.from_rotvec([0, 0, numbers[2]])
        else:
            axes, size, turn = 3, 6, Rotation.from_quat(numbers[3:7])
        information, upper = np.zeros((size, size)), np.triu_indices(size)
        information[upper] = information.T[upper] = numbers[-len(upper[0]) :]
        tau = axes / np.trace(np.linalg.inv(information[:axes, :axes]))
        kappa = (1 if axes == 2 else 1.5) / np.trace(np.linalg.inv(information[axes:, axes:]))
        cost += kappa * np.sum((second[:3, :3] - first[:3, :3] @ turn.as_matrix()) ** 2)
        cost += tau * np.sum(
            (second[:3, 3] - first[:3, 3] - first[:3, :axes] @ numbers[:axes]) ** 2
        )
    return cost
