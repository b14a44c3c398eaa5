"""The protocol finds the true frames from random states, and withholds those that are in doubt."""

import dataclasses
import functools
import itertools
import tracemalloc

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.cores import IdleCore
from tests.sw.fusion.builders import state_yaws, turn_about_z
from tmesh.core.devices.software import open_golden
from tmesh.fusion import encode_evidence, frames
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh.support.compiled import stop_interpreting
from tmesh_lab.experiments.frame_cases import MESHES, WIDE_MESHES, MeshTrial, spoil_links
from tmesh_lab.experiments.frame_rules import switch_off
from tmesh_lab.experiments.meshes import draw_mesh


@functools.cache
def draw_trial(label):
    return MeshTrial(MESHES[label](0))


def state_complete(truth, relate=lambda a, b: a * b.inv()):
    """Return one-sided evidence in which each agent states its links to all higher ones."""
    links = [{} for _ in range(len(truth))]
    pairs = np.array(list(itertools.combinations(range(len(truth)), 2)))
    for (i, j), turn in zip(pairs.tolist(), relate(*(truth[end] for end in pairs.T)), strict=True):
        links[i][j] = turn
    return [tmesh.Frames(own, one_sided=True) for own in links]


@pytest.mark.parametrize(
    "label",
    ["64 honest", "64, 9 deceive", "64 of degree 12, 30 % random", "64 of degree 24, 50 % random"],
)
def test_the_gossip_alone_is_about_as_accurate_as_least_squares_that_knows_the_liars(label):
    trial = draw_trial(label)
    with switch_off("rivals"):
        fused = tmesh.fuse(trial.evidence)
    errors = trial.measure_errors(fused.value)
    assert fused.backed
    assert len(errors) >= 0.95 * len(trial.judged)
    assert np.mean(errors**2) < 1.2**2 * np.mean(trial.least_errors**2)


def test_without_rivals_and_with_the_identity_for_u_no_frames_are_found():
    trial = draw_trial("64 honest")
    with switch_off("rivals"):
        fused = tmesh.fuse(trial.evidence, device=IdleCore("ecpix5-tensor"))
    assert fused.value is None
    assert not fused.backed


def test_an_honest_mesh_calls_for_no_rival():
    stages = tmesh.fuse(draw_trial("64 honest").evidence, trace=True).stages
    assert (stages.rivals, stages.by_gossip) == (0, True)


@pytest.mark.parametrize("rule", ["rivals", "counting agents first"])
def test_a_rival_undoes_the_twist_of_invented_links(rule):
    trial = draw_trial("64, 21 invent-turned")
    fused = tmesh.fuse(trial.evidence, trace=True)
    assert not fused.stages.by_gossip
    assert trial.measure_errors(fused.value).max() < 3
    assert set(trial.case.honest).isdisjoint(np.ravel(fused.pruned))
    with switch_off(rule):
        assert trial.measure_errors(tmesh.fuse(trial.evidence).value).max() > 8


def test_a_strain_exposes_a_twist_that_prunes_few_links():
    trial = MeshTrial(WIDE_MESHES["256, 20 invent-turned by 18°"](201))
    assert trial.measure_errors(tmesh.fuse(trial.evidence).value).max() < 3
    with switch_off("strain"):
        assert trial.measure_errors(tmesh.fuse(trial.evidence).value).max() > 6


def test_the_gossip_alone_settles_a_wide_grid():
    trial = MeshTrial(WIDE_MESHES["grid of 400, 5 % random"](200))
    with switch_off("rivals"):
        errors = trial.measure_errors(tmesh.fuse(trial.evidence).value)
    assert len(errors) > 380
    assert errors.max() < 8


def test_a_mesh_without_triangles_loses_its_false_links():
    mesh = spoil_links(nx.grid_2d_graph(8, 8, periodic=True), 0.05, 1)
    truth, fused = mesh.truth, tmesh.fuse(mesh.to_evidence())
    stated = ((i, j, turn) for i, own in enumerate(mesh.links) for j, turn in own.items() if i < j)
    false = {
        (i, j) for i, j, turn in stated if (turn * truth[j] * truth[i].inv()).magnitude() > 0.2
    }
    assert set(fused.pruned) == false != set()
    assert frame_errors(fused.value, truth, range(64)).max() < 4


def add_group(links):
    """Join more agents to a complete mesh of eight, by `links` with their yaws."""
    return state_yaws(dict.fromkeys(nx.complete_graph(8).edges, 0) | links)


TRIANGLE = {(8, 9): 0, (9, 10): 0, (8, 10): 0}


@pytest.mark.parametrize(
    ("links", "framed"),
    [
        ({(0, 8): 0}, 9),
        ({(0, 8): 0, (1, 8): 90}, 8),
        ({(0, 8): 0, (1, 8): 0, (2, 8): 90}, 9),
        pytest.param(
            {(0, 8): 0, (1, 8): 0, (2, 8): 90, (3, 8): 90},
            8,
            marks=pytest.mark.xfail(strict=True, reason="the closed loop can break such a tie"),
        ),
        (TRIANGLE | {(0, 8): 0}, 11),
        (TRIANGLE | {(0, 8): 0, (1, 9): 90}, 8),
    ],
    ids=["leaf", "one to one", "two to one", "two to two", "bridge", "disputed bridge"],
)
def test_agents_get_no_frame_if_another_explanation_is_as_good(links, framed):
    fused = tmesh.fuse(add_group(links), faults=1)
    assert list(fused.value) == list(range(framed))
    assert fused.backed
    assert max(frame.magnitude() for frame in fused.value.values()) < 0.01


