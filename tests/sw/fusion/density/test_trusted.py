"""Trusted links are never pruned, beat false loop closures, and must not contradict each other."""

import networkx as nx
import numpy as np
import pytest

import tmesh
from tests.public_data import find_data
from tests.sw.fusion.density.meshes import (
    draw_lies,
    list_pairs,
    measure_links,
    turn_by,
)
from tmesh_lab.experiments.rotation_graphs import RotationGraph
from tmesh_lab.experiments.wide_meshes import measure_distances


def confuse_corridors(poses, degrees):
    """Return odometry with one true closure and two runs of five false ones."""
    false = [
        (poses // start + k, poses * 2 // 3 - start + k) for start in (4, 12) for k in range(5)
    ]
    pairs = np.array([*nx.path_graph(poses).edges, (0, poses - 1), *false])
    is_odometry = np.arange(len(pairs)) < poses - 1
    lies = np.repeat([0, degrees], [poses, 10])
    return (
        pairs,
        is_odometry,
        *measure_links(pairs, lies, np.where(is_odometry, 0.05, 1), flat=True),
    )


@pytest.mark.parametrize(("degrees", "weight"), [(30, 400), (90, 1), (180, 1)])
@pytest.mark.parametrize("poses", [48, 300, 600])
def test_trusted_odometry_beats_runs_of_false_closures(poses, degrees, weight):
    pairs, trusted, rotations, truth = confuse_corridors(poses, degrees)
    result = tmesh.find_frames(pairs, rotations, np.where(trusted, weight, 1), trusted=trusted)
    assert result.backed
    assert result.kept.tolist() == [True] * poses + [False] * 10
    assert measure_distances(result.frames, truth).max() < 3


def test_a_true_closure_removes_the_drift_of_trusted_odometry():
    pairs = np.array([*nx.path_graph(400).edges, (399, 0)])
    rotations, truth = measure_links(pairs, lies=0.1, noise=0)
    result = tmesh.find_frames(pairs, rotations, trusted=np.arange(400) < 399)
    assert result.backed
    assert measure_distances(result.frames, truth).max() < 0.5


def test_closures_join_the_odometry_of_two_robots():
    odometry = list_pairs(nx.disjoint_union(nx.path_graph(200), nx.path_graph(200)))
    pairs = np.vstack([odometry, [(k, 200 + k) for k in range(0, 200, 10)]])
    lies = np.pad(draw_lies(20, 0.2), (398, 0))
    rotations, truth = measure_links(pairs, lies, 0.3)
    result = tmesh.find_frames(pairs, rotations, trusted=np.arange(418) < 398)
    assert (result.kept == (lies == 0)).all()
    assert measure_distances(result.frames, truth).max() < 5


def test_a_trusted_row_beats_its_repeats_but_is_only_one_path():
    arguments = [(0, 1)] * 5, turn_by([90, 90, 90, 0, 1])
    trusted = np.arange(5) == 3
    assert tmesh.find_frames(*arguments, trusted=trusted).kept.tolist() == [0, 0, 0, 1, 1]
    assert not tmesh.find_frames(*arguments, trusted=trusted, resilience=1).granted.any()


@pytest.mark.parametrize(
    ("pairs", "row"),
    [
        ([(0, 1)] * 5, "3"),
        (list(nx.complete_graph(6).edges), "3"),
        (list(nx.cycle_graph(20).edges), r"\d+"),
    ],
)
def test_contradicting_trusted_links_get_one_line_with_a_row(pairs, row):
    rotations = turn_by(90 * (np.arange(len(pairs)) == 3))
    with pytest.raises(tmesh.InvalidInput, match=rf"^trusted\[{row}\]: .* contradicts .*$"):
        tmesh.find_frames(pairs, rotations, trusted=[True] * len(pairs))


@pytest.mark.parametrize("name", ["intel", "mitb", "m3500", "parking-garage"])
def test_a_public_graph_keeps_all_frames_among_false_closures(name):
    graph = RotationGraph.read(find_data(f"rotation-graphs/{name}.npz"))
    assert graph.trust_odometry().try_false_closures([7]) == (0, 1)


@pytest.mark.parametrize("seed", range(4))
def test_the_noise_of_thousands_of_trusted_links_is_no_contradiction(seed):
    pairs = list_pairs(nx.grid_2d_graph(40, 40))
    rotations, _ = measure_links(pairs, 0, 2, seed, flat=True)
    assert tmesh.find_frames(pairs, rotations, trusted=[True] * len(pairs)).kept.all()


def test_a_short_trusted_loop_that_absorbs_a_false_closure_is_not_backed():
    pairs = np.array([*nx.path_graph(30).edges, (29, 0)])
    outcomes = set()
    for degrees in (30, 40, 60):
        rotations, _ = measure_links(pairs, lies=np.repeat([0, degrees], [29, 1]), noise=0)
        result = tmesh.find_frames(pairs, rotations, trusted=np.arange(30) < 29)
        outcomes.add((bool(result.kept[-1]), result.backed))
    assert outcomes == {(True, False), (False, True)}
