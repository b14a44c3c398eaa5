"""The search of arithmetic 3: how it trusts links, and which attempt it keeps."""

import itertools

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import make_links, move, scatter, shift, to_poses, turn
from tmesh.fusion.sheaf import attempts, motions
from tmesh.fusion.sheaf.attempts import hash_numbers, search_poses

#: The first outputs of SplitMix64 from the seed 0.
SPLITMIX = [0xE220A8397B1DCDAF, 0x6E789E6AA1B965F4, 0x06C45D188009454F]

TRIANGLE = [(0, 1), (1, 2), (0, 2)]


def compose(a, b):
    return np.array(motions.multiply(a, b))


@pytest.fixture
def search(monkeypatch):
    """Return a search whose attempts give the `poses` in turn. It also returns their trusts."""

    def run(links, poses, priors=None, blames=None):
        trusts, script = [], itertools.cycle(poses)
        monkeypatch.setattr(
            attempts, "join_groups", lambda _, trust: trusts.append(trust) or next(script)
        )
        blames = iter(blames or itertools.repeat([0.0] * links.agents))
        priors = priors or [np.ones(len(links))]
        return search_poses(links, priors, lambda _: np.array(next(blames)), compose), trusts

    return run


def test_the_hash_is_splitmix64():
    assert hash_numbers(np.arange(3)).tolist() == SPLITMIX


def test_a_first_attempt_that_explains_all_links_is_the_only_one(search):
    truth = scatter(3)
    finding, trusts = search(make_links(TRIANGLE, truth), [poses := to_poses(truth)])
    assert finding.poses is poses
    assert (finding.kept.tolist(), finding.rivals, len(trusts)) == ([True] * 3, [], 1)


def test_priors_take_turns_and_later_attempts_weaken_agents_by_fixed_draws(search):
    links = make_links([(0, 1), (1, 2)])
    _, trusts = search(links, [to_poses(scatter(3))], [np.array([1.0, 2]), np.array([10.0, 5])])
    # Each end counts its links' priors, and 0.3 of the greatest. Without a cycle, half remains.
    shares = np.array([[1 / 1.6 / 3.6, 2 / 3.6 / 2.6], [10 / 13 / 18, 5 / 18 / 8]] * 8) / 2
    chances = np.square(hash_numbers(np.arange(48)) / 2**64).reshape(16, 3)
    chances[0] = 1
    assert np.allclose(trusts, shares * chances[:, :2] * chances[:, 1:], rtol=1e-9, atol=0)


def measure_closing(search, links):
    """Return the factor by which its cycles change the trust in each link."""
    _, trusts = search(links, [to_poses(scatter(links.agents))])
    return trusts[0] * (np.bincount(links.ends.ravel())[links.ends] + 0.3).prod(axis=0)


@pytest.mark.parametrize("share", [0.999, 1.001])
@pytest.mark.parametrize("flaw", ["turn", "shift"])
def test_a_cycle_closes_within_half_the_limit_of_its_summed_variances(search, flaw, share):
    turning, shifting = np.array([1e-4, 2e-4, 4e-4]), np.array([0.04, 0.01, 0.02])
    if flaw == "turn":
        error = turn(2 * np.arcsin(share * np.sqrt(36 / 2 * turning.sum()) / 2))
    else:
        error = shift(share * np.sqrt(36 / 2 * shifting.sum()))
        turning *= 1e-6
    links = make_links(TRIANGLE, scatter(3), {1: error}, (0, 0, 5), turning, shifting)
    closed = 3 * (share < 1)
    assert measure_closing(search, links) == pytest.approx([(closed + 0.25) / 3.5] * 3)


@pytest.mark.parametrize(("gap", "closed"), [(1.79, 3), (1.81, 1), (2.54, 1), (2.56, 0)])
def test_a_cycle_may_stay_open_by_its_levers(search, gap, closed):
    """Anchors 30 m apart add 0.18 m² a link, so the limits are 1.8 m and 2.55 m."""
    anchors = [(0, 0, 0), (0, 0, 0), (30, 0, 0)]
    links = make_links(TRIANGLE, scatter(3), {0: shift(0, 0, gap)}, anchors, 2e-4, 1e-9)
    assert measure_closing(search, links) == pytest.approx([(closed + 0.25) / 3.5] * 3)


@pytest.mark.parametrize(("size", "factor"), [(24, 24.25 / 24.5), (25, 0.5)])
def test_only_cycles_of_up_to_24_links_earn_trust(search, size, factor):
    links = make_links(nx.cycle_graph(size).edges)
    assert measure_closing(search, links) == pytest.approx([factor] * size)


def test_cycles_of_different_lengths_close_side_by_side(search):
    pairs = [*TRIANGLE, (2, 3), (3, 4), (4, 5), (5, 6), (3, 6)]
    links = make_links(pairs, scatter(7), anchors=scatter(8).translation)
    assert measure_closing(search, links) == pytest.approx(
        [3.25 / 3.5] * 3 + [0.5] + [4.25 / 4.5] * 4
    )


def test_the_least_blame_wins_and_rivals_add_at_most_half_more_than_they_lift(search):
    truth = scatter(3)
    links = make_links(TRIANGLE, truth, {2: shift(0.7)}, shifting=0.01)
    poses = [to_poses(move(truth, {1: shift(9 * (k != 2))})) for k in range(8)]
    blames = [[0, 3, 0], [0, 3.01, 0], [2, 0, 0], [2, 0.1, 0], [0, 1, 1], *[[9, 9, 9]] * 3]
    finding, _ = search(links, poses, blames=blames)
    numbers = {id(attempt): number for number, attempt in enumerate(poses)}
    assert numbers[id(finding.poses)] == 2
    assert [numbers[id(rival)] for rival in finding.rivals] == [4, 0]
    assert finding.kept.all()  # the last link is within the noise of its cycle
