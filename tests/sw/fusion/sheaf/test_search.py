"""The search for poses: how it trusts links, and which attempt it keeps."""

import itertools

import numpy as np
import pytest

from tests.sw.fusion.builders import make_links, move, scatter, shift, to_poses
from tmesh.fusion.sheaf.search import hash_numbers, search_poses, share_trust

#: The first outputs of SplitMix64 from the seed 0.
SPLITMIX = [0xE220A8397B1DCDAF, 0x6E789E6AA1B965F4, 0x06C45D188009454F]

TRIANGLE = [(0, 1), (1, 2), (0, 2)]


@pytest.fixture
def search(monkeypatch):
    """Return a search whose attempts give the `poses` in turn. It also returns their trusts."""

    def run(links, poses, blames=None):
        trusts, script = [], itertools.cycle(poses)
        monkeypatch.setattr(
            "tmesh.fusion.sheaf.search.join_groups",
            lambda _, trust: trusts.append(trust) or next(script),
        )
        blames = iter(blames or itertools.repeat([0.0] * links.agents))
        return search_poses(links, [np.ones(len(links))], lambda _: np.array(next(blames))), trusts

    return run


def test_the_hash_is_splitmix64():
    assert hash_numbers(np.arange(3)).tolist() == SPLITMIX


def test_a_first_attempt_that_explains_all_links_is_the_only_one(search):
    truth = scatter(3)
    finding, trusts = search(make_links(TRIANGLE, truth), [poses := to_poses(truth)])
    assert finding.poses is poses
    assert (finding.kept.tolist(), finding.rivals, len(trusts)) == ([True] * 3, [], 1)


def test_a_lie_has_to_deceive_each_of_the_trusts():
    """One link of a ring is false. The first trust favours it beyond any chance."""
    truth = scatter(4)
    links = make_links([(0, 1), (1, 2), (2, 3), (0, 3)], truth, {3: shift(9)})
    deceived, sober = np.array([1, 1, 1, 1e30]), np.array([1, 1, 1, 1e-30])

    def blame(poses):
        return np.full(4, 1.0 * links.mark_explained(poses)[3])

    assert search_poses(links, [deceived], blame).kept[3]
    assert search_poses(links, [deceived, sober], blame).kept.tolist() == [True] * 3 + [False]


def test_an_author_gains_little_trust_in_all_by_inventing_links():
    def sum_trust(invented):
        pairs = [*itertools.pairwise(range(1, 41)), *((0, j) for j in range(1, 1 + invented))]
        return share_trust(make_links(pairs), np.ones(len(pairs)))[39:].sum()

    assert sum_trust(40) < 1.1 * sum_trust(4)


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
