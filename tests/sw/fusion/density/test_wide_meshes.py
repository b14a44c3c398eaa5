"""Gossip on hyperedges finds the frames of least squares in meshes of any size and shape."""

import functools

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.public_data import find_data
from tests.sw.cores import IdleCore
from tests.sw.fusion.builders import state_links
from tmesh.fusion import Value
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh_lab.experiments.frame_rules import switch_off
from tmesh_lab.experiments.rotation_graphs import RotationGraph
from tmesh_lab.experiments.wide_meshes import (
    SHAPES,
    draw_wide_mesh,
    measure_distances,
    refine_frames,
)

draw = functools.cache(functools.partial(draw_wide_mesh, seed=7))


def score(mesh, **options):
    found = tmesh.find_frames(mesh.pairs, mesh.rotations, **options)
    return found, mesh.score_frames(found.frames, found.granted)


def measure(graph, degrees):
    """Return a graph's pairs, rotations with that noise for each link, and true frames."""
    rng, pairs = np.random.default_rng(0), np.array(nx.convert_node_labels_to_integers(graph).edges)
    truth, errors = Rotation.random(len(graph), rng=rng), rng.normal(size=(3, len(pairs)))
    noise = Rotation.from_rotvec((errors * degrees / 3**0.5).T, degrees=True)
    return pairs, noise * truth[pairs[:, 0]] * truth[pairs[:, 1]].inv(), truth


@pytest.mark.parametrize("lie", [("random", 0.1), ("invent-turned", 0.08)], ids=lambda lie: lie[0])
@pytest.mark.parametrize("shape", SHAPES)
def test_a_thousand_agents_get_the_frames_of_least_squares_that_knows_the_liars(shape, lie):
    found, result = score(draw(shape, 1000, *lie))
    assert found.backed
    assert not result.is_off
    assert result.framed >= 0.97
    assert result.error <= 1.15 * result.least_error


@pytest.mark.parametrize("agents", [100, 1000, 10_000])
def test_the_steps_for_each_link_do_not_grow_with_a_mesh_of_deceivers(agents):
    found, result = score(mesh := draw("square", agents, "deceive", 0.14))
    assert found.operations["partial_trace"] <= 160 * len(mesh.pairs)
    assert not result.is_off
    assert result.framed >= 0.97


def test_strangers_without_short_cycles_agree_by_the_gossip_alone():
    with switch_off("rejoining blocks"), switch_off("moving outvoted hyperedges"):
        _, result = score(draw("random neighbours", 6000, "random", 0.3))
    assert not result.is_off
    assert result.framed >= 0.97


UNEVEN = {
    "cluster with a tail": lambda: nx.lollipop_graph(150, 250),
    "two clusters": lambda: nx.barbell_graph(60, 300),
    "sequence": lambda: nx.power(nx.path_graph(500), 5),
    "ring": lambda: nx.cycle_graph(500),
    "torus": lambda: nx.grid_2d_graph(100, 20, periodic=True),
    "star": lambda: nx.star_graph(2000),
    "wheel": lambda: nx.wheel_graph(1000),
    "tree": lambda: nx.balanced_tree(3, 7),
    "few hubs": lambda: nx.complete_bipartite_graph(4, 500),
}


@pytest.mark.parametrize("decades", [0, 4])
@pytest.mark.parametrize("name", UNEVEN)
def test_an_honest_mesh_of_uneven_width_degree_or_weight_is_neither_bent_nor_cut(name, decades):
    graph = UNEVEN[name]()
    weights = 10 ** np.random.default_rng(1).uniform(0, decades, graph.size())
    pairs, rotations, truth = measure(graph, 2 / np.sqrt(weights))
    found = tmesh.find_frames(pairs, rotations, weights)
    assert (found.settled, found.granted.all(), found.kept.all()) == (True, True, True)
    assert not found.ambiguous
    assert found.backed or nx.has_bridges(graph)
    least = refine_frames(pairs, rotations, truth, weights)
    assert (
        measure_distances(found.frames, least).mean() < 0.2 * measure_distances(truth, least).mean()
    )


def test_a_hub_holds_a_rim_whose_own_links_are_often_false():
    pairs, rotations, truth = measure(nx.wheel_graph(1000), 1)
    rotations[np.random.default_rng(1).permutation(len(pairs))[:100]] = Rotation.random(100, rng=1)
    found = tmesh.find_frames(pairs, rotations)
    assert found.granted.mean() > 0.95  # three links of an agent leave little to spare
    assert measure_distances(found.frames[found.granted], truth[found.granted]).max() < 4


def test_rounding_does_not_add_up_along_a_chain():
    pairs, rotations, truth = measure(nx.path_graph(5000), 0)
    assert measure_distances(tmesh.find_frames(pairs, rotations).frames, truth).max() < 0.02


