"""Hyperedges partition a mesh, modes follow the heaviest cluster, and the levels glue the truth."""

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import open_core, to_batch, to_scipy
from tests.sw.fusion.density.meshes import (
    LIMIT,
    build_links,
    list_pairs,
    measure_links,
    turn_by,
)
from tmesh.fusion.density.gluing.hyperedges import form_hyperedges
from tmesh.fusion.density.gluing.levels import descend_levels, glue_sections
from tmesh.fusion.density.gluing.modes import find_modes
from tmesh_lab.experiments.wide_meshes import measure_distances


def test_hyperedges_are_connected_and_their_coarse_links_are_the_quotient_graph():
    graph = nx.connected_watts_strogatz_graph(120, 6, 0.1, seed=0)
    links = build_links(list_pairs(graph), Rotation.identity(360))
    above = form_hyperedges(links.ends, links.adjacency, np.random.default_rng(0).random(360))
    for group in range(above.total):
        members = graph.subgraph(np.flatnonzero(above.groups == group))
        assert len(members) > 1
        assert nx.is_connected(members)
    quotient = {(i, j) for i, j in np.sort(above.groups[links.ends.T]) if i != j}
    assert sorted(map(tuple, above.ends.T)) == sorted(quotient)


def test_a_mode_is_the_weighted_mean_of_the_heaviest_cluster():
    candidates = to_batch(turn_by([90, 10, 14, 50]))
    weights = np.array([3.5, 1, 3, 1])
    modes = find_modes(
        np.array([0, 0, 0, 1]), candidates, weights, LIMIT, open_core("ecpix5-tensor")
    )
    assert to_scipy(modes.rotations).approx_equal(turn_by([13, 50]), 0.05, degrees=True).all()
    assert modes.support.tolist() == [4, 1]


def test_the_levels_glue_exact_links_into_the_true_frames():
    pairs = list_pairs(nx.grid_2d_graph(20, 20))
    rotations, truth = measure_links(pairs, noise=0)
    core = open_core("ecpix5-tensor")
    levels = glue_sections(build_links(pairs, rotations), np.ones(len(pairs)), core)
    assert len(levels) > 2
    assert measure_distances(to_scipy(descend_levels(levels, core)).inv(), truth).max() < 0.3
