"""Frames are right on graphs with few triangles, and among colluders."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import state_yaws
from tmesh import Frames, fuse
from tmesh.fusion import Value
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh_lab.experiments.meshes import draw_mesh, measure_graph
from tmesh_lab.experiments.solvers import average_ends, solve_least_squares


def fuse_headings(headings, links, false_link=None):
    """Fuse exact links, but for one that is 90° off. Also return each agent's error in degrees."""
    truth, stated = Rotation.from_euler("z", headings[:, None]), [{} for _ in headings]
    for i, j in links:
        lie = Rotation.from_euler("z", np.pi / 2 * ((i, j) == false_link))
        stated[i][j] = lie * truth[i] * truth[j].inv()
    fused = fuse([Frames(links, one_sided=True) for links in stated])
    return fused, frame_errors(fused.value or {}, truth, range(len(headings)))


@pytest.mark.parametrize("false_link", [(7, 98), (22, 73)])
def test_true_loop_closures_outvote_a_false_one(false_link):
    links = [(i, i + 1) for i in range(119)] + [(i, i + 40) for i in range(0, 80, 5)]
    fused, errors = fuse_headings(np.arange(120) * np.pi / 20, [*links, false_link], false_link)
    assert (fused.pruned, fused.backed, len(errors)) == ((false_link,), True, 120)
    assert errors.max() < 0.1


def test_a_long_exact_chain_does_not_drift():
    headings = np.cumsum(np.random.default_rng(0).normal(0, 0.02, 600))
    _, errors = fuse_headings(headings, [(i, i + 1) for i in range(599)])
    assert len(errors) == 600
    assert errors.max() < 0.05


def test_a_ring_with_a_false_link_is_ambiguous_and_not_backed():
    links = [(i, (i + 1) % 30) for i in range(30)]
    fused, _ = fuse_headings(np.arange(30.0), links, (4, 5))
    verdict = Value.decode(fused.verdict.encoded)
    assert (verdict.contested, verdict.ambiguous, verdict.backed) == (True, True, False)


@pytest.mark.parametrize("shape", ["ring", "geometric"])
def test_honest_noise_prunes_nothing_and_comes_near_least_squares(shape):
    ring = measure_graph(nx.cycle_graph(60), np.random.default_rng(0))
    mesh = ring if shape == "ring" else draw_mesh(64, 0)
    fused = fuse(mesh.to_evidence())
    solutions = fused.value, solve_least_squares(average_ends(mesh.links))
    ours, best = (np.linalg.norm(frame_errors(s, mesh.truth, mesh.honest)) for s in solutions)
    assert (fused.contested, len(fused.value)) == (False, len(mesh.honest))
    assert ours < 1.15 * best


@pytest.mark.parametrize("lie", ["turn", "invent", "invent-turned", "deceive"])
def test_nine_colluders_turn_no_honest_agent(lie):
    for seed in range(3):
        mesh = draw_mesh(64, seed, 9, lie)
        errors = frame_errors(fuse(mesh.to_evidence()).value, mesh.truth, mesh.honest)
        assert len(errors) >= 52
        assert errors.max() < 8


@pytest.mark.slow
@pytest.mark.parametrize("tolerance", [0.01, 8, 180])
def test_random_statements_never_raise(tolerance):
    for seed in range(20):
        rng = np.random.default_rng(seed)
        count, one_sided = int(rng.integers(1, 9)), bool(seed % 2)
        turns = [Rotation.identity(), Rotation.from_euler("x", np.pi), Rotation.random(rng=rng)]
        evidence = [
            Frames(
                {j: turns[rng.integers(3)] for j in range(count) if j != i and rng.random() < 0.6},
                tolerance,
                one_sided,
            )
            for i in range(count)
        ]
        verdict = fuse(evidence, trace=True).verdict
        assert Value.decode(verdict.encoded) == verdict


def test_a_link_that_the_caller_changes_afterwards_counts():
    evidence = [Frames({1 - author: Rotation.identity()}) for author in range(2)]
    evidence[0].links[1] = Rotation.from_euler("z", 1)
    assert fuse(evidence).unmatched == ((0, 1),)


def test_an_agent_between_two_contradictory_links_gets_no_frame():
    yaws = dict.fromkeys(nx.complete_graph(4).edges, 0) | {(0, 4): 0, (1, 4): 90}
    fused = fuse(state_yaws(yaws), faults=1)
    assert (list(fused.value), fused.ambiguous, fused.backed) == ([0, 1, 2, 3], False, True)
