"""Samples of public measurements through a swarm, judged by pandas, NumPy and SciPy.

tests/public_data.py names the sources.
"""

from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from scipy.optimize import least_squares
from scipy.spatial.transform import Rotation

import tmesh
from tests.public_data import find_data


def decide_question(agents: int, edges: str | None = None, **question: Any) -> Any:
    """Return the answer of a swarm, after comparing its value with that of `tmesh.fuse`."""
    mesh = {"edges": edges} if edges else {"topology": {"kind": "ring", "hops": 2}}
    scenario = tmesh.Scenario(agents=agents, question=question, device="model", **mesh)
    result = tmesh.run(scenario)
    [answer] = result.answers
    assert (result.decided, result.disagreements) == (1, 0)
    assert answer.certificate.verdict == tmesh.fuse(answer.table.evidence).verdict
    return answer


@pytest.mark.slow
@pytest.mark.parametrize("name", ["bluebirds/labels.csv", "noisy-images/labels.csv.gz"])
def test_observers_certify_the_plurality_of_a_disputed_item(name: str) -> None:
    path = find_data(name)
    votes = pd.read_csv(path, index_col="item").filter(regex=r"^o\d")
    item, row = next((i, r) for i, r in votes.iterrows() if r.nunique() > 1 == len(r.mode()))
    question = {"kind": "choice", "file": str(path), "where": {"item": item}, "columns": ["o*"]}
    assert decide_question(len(row), **question).value == str(row.mode()[0])


def test_scans_of_nickel_certify_the_mean_of_the_larger_group() -> None:
    path = find_data("nickel-orientations/orientations.csv.gz")
    rows = pd.read_csv(path).query("location == 698")
    scans = Rotation.from_quat(rows[["x", "y", "z", "w"]].to_numpy(copy=True))
    angles = np.degrees([(scans * scan.inv()).magnitude() for scan in scans])
    group = scans[angles[angles.sum(axis=1).argmin()] < 8]
    answer = decide_question(len(rows), kind="attitude", file=str(path), where={"location": 698})
    assert len(answer.fused.pruned) == 3
    assert np.degrees((answer.value * group.mean().inv()).magnitude()) < 0.02


def test_four_imus_certify_their_mean_vertical(tmp_path: Path) -> None:
    instants = pd.read_csv(find_data("quadrotor-imus/attitudes.csv.gz")).groupby(["flight", "time"])
    _, rows = next(iter(instants))
    angles = rows[["roll", "pitch", "yaw"]].to_numpy(copy=True)
    verticals = Rotation.from_euler("xyz", angles, degrees=True).inv().apply([0, 0, 1])
    pd.DataFrame(verticals, columns=["x", "y", "z"]).to_csv(tmp_path / "up.csv", index=False)
    answer = decide_question(4, kind="direction", file=str(tmp_path / "up.csv"))
    total = verticals.sum(axis=0)
    assert np.degrees(np.linalg.norm(answer.value - total / np.linalg.norm(total))) < 0.02


@pytest.mark.parametrize("name", ["intel", "mit"])
def test_a_loop_of_poses_gets_the_headings_of_least_squares(name: str, tmp_path: Path) -> None:
    links = pd.read_csv(find_data(f"pose-graphs/{name}.csv"))
    loops = nx.cycle_basis(nx.from_pandas_edgelist(links))
    poses = sorted(min((loop for loop in loops if len(loop) >= 10), key=len))
    links = links[links.source.isin(poses) & links.target.isin(poses)]
    links.to_csv(tmp_path / "loop.csv", index=False)
    options = {"one_sided": True, "angles": "radians", "tolerance_degrees": 15}
    answer = decide_question(len(poses), kind="frames", file=str(tmp_path / "loop.csv"), **options)
    sources, targets = np.searchsorted(poses, [links.source, links.target])

    def compute_residuals(headings: np.ndarray) -> np.ndarray:
        turns = headings[targets] - headings[sources] - links.yaw.to_numpy()
        return np.angle(np.exp(1j * turns))

    headings = np.array([-answer.value[agent].as_rotvec()[2] for agent in range(len(poses))])
    best = least_squares(compute_residuals, headings).fun
    assert not answer.fused.pruned
    assert np.degrees(np.abs(best)).max() < 7  # as in the certified optimum of the whole graphs
    assert np.degrees(np.abs(compute_residuals(headings) - best)).max() < 0.2


@pytest.mark.parametrize("name", ["freifunk-leipzig/links.csv", "grenoble-radio/grenoble.k7.gz"])
def test_twenty_radios_of_a_real_mesh_certify_the_median(name: str, tmp_path: Path) -> None:
    if name.startswith("grenoble"):
        rows = pd.read_csv(find_data(name), skiprows=1).query("channel == 26 and pdr >= 0.5")
        heard = nx.from_pandas_edgelist(rows, "src", "dst", create_using=nx.DiGraph)
        mesh = heard.to_undirected(reciprocal=True)
    else:
        mesh = nx.from_pandas_edgelist(pd.read_csv(find_data(name)))
    radios = list(nx.bfs_tree(mesh, max(mesh, key=mesh.degree)))[:20]
    sample = nx.convert_node_labels_to_integers(mesh.subgraph(radios))
    nx.write_edgelist(sample, tmp_path / "edges.csv", delimiter=",", data=False)
    answer = decide_question(20, str(tmp_path / "edges.csv"), kind="point")
    points = [point.coordinates for point in answer.table.evidence]
    np.testing.assert_array_equal(answer.value, np.quantile(points, 0.5, axis=0, method="lower"))
