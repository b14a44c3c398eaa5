"""Multigrid reaches the frames of a sparse direct solver, and estimates effective resistances."""

import networkx as nx
import numpy as np

from tests.sw.fusion.builders import open_core, to_batch, to_scipy
from tests.sw.fusion.density.meshes import (
    build_links,
    list_pairs,
    measure_links,
    turn_by,
)
from tmesh.fusion.density.refinement.multigrid import Hierarchy, fit_weighted
from tmesh_lab.experiments.wide_meshes import measure_distances, refine_frames


def test_a_wide_twist_decays_to_weighted_least_squares():
    pairs = list_pairs(nx.grid_2d_graph(60, 10))
    rotations, truth = measure_links(pairs)
    weights = np.random.default_rng(0).uniform(1, 10, len(pairs))
    start = to_batch((truth * turn_by(np.linspace(0, 30, 600))).inv())
    frames, is_settled = fit_weighted(
        build_links(pairs, rotations), weights, start, open_core("ecpix5-tensor")
    )
    least = refine_frames(pairs, rotations, truth, weights)
    assert is_settled
    assert measure_distances(to_scipy(frames).inv(), least).max() < 0.15


def test_the_variance_along_a_chain_is_about_its_length():
    hierarchy = Hierarchy(
        301, list_pairs(nx.path_graph(300)).T.copy(), np.ones(299), open_core("ecpix5-tensor")
    )
    *variances, apart = hierarchy.estimate_variances(np.array([[0, 100, 0], [299, 130, 300]]))
    assert np.abs(np.log2(np.divide(variances, [299, 30]))).max() < 2
    assert apart == np.inf
