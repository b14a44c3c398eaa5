"""Which short cycles of rotations close."""

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import make_links, scatter, turn
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.holonomy import count_cycles

TRIANGLE = [(0, 1), (1, 2), (0, 2)]


def count(links):
    return np.array(count_cycles(links, lambda a, b: np.array(motions.multiply(a, b)))).tolist()


@pytest.mark.parametrize(("share", "closed"), [(0.999, 3), (1.001, 0)])
def test_a_cycle_closes_within_half_the_limit_of_its_summed_variances(share, closed):
    turning = np.array([1e-4, 2e-4, 4e-4])
    error = turn(2 * np.arcsin(share * np.sqrt(36 / 2 * turning.sum()) / 2))
    links = make_links(TRIANGLE, scatter(3), {1: error}, turning=turning)
    assert count(links) == [[closed] * 3, [3] * 3]


@pytest.mark.parametrize(("size", "cycles"), [(24, 24), (25, 0)])
def test_only_cycles_of_up_to_24_links_count(size, cycles):
    assert count(make_links(nx.cycle_graph(size).edges)) == [[cycles] * size] * 2


def test_cycles_of_different_lengths_close_side_by_side():
    pairs = [*TRIANGLE, (2, 3), (3, 4), (4, 5), (5, 6), (3, 6)]
    assert count(make_links(pairs, scatter(7))) == [[3, 3, 3, 0, 4, 4, 4, 4]] * 2