@pytest.mark.parametrize(
    ("yaws", "framed"), [((0, 90), 600), ((0, 0, 90, 90), 600), ((0, 0, 0, 90), 610)]
)
def test_a_group_gets_no_frames_if_as_many_links_would_turn_it(yaws, framed):
    graph = nx.disjoint_union(nx.power(nx.path_graph(600), 5), nx.complete_graph(10))
    pairs = [*graph.edges, *((300 + n, 600 + n) for n in range(len(yaws)))]
    turns = Rotation.from_euler("z", np.c_[[*[0] * graph.size(), *yaws]], degrees=True)
    found = tmesh.find_frames(pairs, turns)
    assert found.reasons.tolist() == [""] * framed + ["disputed"] * (610 - framed)
    assert found.frames.magnitude().max() < 0.01


def test_without_rivals_the_frames_need_the_cores_unitary():
    mesh = draw("square", 1000, "random", 0.1)
    with (
        switch_off("rejoining blocks"),
        switch_off("moving outvoted hyperedges"),
        switch_off("least blame"),
    ):
        assert score(mesh)[1].framed >= 0.97
        assert score(mesh, device=IdleCore("ecpix5-tensor"))[1].framed < 0.8


def test_frames_that_still_move_are_not_backed(monkeypatch):
    monkeypatch.setitem(vars(THRESHOLDS), "settled_step_ratio", 0)
    monkeypatch.setitem(vars(THRESHOLDS), "max_iterations", 1)
    found, _ = score(mesh := draw("corridor", 300, "random", 0))
    fused = tmesh.fuse(state_links(mesh.pairs, mesh.rotations))
    for result in found, fused:
        assert (result.settled, result.backed, result.ambiguous) == (False, False, False)
    assert not Value.decode(fused.verdict.encoded).backed


def test_a_trace_has_nested_levels_and_changes_no_bit():
    mesh = draw("square", 200, "random", 0.1)
    evidence = state_links(mesh.pairs, mesh.rotations)
    plain, traced = (tmesh.fuse(evidence, trace=trace) for trace in (False, True))
    assert (plain.verdict, plain.operations) == (traced.verdict, traced.operations)
    below = np.arange(len(evidence))
    for level in traced.stages.levels:
        assert len({*zip(below, level.groups, strict=True)}) == level.agents == len({*below})
        assert 2 * len({*level.groups}) <= level.agents
        below = level.groups
    assert not below.any()


@pytest.mark.slow
@pytest.mark.long_cases(agents=[1000])
@pytest.mark.parametrize(("config", "agents"), [("ulx3s-25f-tensor", 100), ("ecpix5-tensor", 1000)])
def test_the_chip_takes_all_steps_and_gives_the_digest_of_the_model(config, agents):
    mesh = draw("square", agents, "deceive", 0.14)
    evidence = state_links(mesh.pairs, mesh.rotations)
    fused = tmesh.fuse(evidence, device="verilator", config=config)
    assert fused.verdict == tmesh.fuse(evidence).verdict
    assert fused.host_operations["partial_trace"] == fused.host_operations["jacobi"] == 0


CLEAN = "intel mitb parking-garage m3500 city10000 sphere2500 torus3d lounge"


@pytest.mark.parametrize("name", CLEAN.split())
def test_a_public_graph_gets_the_frames_of_least_squares_and_no_false_ones(name):
    graph = RotationGraph.read(find_data(f"rotation-graphs/{name}.npz"))
    first, second = (graph.reference[end] for end in graph.pairs.T)
    miss = np.degrees(np.median((graph.rotations * second * first.inv()).magnitude()))
    for weights, least in (None, graph.reference), (graph.weights, graph.weighted_reference):
        found = graph.find_frames(weights)
        assert (found.backed, found.granted.all()) == (True, True)
        assert np.median(measure_distances(found.frames, least)) <= max(0.1, 1.5 * miss)
    assert graph.try_false_closures([7])[0] == 0


@pytest.mark.parametrize("name", ["home1", "hotel1", "hotel3", "lab", "study"])
def test_only_the_scan_of_a_room_with_few_false_links_is_backed(name):
    with np.load(find_data(f"rotation-graphs/room-{name}.npz")) as scan:
        pairs, turns, truth = (
            scan["pairs"],
            Rotation.from_quat(scan["quaternions"]),
            scan["reference"],
        )
    found, fused = (
        tmesh.find_frames(pairs, turns),
        tmesh.fuse(state_links(pairs, turns)),
    )
    assert found.backed == fused.backed == (name == "hotel1")
    if found.backed:
        errors = measure_distances(
            found.frames[found.granted], Rotation.from_quat(truth[found.granted])
        )
        assert np.mean(errors > 30) <= 0.1


def test_agents_that_bias_their_links_within_the_tolerance_lose_their_weight():
    _, result = score(mesh := draw("cube", 1000, "bias", 0.14))
    assert result.error < 1.5 * result.least_error
    with switch_off("discounting noisy agents"):
        assert score(mesh)[1].error > 2 * result.least_error


@pytest.mark.parametrize(("degrees", "backed"), [(20, True), (60, False)])
def test_a_ring_absorbs_only_a_miss_that_its_noise_explains(degrees, backed):
    turns = Rotation.from_euler("z", degrees * np.eye(65, 1), degrees=True)
    assert tmesh.find_frames(list(nx.cycle_graph(65).edges), turns).backed == backed
