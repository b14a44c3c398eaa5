"""Whom an attempt blames, and who is a suspect in the finished map."""

import dataclasses

import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, list_sightings, make_layout
from tests.sw.fusion.builders import list_marked, shift, stand_at, to_poses, turn
from tmesh import Sightings
from tmesh_robots.poses.maps.suspicion import Judge, mark_disputed, mark_suspects

ORIGIN = (0, 0, 0)


def blame(views, poses, unplaced=(), max_range=None):
    sensor = dataclasses.replace(ROUND, max_range=max_range)
    layout = make_layout([Sightings(seen, sensor) for seen in views], poses, unplaced)
    return Judge(layout).blame_authors(to_poses(poses))


def test_k_sightings_beyond_six_deviations_blame_their_placed_author_by_k_over_k_plus_2():
    poses = stand_at(ORIGIN, (4, 0, 0), (0, 4, 0), (4, 4, 0))
    views = [
        {1: (4.75, 0, 0), 2: (0, 4, 0.76)},
        {0: ORIGIN, 2: ORIGIN},
        {0: (0, -4, 0)},
        {0: ORIGIN},
    ]
    assert blame(views, poses, unplaced=[3]) == pytest.approx([1 / 3, 2 / 4, 0, 0])


@pytest.mark.parametrize(
    ("seen", "expected"),
    [(turn(np.radians(11.9)), 0), (turn(np.radians(12.1)), 1 / 3), (shift(1), 1 / 3)],
)
def test_a_seen_pose_is_blamed_for_its_turn_or_its_point(seen, expected):
    assert blame([{1: seen}, {}], stand_at(ORIGIN, ORIGIN)) == pytest.approx([expected, 0])


@pytest.mark.parametrize(("max_range", "shares"), [(50, [1 / 3, 1 / 4, 2 / 3, 0, 0, 0]), (None, 0)])
def test_with_a_range_near_robots_that_miss_each_other_are_blamed(max_range, shares):
    """The median sighting is 5 m long. Robot 3 stands just that far from 0, and 5 is not placed."""
    poses = stand_at((9, 0, 0), (9.5, 0, 0), (9, 0.5, 0), (4, 0, 0), (14.4, 0, 0), (9, 0, 0.5))
    views = [{1: (0.5, 0, 0)}, {}, {}, {"a": (0, 5, 0)}, {1: (-4.9, 0, 0)}, {"a": (-5, 0, 0)}]
    assert blame(views, poses, [5], max_range) == pytest.approx(shares)


def test_beyond_256_authors_one_stands_for_its_successor():
    """Robots stand in pairs. Only the first two pairs see each other, from either side."""
    poses = stand_at(*[(100 * (i // 2), i % 2, 0) for i in range(258)])
    views = [{}] * 258
    views[0], views[3] = {1: (0, 1, 0)}, {2: (0, -1, 0)}
    views[8], views[9] = {"a": (0, 3, 4)}, {"a": (0, 2, 4)}
    assert blame(views, poses, max_range=50).tolist() == [0] * 4 + [0.5] * 254


def prune(views, pruned):
    """Return a layout of authors with the keys `views`, and the mask of the `pruned` sightings."""
    poses = stand_at(*[ORIGIN] * len(views))
    layout = make_layout([dict.fromkeys(keys, ORIGIN) for keys in views], poses)
    layout.kept = np.array([pair not in pruned for pair in list_sightings(layout.survey)])
    return layout, ~layout.kept


@pytest.mark.parametrize(("total", "least"), [(2, 2), (4, 2), (5, 3), (12, 3), (13, 4), (64, 10)])
def test_an_author_is_a_suspect_with_1_5_and_an_eighth_of_its_sightings_pruned(total, least):
    names = [str(k) for k in range(total)]
    pruned = [(author, name) for author in range(3) for name in names[: least - (author == 0)]]
    assert list_marked(mark_suspects(*prune([names] * 4, pruned), 0)) == [1, 2]


@pytest.mark.parametrize(
    ("against", "kept", "faults", "disputed"),
    [(1, 0, 0, False), (2, 0, 1, True), (2, 0, 2, False), (3, 2, 0, False), (4, 2, 3, True)],
)
def test_an_author_is_disputed_by_a_clear_majority_of_over_f(against, kept, faults, disputed):
    layout, pruned = prune([[], *[[0]] * (against + kept)], [(1 + i, 0) for i in range(against)])
    assert list_marked(mark_disputed(layout, pruned, faults)) == [0] * disputed


@pytest.mark.parametrize(("faults", "suspects"), [(1, [0]), (2, [])])
def test_a_pruned_sighting_counts_only_against_a_place_that_over_f_others_state(faults, suspects):
    assert list_marked(mark_suspects(*prune(["ab"] * 3, [(0, "a"), (0, "b")]), faults)) == suspects
    # A placed author is one of those that state its place.
    views = [[1, 2], [2], [1]]
    assert list_marked(mark_suspects(*prune(views, [(0, 1), (0, 2)]), faults)) == suspects


def test_authors_that_misplace_themselves_make_no_suspects_of_their_observers():
    pruned = [(observer, liar) for observer in (2, 3, 4) for liar in (0, 1)]
    assert list_marked(mark_suspects(*prune([[1], [0], *[[0, 1]] * 3], pruned), 2)) == [0, 1]


def test_suspects_cannot_make_a_suspect_of_the_author_that_they_see_elsewhere():
    pruned = [(liar, key) for liar in (1, 2) for key in (0, "a", "b")]
    assert list_marked(mark_suspects(*prune(["ab", *[[0, "a", "b"]] * 2], pruned), 0)) == [1, 2]
