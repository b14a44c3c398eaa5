"""The closed loop finds the true frames of a team in three requests, with fixed bits."""

import itertools
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.fusion.density.meshes import build_links, draw_lies, list_pairs, measure_links
from tmesh.core.devices.software import open_golden
from tmesh.fusion import collapse, encode_evidence
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cycles.triangles import check_triangles
from tmesh.fusion.density.cycles.weighing import weigh_triangles
from tmesh.fusion.density.hypotheses.selection import HypothesisScorer
from tmesh_lab.experiments.frame_rules import switch_off
from tmesh_lab.experiments.wide_meshes import draw_wide_mesh, measure_distances, refine_frames

ENGINE = "ulx3s-25f-tensor"
BAND = list_pairs(nx.circulant_graph(20, [1, 2, 3]))


def solve(mesh, **options):
    return tmesh.find_frames(mesh.pairs, mesh.rotations, **options)


def measure_rms(frames, others):
    return np.sqrt(np.mean(measure_distances(frames, others) ** 2))


def assert_same_frames(found, expected):
    np.testing.assert_array_equal(found.local_frames.as_quat(), expected.local_frames.as_quat())
    assert (found.kept.tolist(), found.parts.tolist()) == (
        expected.kept.tolist(),
        expected.parts.tolist(),
    )


def state_links(pairs, rotations):
    links = [{} for _ in range(pairs.max() + 1)]
    for (i, j), rotation in zip(pairs.tolist(), rotations, strict=True):
        links[i][j] = rotation
        links[j][i] = rotation.inv()
    return [tmesh.Frames(own) for own in links]


@pytest.mark.parametrize("agents", [5, 24])
def test_the_sheaf_check_weighs_each_triangle_once(agents):
    """The larger mesh takes several requests."""
    graph = nx.complete_graph(agents + 3)
    graph.remove_edges_from([(0, 1), (2, 5)])
    pairs = list_pairs(graph)
    rotations, _ = measure_links(pairs, draw_lies(len(pairs), 0.15), noise=2)
    links, core = build_links(pairs, rotations), FusionCore(tmesh.open_core("model", ENGINE))
    triangles = weigh_triangles(links, core.quantise(links.rotations), core)

    number = {pair: row for row, pair in enumerate(map(tuple, pairs.tolist()))}
    corners = (
        nodes
        for nodes in itertools.combinations(graph, 3)
        if {*itertools.combinations(nodes, 2)} <= number.keys()
    )
    sides = np.array([[number[k, i], number[i, j], number[k, j]] for k, i, j in corners])
    errors = (
        rotations[sides[:, 0]] * rotations[sides[:, 1]] * rotations[sides[:, 2]].inv()
    ).magnitude()
    closes = 2 * np.sin(errors / 2) <= 1.5**0.5 * 2 * np.sin(np.radians(4))
    assert core.operations["mac"] == 3 * len(sides)
    assert triangles.total.tolist() == np.bincount(sides.ravel()).tolist()
    assert (
        triangles.closed.tolist() == np.bincount(sides[closes].ravel(), None, len(pairs)).tolist()
    )
    assert triangles.measure_noise(links.limit) == pytest.approx(
        np.mean(errors[closes] ** 2) / 3, rel=0.01
    )
    np.testing.assert_allclose(triangles.trust, check_triangles(links, core).trust, atol=1e-9)


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize(("lie", "share"), [("random", 0.1), ("invent-turned", 0.14)])
def test_a_team_gets_the_frames_of_least_squares_on_its_true_links(lie, share, seed):
    mesh = draw_wide_mesh("team", 43, lie, share, seed)
    found = solve(mesh)
    score = mesh.score_frames(found.frames, found.granted)
    assert found.backed
    assert score.framed > 0.9
    assert score.error < 1.3 * score.least_error
    assert not found.kept[~mesh.is_true & found.granted[mesh.pairs].all(axis=1)].any()


