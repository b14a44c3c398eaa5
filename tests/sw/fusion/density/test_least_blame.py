"""Minimum cuts find the explanation with the least blame, and the review acts on it."""

import itertools

import networkx as nx
import numpy as np
import pytest
from scipy.optimize import linprog
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.builders import state_links, to_batch, to_scipy
from tests.sw.fusion.density.meshes import (
    build_links,
    list_pairs,
    measure_links,
    turn_by,
)
from tmesh.fusion.density.review.cracks import list_cracks
from tmesh.fusion.density.review.cuts import BlameSolver
from tmesh_lab.experiments.colluders import ColluderMesh
from tmesh_lab.experiments.frame_rules import switch_off
from tmesh_lab.experiments.frame_scores import count_frames
from tmesh_lab.experiments.wide_meshes import measure_distances


@pytest.mark.parametrize("seed", range(20))
def test_the_cuts_reach_the_optimum_of_the_linear_program(seed):
    rng = np.random.default_rng(seed)
    pairs = list_pairs(nx.gnm_random_graph(25, 70, seed=seed))
    steps = rng.choice([-1, 0, 1], 70, p=[0.15, 0.7, 0.15])
    costs = rng.integers(0, 20, 25)
    link_costs = np.where(steps, 9, rng.integers(0, 30, 70))
    crack = np.flatnonzero(steps)
    solver = BlameSolver(25, pairs.T.copy(), 10**9)
    low, high = solver.find_intervals(crack, steps[crack], costs, link_costs, 9)

    # The unknowns are the lows, the highs, and the steps by which each link fails.
    agents = np.eye(25)
    first, second = agents[pairs.T]
    rows = np.block(
        [
            [second, -first, -np.eye(70)],
            [first, -second, -np.eye(70)],
            [agents, -agents, np.zeros((25, 70))],
        ]
    )
    best = linprog(np.r_[-costs, costs, link_costs], rows, np.r_[steps, -steps, np.zeros(25)])
    failures = np.maximum(second @ low - first @ high - steps, first @ low - second @ high + steps)
    assert (low <= high).all()
    assert costs @ (high - low) + link_costs @ failures.clip(0) == pytest.approx(best.fun)


def test_an_unfinished_cut_turns_nobody():
    solver = BlameSolver(50, list_pairs(nx.cycle_graph(50)).T.copy(), 10)
    ones = np.ones(50, int)
    assert not np.any(solver.find_intervals(np.array([0]), np.array([1]), ones, ones, 9))


@pytest.mark.parametrize("degrees", [40, 180])
def test_a_connected_crack_comes_before_more_numerous_decoys(degrees):
    pairs = list_pairs(nx.power(nx.path_graph(2000), 4))
    is_across = (pairs[:, 0] < 10) & (pairs[:, 1] >= 10)
    is_decoy = (pairs[:, 0] % 10 == 5) & (pairs[:, 0] > 20)
    yaws = degrees * is_across + is_decoy * (70 + pairs[:, 0] % 70)
    frames = to_batch(Rotation.identity(2000))
    (crack,) = list_cracks(
        build_links(pairs, turn_by(yaws)), frames, yaws == 0, yaws > 0, np.ones(len(pairs))
    )
    assert crack.links.tolist() == np.flatnonzero(is_across).tolist()
    assert len(set(crack.steps)) == 1
    assert np.degrees(to_scipy(crack.rotation).magnitude()) == pytest.approx(degrees)


@pytest.mark.parametrize(
    ("case", "seed"),
    [
        (ColluderMesh("strip", "wormhole", 8), 13),
        (ColluderMesh("strip", "wormhole", 8, degrees=180), 13),
        (ColluderMesh("square", "cliques", 80), 10),
    ],
)
def test_the_review_turns_back_a_half_that_colluders_have_turned(case, seed):
    mesh = case.draw_mesh(seed)
    count = count_frames(tmesh.find_frames(mesh.pairs, mesh.rotations), mesh.truth, mesh.honest)
    assert count.wrong == 0
    assert count.framed > 0.99 * count.honest
    with switch_off("least blame"):
        unreviewed = tmesh.find_frames(mesh.pairs, mesh.rotations)
    assert count_frames(unreviewed, mesh.truth, mesh.honest).wrong > 200


def test_two_explanations_of_equal_blame_split_the_mesh():
    groups = list_pairs(nx.disjoint_union(nx.complete_graph(50), nx.complete_graph(30)))
    many = [*itertools.product(range(3), range(50, 60))]
    few = [*itertools.product(range(10, 13), range(70, 73))]
    pairs = np.array([*groups, *many, *few])
    rotations, _ = measure_links(pairs, np.repeat([0, 40, 0], [len(groups), 30, 9]))
    result = tmesh.find_frames(pairs, rotations)
    assert set(result.parts[3:50]) == {0}
    assert set(result.parts[50:]) == {1}


@pytest.mark.parametrize("degrees", [90, 180])
@pytest.mark.parametrize("agents", [50, 200])
@pytest.mark.parametrize(("share", "is_clear"), [(0.6, False), (0.15, True), (0.35, True)])
def test_a_symmetric_room_keeps_both_halves_only_by_a_clear_majority(
    agents, degrees, share, is_clear
):
    half = agents // 2
    pairs = list_pairs(nx.planted_partition_graph(2, half, 14 / half, 4 / half, seed=1))
    across = np.random.default_rng(0).permutation(np.flatnonzero(np.ptp(pairs // half, axis=1)))
    lies = degrees * np.isin(np.arange(len(pairs)), across[: int(share * len(across))])
    rotations, truth = measure_links(pairs, lies)
    result = tmesh.find_frames(pairs, rotations)
    assert (result.granted.mean() > 0.9) == is_clear
    assert measure_distances(result.frames[result.granted], truth[result.granted]).max() < 5


@pytest.mark.slow
def test_the_chip_gives_the_models_digest_where_the_review_turns_a_group():
    mesh = ColluderMesh("strip", "wormhole", 8).draw_mesh(13)
    evidence = state_links(mesh.pairs, mesh.rotations)
    fused = tmesh.fuse(evidence, trace=True)
    assert not fused.stages.by_gossip
    assert (
        tmesh.fuse(evidence, device="verilator", config="ulx3s-25f-tensor").verdict == fused.verdict
    )