def test_frames_are_ambiguous_if_as_few_liars_explain_another_half():
    """Two true links join two cliques, and four liars invent four links against them."""
    yaws = dict.fromkeys(nx.disjoint_union(nx.complete_graph(10), nx.complete_graph(10)).edges, 0)
    yaws |= {(0, 10): 0, (1, 11): 0} | dict.fromkeys(itertools.product((8, 9), (18, 19)), 60)
    assert tmesh.fuse(state_yaws(yaws)).ambiguous


@pytest.mark.parametrize("liar", [0, 12])
def test_one_sided_claims_of_one_liar_turn_no_honest_agent(liar):
    grid = nx.convert_node_labels_to_integers(nx.grid_2d_graph(5, 5))
    links = [dict(own.links) for own in state_yaws(dict.fromkeys(grid.edges, 0))]
    links[liar] |= {j: turn_about_z(60 * (j > 12)) for j in nx.non_neighbors(grid, liar)}
    fused = tmesh.fuse([tmesh.Frames(own, one_sided=True) for own in links])
    assert fused.backed
    assert set(fused.value) >= set(grid) - {liar}
    assert max(frame.magnitude() for frame in fused.value.values()) < 0.01


@pytest.mark.parametrize(("scatter", "granted"), [(3, True), (7, False)])
def test_an_agent_needs_predictions_with_a_low_entropy(scatter, granted):
    """The limit is the entropy of predictions that scatter by half of the tolerance, or 4°."""
    rng, links = np.random.default_rng(0), [{} for _ in range(24)]
    for i, j in itertools.combinations(range(24), 2):
        axis = rng.normal(size=3)
        links[i][j] = Rotation.from_rotvec(scatter * axis / np.linalg.norm(axis), degrees=True)
    fused = tmesh.fuse([tmesh.Frames(own, one_sided=True) for own in links])
    assert len(fused.value or {}) == 24 * granted


@pytest.mark.parametrize("agents", [4, 12, 30])
def test_frames_that_no_cycle_confirms_are_not_backed(agents):
    truth = Rotation.random(agents, rng=2)
    right = tmesh.fuse(state_complete(truth))
    assert right.backed
    assert frame_errors(right.value, truth, range(agents)).max() < 0.1
    inverted = tmesh.fuse(state_complete(truth, lambda a, b: b * a.inv()))
    assert (inverted.backed, inverted.ambiguous) == (False, True)


def test_a_ring_is_backed_unless_it_has_a_false_link():
    chain = dict.fromkeys(nx.path_graph(9).edges, 10)
    assert tmesh.fuse(state_yaws(chain)).verdict.unchecked
    assert tmesh.fuse(state_yaws(chain | {(0, 8): 80})).backed
    assert not tmesh.fuse(state_yaws(chain | {(0, 8): 180})).verdict.backed


def test_a_trace_changes_nothing_else():
    evidence = draw_mesh(12, 0, 2, "deceive").to_evidence()
    assert dataclasses.replace(tmesh.fuse(evidence, trace=True), trace=()) == tmesh.fuse(evidence)


def test_the_golden_model_gives_the_bits_of_the_compiled_one():
    evidence = draw_mesh(6, 0, 1, "deceive-one").to_evidence()
    assert tmesh.fuse(evidence, device=open_golden("ulx3s-25f-tensor")) == tmesh.fuse(evidence)


@pytest.mark.parametrize("tolerance", [0.01, 1, 90, 180])
def test_any_tolerance_serves_exact_links(tolerance):
    evidence = [tmesh.Frames(own.links, tolerance) for own in add_group({})]
    assert len(tmesh.fuse(evidence).value) == 8


@pytest.mark.slow
def test_over_a_million_triangles_take_little_memory_and_no_option():
    truth = Rotation.random(200, rng=0)
    evidence = state_complete(truth)
    stop_interpreting()
    tmesh.fuse(evidence)  # compiles the kernels
    tracemalloc.start()
    fused = tmesh.fuse(evidence)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert frame_errors(fused.value, truth, range(200)).max() < 0.1
    assert peak < 2000 * len(fused.links)


def test_each_limit_on_links_names_the_way_out(monkeypatch):
    evidence = state_complete(Rotation.random(70, rng=0))
    with pytest.raises(tmesh.InvalidInput, match=r"neighbours must be .* 32, not 69"):
        encode_evidence(evidence[0], 0)
    monkeypatch.setattr(frames, "MAX_ROTATIONS", 2414)
    with pytest.raises(
        tmesh.InvalidInput, match=r"at most 2,414 rotations.*keep each agent's best"
    ):
        tmesh.fuse(evidence)