def test_without_doubt_a_decision_takes_three_exchanges_and_no_search():
    lies = np.zeros(len(BAND))
    lies[[7, 27, 47]] = 50, 90, 130  # equal ones would raise doubt
    rotations, truth = measure_links(BAND, lies)
    with tmesh.open_core("verilator", ENGINE) as engine:
        client = engine.connection.client
        with (
            mock.patch.object(client, "_exchange", wraps=client._exchange) as exchange,
            mock.patch.object(HypothesisScorer, "select_hypothesis") as search,
        ):
            fused = tmesh.fuse(state_links(BAND, rotations), device=engine)
    assert (exchange.call_count, search.call_count) == (3, 0)
    assert (len(fused.pruned), fused.backed, any(fused.host_operations.values())) == (
        3,
        True,
        False,
    )
    assert measure_rms(Rotation.concatenate([*fused.value.values()]), truth) < 1
    assert fused == tmesh.fuse(state_links(BAND, rotations))


@pytest.mark.parametrize(
    "graph",
    [
        nx.path_graph(2),
        nx.star_graph(9),
        nx.cycle_graph(24),
        nx.complete_graph(8),
        nx.barbell_graph(6, 2),
    ],
)
def test_exact_links_give_the_truth_to_a_hundredth_of_a_degree(graph):
    pairs = list_pairs(graph)
    rotations, truth = measure_links(pairs, noise=0)
    found = tmesh.find_frames(pairs, rotations)
    assert found.backed == (not nx.has_bridges(graph))
    assert found.settled
    assert not found.ambiguous
    assert found.granted.all()
    assert measure_rms(found.frames, truth) < 0.01


@pytest.mark.parametrize("tolerance", [0.1, 1, 25])
def test_any_tolerance_prunes_just_the_false_links(tolerance):
    is_false = np.arange(len(BAND)) % 15 == 3
    rotations, truth = measure_links(BAND, 4 * tolerance * is_false, noise=tolerance / 4)
    found = tmesh.find_frames(BAND, rotations, None, tolerance)
    assert (found.backed, found.granted.all(), found.kept.tolist()) == (
        True,
        True,
        (~is_false).tolist(),
    )
    assert measure_rms(found.frames, truth) < tolerance / 5


def test_the_refinement_repeats_until_a_twist_has_decayed():
    mesh = draw_wide_mesh("corridor", 55, "invent-turned", 0.14, 249)
    error = measure_rms(solve(mesh).frames, mesh.least_squares)
    with switch_off("repeating the refinement"):
        assert measure_rms(solve(mesh).frames, mesh.least_squares) > 2 * error
    assert error < 0.7


def test_the_qubits_of_a_long_and_noisy_mesh_do_not_decay():
    pairs = np.array([(i, i + step) for step in (1, 2, 3) for i in range(64 - step)])
    rotations, _ = measure_links(pairs, noise=15)
    found = tmesh.find_frames(pairs, rotations, tolerance_degrees=60)
    assert found.backed
    assert found.granted.all()
    assert found.kept.all()


@pytest.mark.parametrize("seed", range(3))
def test_qubits_survive_false_links_that_no_triangle_checks(seed):
    pairs = list_pairs(nx.grid_2d_graph(6, 6))
    lies = draw_lies(len(pairs), 0.15, seed)
    rotations, _ = measure_links(pairs, lies, seed=seed, flat=True)
    with switch_off("the search"):
        found = tmesh.find_frames(pairs, rotations)
    assert found.kept[lies == 0].mean() > 0.7


def test_certified_frames_fit_a_weak_joint():
    pairs = np.vstack([BAND, BAND + 20, [[0, 20]]])
    rotations, truth = measure_links(pairs, noise=2)
    least_squares = refine_frames(pairs, rotations, truth)

    def measure_gap():
        frames = tmesh.fuse(state_links(pairs, rotations)).value
        return measure_rms(Rotation.concatenate([*frames.values()]), least_squares)

    assert measure_gap() < 0.3
    with switch_off("the fit of weak joints"):
        assert measure_gap() > 0.5


