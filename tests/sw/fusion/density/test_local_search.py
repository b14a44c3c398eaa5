"""Cycle consistency exposes a liar, and the local search repairs frames that followed a lie."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.sw.fusion.builders import open_core, to_batch, to_scipy
from tests.sw.fusion.density.meshes import (
    LIMIT,
    build_links,
    list_pairs,
    turn_by,
)
from tmesh.fusion.density.cycles.consistency import weigh_links
from tmesh.fusion.density.cycles.triangles import check_triangles
from tmesh.fusion.density.hypotheses.local_search import LocalSearch
from tmesh_lab.experiments.wide_meshes import measure_distances


def weigh(links):
    core = open_core("ecpix5-tensor")
    return weigh_links(links, check_triangles(links, core), np.ones((2, len(links)), bool), core)


@pytest.mark.parametrize("steps", [(1, 2, 3), (1, 10)], ids=["triangles", "squares"])
def test_a_liar_has_the_least_weight_and_its_links_close_no_cycle(steps):
    pairs = list_pairs(nx.circulant_graph(100, steps))
    is_false = pairs[:, 0] == 0
    weights = weigh(build_links(pairs, turn_by(50 * np.cumsum(is_false) * is_false)))
    assert weights.agents.argmin() == 0
    assert (weights.confirmed != is_false).all()


@pytest.mark.parametrize("repair", [LocalSearch.rejoin_blocks, LocalSearch.move_outvoted])
def test_a_group_turns_back_to_the_links_that_outvote_a_false_one(repair):
    pairs = list_pairs(nx.power(nx.path_graph(100), 3))
    links = build_links(pairs, turn_by(60 * (pairs == [87, 90]).all(axis=1)))
    search = LocalSearch(
        links, weigh(links), LIMIT / 16, np.zeros(len(pairs), bool), open_core("ecpix5-tensor")
    )
    frames = repair(search, to_batch(turn_by(60 * (np.arange(100) >= 90))))
    assert measure_distances(to_scipy(frames), Rotation.identity(100)).max() < 0.1
