"""Poses explain a link within six standard deviations, or within the noise of its cycle."""

import networkx as nx
import numpy as np
import pytest

from tests.sw.fusion.builders import (
    list_marked,
    make_links,
    scatter,
    shift,
    stand_at,
    to_poses,
    turn,
)

STILL = stand_at(*[(0, 0, 0)] * 4)
RING = [(0, 1), (1, 2), (2, 3), (0, 3)]


def test_poses_move_points_as_scipy_does():
    truth, agents, points = scatter(3), np.array([2, 0, 2, 1]), scatter(4).translation
    assert np.allclose(to_poses(truth).to_common(agents, points.T).T, truth[agents].apply(points))


def test_the_largest_part_follows_only_the_usable_links():
    links = make_links([(0, 1), (1, 2), (2, 3), (3, 4)])
    assert list_marked(links.mark_largest_part(np.array([True, False, True, True]))) == [2, 3, 4]


def test_a_turn_is_explained_within_six_deviations():
    truth, errors = scatter(3), {0: turn(0.0599, "x"), 1: turn(0.0601, "y")}
    links = make_links([(0, 1), (1, 2)], truth, errors, turning=0.01**2)
    assert links.mark_explained(to_poses(truth)).tolist() == [True, False]


@pytest.mark.parametrize(("lever", "limit"), [(0, 3), (16, 5)])
def test_a_shift_is_explained_up_to_six_deviations_and_one_of_the_lever(lever, limit):
    """Six deviations are 3 m, and one deviation of the turn moves a lever of 16 m by 4 m."""
    errors = {0: shift(limit), 1: shift(limit + 0.001)}
    truth = stand_at((0, 0, 0), (0, 50, 0), (7, 0, 0))
    links = make_links([(0, 1), (0, 2)], truth, errors, (0, lever, 0), 1 / 16, shifting=1 / 4)
    assert links.mark_explained(to_poses(truth)).tolist() == [True, False]


@pytest.mark.parametrize("share", [0.999, 1.001])
@pytest.mark.parametrize("flaw", ["turn", "shift"])
def test_the_last_link_of_a_cycle_gets_half_of_the_cycles_variance(flaw, share):
    truth, anchors = scatter(4), np.array([[9, 0, 0], [0, 7, 0], [1, 2, 3], [0, 0, 1]])
    turning, shifting = np.array([4e-4, 3e-4, 2e-4, 1e-4]), np.array([0.01, 0.02, 0.03, 0.01])
    arms = np.square(anchors - anchors[3]).sum(axis=1)
    if flaw == "turn":
        error = turn(2 * np.arcsin(share * np.sqrt(36 / 2 * turning.sum()) / 2))
    else:
        error = shift(share * np.sqrt(36 / 2 * (shifting + turning * arms).sum()))
    links, poses = make_links(RING, truth, {3: error}, anchors, turning, shifting), to_poses(truth)
    assert list_marked(~links.mark_explained(poses)) == [3]
    assert list_marked(~links.mark_explained(poses, along_cycles=True)) == [3] * (share > 1)


def test_a_cycle_through_another_unexplained_link_excuses_nothing():
    links = make_links(RING, errors={1: shift(0.61), 3: shift(0.61)}, shifting=0.01)
    assert list_marked(~links.mark_explained(to_poses(STILL), along_cycles=True)) == [1, 3]


@pytest.mark.parametrize(("doubtful", "longest"), [(1024, 256), (4096, 128)])
def test_many_unexplained_links_share_a_bounded_search_for_cycles(doubtful, longest):
    """All share 2¹⁹ steps, but each gets 256. A path takes two steps a link."""
    for length in (longest, longest + 1):
        strays = [(1000 + 2 * k, 1001 + 2 * k) for k in range(doubtful - 1)]
        links = make_links([*nx.path_graph(length + 1).edges, (0, length), *strays])
        links.anchors[0, 0, length:] = 1
        poses = to_poses(stand_at(*np.zeros((links.agents, 3))))
        assert links.mark_explained(poses, along_cycles=True)[length] == (length == longest)
