"""The cycle check of arithmetic 1 and 2: its attempts, its choice among them, and its pruning."""

import hashlib
from fractions import Fraction

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import list_marked, make_cocycle, to_degrees, to_quaternions
from tmesh.core.numeric.quaternions import multiply
from tmesh_legacy.frames.search import FrameSearch
from tmesh_legacy.frames.sheaf_check import check_cycles


@pytest.fixture
def check(monkeypatch):
    """Return a check whose attempts give the `headings` in turn. It also lists their arguments."""

    def run(yaws, *headings):
        calls = []

        def attempt(_, links=None, root=None):
            calls.append(links or root)
            return to_quaternions(headings[min(len(calls), len(headings)) - 1])

        monkeypatch.setattr(FrameSearch, "grow_frames", attempt)
        monkeypatch.setattr(FrameSearch, "join_frames", attempt)
        frames, kept = check_cycles(make_cocycle(yaws), 800, multiply)
        return to_degrees(frames), list_marked(~kept), calls

    return run


def test_the_search_ends_with_the_first_attempt_that_explains_all_links(check):
    frames, pruned, calls = check({(0, 1): 30}, [0, 0], [30, 0])
    assert (frames, pruned, len(calls)) == ([30, 0], [], 2)


def test_a_hash_of_the_links_draws_four_roots_and_varies_four_orders_of_trust(check):
    graph = nx.gnm_random_graph(12, 34, seed=0)
    links = sorted(graph.edges)
    yaws = {link: 40 * (number % 5 == 0) for number, link in enumerate(links)}
    *_, calls = check(yaws, [0] * 12)
    stream = hashlib.shake_128(make_cocycle(yaws).rotations.astype(">i4").tobytes())
    draws = np.frombuffer(stream.digest(4 * 4 * 35), ">u4").reshape(4, 35).tolist()
    assert calls[:4] == [row[0] % 12 for row in draws]

    def trust(link, draw):
        triangles = [sorted([*link, third]) for third in nx.common_neighbors(graph, *link)]
        closed = sum(yaws[i, j] + yaws[j, k] == yaws[i, k] for i, j, k in triangles)
        crowding = sum(graph.degree[end] for end in link)
        return (closed + Fraction(draw, 2**32)) / (len(triangles) + 1) / crowding

    for order, (_, *row) in zip(calls[4:], draws, strict=True):
        assert order == sorted(range(34), key=lambda link: -trust(links[link], row[link]))


@pytest.mark.parametrize(
    ("degree", "star_first", "star_wins"),
    [(3, False, True), (4, False, False), (4, True, True), (5, True, False)],
)
def test_the_first_attempt_with_the_fewest_suspects_and_liars_wins(
    check, degree, star_first, star_wins
):
    """One liar at a star scores its degree + 2. Two separate false links score 4 + 2."""
    graph = nx.star_graph(degree)
    nx.add_path(graph, range(degree, degree + 5))
    star, pair = ([90 * (i in turned) for i in graph] for turned in ([0], [degree + 2, degree + 3]))
    attempts = (star, pair) if star_first else (pair, star)
    assert check(dict.fromkeys(graph.edges, 0), *attempts)[0] == (star if star_wins else pair)


@pytest.mark.parametrize(("size", "limit"), [(3, 9.79), (8, 16)])
def test_an_unexplained_link_is_kept_within_the_noise_of_its_shortest_cycle(check, size, limit):
    yaws = dict.fromkeys(nx.path_graph(size).edges, 0)
    for gap, pruned in ((limit - 0.01, []), (limit + 0.01, [1])):
        assert check(yaws | {(0, size - 1): gap}, [0] * size)[1] == pruned


def test_a_link_without_a_cycle_is_kept_within_the_tolerance(check):
    assert check({(0, 1): 7.99, (1, 2): 8.01}, [0] * 3)[1] == [1]
