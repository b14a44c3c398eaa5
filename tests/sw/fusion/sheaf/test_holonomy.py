"""Which short cycles of rotations close."""

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import make_links, scatter, turn
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.holonomy import count_cycles, weigh_cycles

TRIANGLE = [(0, 1), (1, 2), (0, 2)]


def compose(a, b):
    return np.array(motions.multiply(a, b))


def count(links):
    """Count the cycles by batches of products, and check that the compiled loop agrees."""
    counts = np.array(count_cycles(links, compose)).tolist()
    assert np.array(count_cycles(links, None)).tolist() == counts
    return counts


@pytest.mark.parametrize("seed", range(4))
def test_the_compiled_loop_counts_like_the_batches_where_noise_opens_some_cycles(seed):
    rng = np.random.default_rng(seed)
    pairs = [rng.permutation(pair) for pair in nx.random_regular_graph(3, 30, seed).edges]
    errors = {link: turn(rng.normal(0, 0.05)) for link in range(len(pairs))}
    turning = rng.uniform(1e-5, 2e-4, len(pairs))
    closed, total = count(make_links(pairs, scatter(30), errors, turning=turning))
    assert 0 < sum(closed) < sum(total)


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


def test_a_link_on_an_open_cycle_earns_less_trust_than_one_on_none_or_on_a_closed_one():
    pairs = [*TRIANGLE, (2, 3), (3, 4), (4, 5), (3, 5)]
    links = make_links(pairs, scatter(6), {6: turn(1)})
    closed, _, _, bridge, still_open, *_ = weigh_cycles(links, np.ones(7), compose)
    assert 0 < still_open < bridge < closed < 1
