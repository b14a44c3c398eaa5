"""The number and the strength of the gossip's sweeps."""

import networkx as nx
import numpy as np
import pytest

from tmesh.fusion.graphs.graph import Graph
from tmesh.fusion.schedule import plan_couplings


def test_the_couplings_of_a_ring_fall_geometrically_from_its_diameter() -> None:
    cosines, sines = plan_couplings(Graph(10, np.array(nx.cycle_graph(10).edges)), 16).T / 2**16
    assert (sines / cosines) ** 2 == pytest.approx(np.geomspace(5, 1 / 64, 80), rel=1e-3)
    assert np.hypot(cosines, sines) == pytest.approx(1, abs=2**-16)


def test_a_long_chain_stays_within_the_bound_of_work() -> None:
    pairs = np.array(nx.path_graph(4000).edges)
    assert len(plan_couplings(Graph(4000, pairs), 16)) == 2**23 // (3 * len(pairs))


@pytest.mark.parametrize(
    ("graph", "sweeps"),
    [(nx.complete_graph(5), 12), (nx.path_graph(2), 32), (nx.star_graph(3), (21 + 3 * 64) // 4)],
)
def test_sweeps_grow_with_the_diameter_and_fall_with_the_degrees(graph, sweeps: int) -> None:
    assert len(plan_couplings(Graph(9, np.array(graph.edges) + 2), 16)) == sweeps
