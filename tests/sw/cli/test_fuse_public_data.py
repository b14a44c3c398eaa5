"""`tmesh fuse` on public measurements, judged by pandas, NumPy and SciPy alone.

The tables were converted from these repositories on GitHub:

- Intel and MIT, by Hähnel, and by Bosse and Leonard, with graphs by Carlone and Censi: mit-acl/dpgo
  (MIT)
- nickel, by Ames Laboratory; Bingham, Lograsso and Laabs; Stanfill, Genschel and Hofmann:
  cran/rotations (MIT)
- quadrotor, by Hurwitz and Klein: ansfl/Quadrotor-Dead-Reckoning-with-Multiple-Inertial-Sensors (CC
  BY 4.0)
- noisy images, by Geirhos et al.: rgeirhos/generalisation-humans-DNNs (CC BY 4.0)
- bluebirds, by Welinder, Branson, Belongie and Perona: welinder/cubam (Clear BSD)
"""

import json
from collections import Counter
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
from scipy.spatial.transform import Rotation

from tests.public_data import find_data
from tmesh.cli import main

SOFT = "a closure that misses by just under the tolerance gets a small weight"


def fuse_file(path: Path, folder: Path, options: str) -> list[dict[str, Any]]:
    output = folder / "results.json"
    assert main(["fuse", str(path), "--json", str(output), *options.split()]) == 0
    return json.loads(output.read_bytes())["results"]


def measure_chordal_cost(links: pd.DataFrame, frames: dict[str, list[float]]) -> float:
    """Sum ‖R_target − R_source R_link‖² over the links, where R leads into the common frame."""
    sources, targets = (
        Rotation.from_quat([frames[str(pose)] for pose in poses], scalar_first=True).inv()
        for poses in (links.source, links.target)
    )
    turns = Rotation.from_rotvec(np.outer(links.yaw, [0, 0, 1]))
    return float(np.sum((targets.as_matrix() - (sources * turns).as_matrix()) ** 2))


def measure_degrees(quaternions: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Return the angle between each unit quaternion of one array and each of the other."""
    return np.degrees(2 * np.arccos(np.minimum(np.abs(quaternions @ others.T), 1)))


def find_medoid(quaternions: np.ndarray) -> np.ndarray:
    return quaternions[measure_degrees(quaternions, quaternions).sum(axis=1).argmin()]


@pytest.mark.long
@pytest.mark.parametrize(
    ("graph", "certified_cost", "tolerance"),
    [
        ("intel", 0.434583, 8),
        ("mit", 0.164412, 15),
        pytest.param("intel", 0.434583, 15, marks=pytest.mark.xfail(reason=SOFT, strict=True)),
    ],
)
def test_a_pose_graph_costs_at_most_two_percent_over_its_minimum(
    tmp_path: Path, graph: str, certified_cost: float, tolerance: int
) -> None:
    path = find_data(f"pose-graphs/{graph}.csv")
    [result] = fuse_file(path, tmp_path, f"--one-sided --angles radians --tolerance {tolerance}")
    assert result["pruned"] == result["unmatched"] == []
    assert 1 <= measure_chordal_cost(pd.read_csv(path), result["value"]) / certified_cost <= 1.02


@pytest.mark.slow
def test_outliers_do_not_move_the_orientations_of_nickel(tmp_path: Path) -> None:
    scans = pd.read_csv(find_data("nickel-orientations/orientations.csv.gz"))
    quaternions = scans[["w", "x", "y", "z"]].to_numpy()
    quaternions = quaternions / np.linalg.norm(quaternions, axis=1, keepdims=True)
    with_outliers = {
        location: rows
        for location, rows in scans.groupby("location").indices.items()
        if measure_degrees(quaternions[rows], find_medoid(quaternions[rows])).max() > 10
    }
    scans[scans.location.isin(with_outliers)].to_csv(tmp_path / "outliers.csv")

    results = fuse_file(tmp_path / "outliers.csv", tmp_path, "--by location")
    conclusive = [result for result in results if result["value"]]
    assert len(results) == 149
    assert len(results) - len(conclusive) <= 5
    for result in conclusive:
        rows = with_outliers[int(result["group"]["location"])]
        kept = [row for row in rows if str(scans.scan[row]) not in result["pruned"]]
        mean = Rotation.from_quat(quaternions[kept], scalar_first=True).mean()
        value = np.array(result["value"])
        assert measure_degrees(value, find_medoid(quaternions[rows])) <= 2
        assert measure_degrees(value, mean.as_quat(scalar_first=True)) <= 0.02


@pytest.mark.parametrize(
    "name",
    ["bluebirds/labels.csv", pytest.param("noisy-images/labels.csv.gz", marks=pytest.mark.long)],
)
def test_each_item_gets_a_label_with_the_most_votes(tmp_path: Path, name: str) -> None:
    path = find_data(name)
    results = fuse_file(path, tmp_path, "--by item --columns o*")
    answers = pd.read_csv(path, dtype=str).filter(regex=r"^o\d+$").to_numpy()
    for result, votes in zip(results, map(Counter, answers), strict=True):
        assert votes[result["value"]] == max(votes.values())


def test_four_imus_agree_on_their_tilt(tmp_path: Path) -> None:
    path = find_data("quadrotor-imus/attitudes.csv.gz")
    options = "--where flight=1 --where time=0.000 --ignore yaw --angles degrees"
    [result] = fuse_file(path, tmp_path, options)
    angles = pd.read_csv(path, nrows=4)[["pitch", "roll"]].to_numpy(copy=True)
    mean = Rotation.from_euler("YX", angles, degrees=True).mean()
    assert measure_degrees(np.array(result["value"]), mean.as_quat(scalar_first=True)) <= 0.02