def test_an_agent_whose_true_links_close_no_triangle_gets_its_frame_from_the_search():
    pairs = np.vstack([BAND, [[agent, 20] for agent in (0, 1, 7, 14)]])
    rotations, truth = measure_links(pairs, np.r_[np.zeros(len(BAND)), 70, 140, 0, 0])
    found = tmesh.find_frames(pairs, rotations)
    assert found.kept[-4:].tolist() == [False, False, True, True]
    assert found.granted.all()
    assert measure_distances(found.frames, truth).max() < 3


@pytest.mark.parametrize("case", ["wide", "trusted", "parallel"])
def test_a_mesh_beyond_the_loop_gets_its_frames_from_sweeps(case):
    pairs = list_pairs(nx.circulant_graph(65, [1, 2, 3])) if case == "wide" else BAND
    pairs = np.vstack([pairs, pairs[:1]]) if case == "parallel" else pairs
    rotations, truth = measure_links(pairs, 90 * (np.arange(len(pairs)) == len(pairs) - 1))
    trusted = np.arange(len(pairs)) < (case == "trusted")
    with mock.patch.object(FusionCore, "run_program") as loop:
        found = tmesh.find_frames(pairs, rotations, trusted=trusted)
    assert (loop.called, found.backed, found.granted.all()) == (False, True, True)
    assert np.flatnonzero(~found.kept).tolist() == [len(pairs) - 1]
    assert measure_rms(found.frames, truth) < 2


@pytest.mark.parametrize("degrees", [60, 180])
def test_an_agent_whose_links_are_tied_gets_no_frame(degrees):
    pairs = list(itertools.combinations(range(5), 2))
    turns = [[degrees * (pair in [(2, 4), (3, 4)])] for pair in pairs]
    rotations = Rotation.from_euler("z", turns, degrees=True)
    found = tmesh.find_frames(pairs, rotations)
    assert found.reasons.tolist() == ["", "", "", "", "disputed"]


def test_a_trace_shows_the_sweeps_and_changes_no_bit():
    evidence = state_links(BAND, measure_links(BAND, 90 * (np.arange(len(BAND)) == 7))[0])
    plain, traced = (tmesh.fuse(evidence, trace=trace) for trace in (False, True))
    assert (traced.verdict, traced.operations) == (plain.verdict, plain.operations)
    coherence, weights = traced.stages.measure_coherence(), traced.stages.read_weights()
    assert coherence[0] == pytest.approx(1 / 20)
    assert coherence[-1] > 0.999
    assert len(traced.stages.sweeps) > 20
    assert np.flatnonzero(weights[-1] == 0).tolist() == np.flatnonzero(~traced.stages.kept).tolist()


def test_threads_get_the_bits_of_a_single_call():
    meshes = [draw_wide_mesh("team", 20, "random", 0.1, seed) for seed in range(8)]
    with ThreadPoolExecutor(4) as pool:
        for found, mesh in zip(pool.map(solve, meshes), meshes, strict=True):
            assert_same_frames(found, solve(mesh))


@pytest.mark.parametrize(
    ("shape", "lie", "share", "digest"),
    [
        ("team", "random", 0.1, "f61564b0ca4f0b50"),
        ("team", "deceive", 0.2, "cc4934a7e1a912ea"),
        ("corridor", "invent-turned", 0.14, "1771cafcf0fc2e63"),
        ("grid", "random", 0.05, "f936682986fb56c1"),
    ],
)
def test_the_bits_of_the_loop_are_fixed(shape, lie, share, digest):
    """The digests are those of the golden model. Nodes vote on them, so they must never change."""
    mesh = draw_wide_mesh(shape, 40, lie, share, seed=5)
    evidence = state_links(mesh.pairs, mesh.rotations)
    reports = {agent: encode_evidence(own, agent) for agent, own in enumerate(evidence)}
    for device in open_golden(ENGINE), tmesh.open_core("model", ENGINE):
        assert collapse(reports, 40, 13, device).verdict.digest.hex()[:16] == digest
