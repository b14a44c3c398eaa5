"""Which authors get a link, with which motion and uncertainty."""

import dataclasses

import networkx as nx
import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, make_survey, open_core
from tests.sw.fusion.builders import look, scatter, shift, stand_at, to_transforms
from tmesh import Sensor, Sightings
from tmesh_robots.poses.maps.registration import to_poses
from tmesh_robots.poses.maps.restriction import find_links, select_shares

MARKS = {"a": (9, 0, 0), "b": (0, 9, 0), "c": (0, 0, 9), "d": (-9, 0, 0), "e": (0, -9, 0)}


def link(views):
    return find_links(make_survey(views), open_core())


def list_links(views):
    return [tuple(pair) for pair in link(views)[0].ends.T.tolist()]


def assert_true_motions(links, truth):
    expected = truth[links.ends[0]].inv() * truth[links.ends[1]]
    assert np.allclose(to_transforms(to_poses(links)).as_matrix(), expected.as_matrix(), atol=0.01)


@pytest.mark.parametrize(
    ("keys", "linked"),
    [
        (["abc", "abc"], True),
        (["abc", "abd"], False),
        ([["a", "b", 1], "ab"], True),
        ([["a", 1], ["a", 0]], True),
        ([[1], [0]], False),
    ],
)
def test_a_link_needs_three_common_points_and_an_origin_is_one(keys, linked):
    links, _ = link(look(truth := scatter(2), MARKS, dict(enumerate(keys))))
    assert len(links) == linked
    if linked:
        assert_true_motions(links, truth)


def test_with_up_two_common_landmarks_make_a_link():
    views = look(truth := scatter(2), MARKS, {0: "ab", 1: "ab"})
    links, _ = link(list(map(Sightings, views, [ROUND] * 2, truth.rotation.inv().apply([0, 0, 1]))))
    assert len(links) == 1
    assert_true_motions(links, truth)


def test_a_vague_sighting_makes_no_link():
    views = look(scatter(3), MARKS, dict.fromkeys(range(3), "abc"))
    views[1] = Sightings(views[1], ROUND, extra_metres={"c": 1.3})
    assert list_links(views) == [(0, 2)]


def test_a_seen_pose_makes_one_link_with_the_noise_of_its_author():
    truth, degrees = scatter(4), [2, 3, 4, 2]
    seen = [{j: truth[i].inv() * truth[j] for j in js} for i, js in enumerate([[2], [], [1], [1]])]
    sensors = [dataclasses.replace(ROUND, orientation_degrees=noise) for noise in degrees]
    links, _ = link(list(map(Sightings, seen, sensors)))
    assert links.ends.T.tolist() == [[0, 2], [1, 2], [1, 3]]
    assert_true_motions(links, truth)
    assert links.turn_variances == pytest.approx(np.radians([2, 4, 2]) ** 2, rel=0.01)
    assert links.shift_variances == pytest.approx([0.125**2] * 3, rel=0.01)


def test_a_links_turn_errs_by_the_mean_noise_of_both_ends_and_its_shift_by_the_worst():
    """Both robots stand amid six landmarks, each 9 m away."""
    views = look(stand_at((0, 0, 0), (0, 0, 0)), MARKS | {"f": (0, 0, -9)})
    sensors = [Sensor(0.3, 0, 0.1, 0), Sensor(0.4, 0, 0.2, 0)]
    del views[0][1], views[1][0]
    links, _ = link(list(map(Sightings, views, sensors)))
    along, across = 0.3**2 + 0.4**2, 0.1**2 + 0.2**2
    assert links.turn_variances == pytest.approx((along + 2 * across) / 3 / (4 * 9**2), rel=1e-3)
    assert links.shift_variances == pytest.approx(along / 6, rel=1e-3)


def test_a_seen_pose_is_no_common_point_of_other_links():
    truth = scatter(3)
    views = look(truth, MARKS, {0: ["a", "b", 2], 1: ["a", "b", 2], 2: []})
    assert list_links(views) == [(0, 1)]
    views[0][2] = truth[0].inv() * truth[2]
    assert list_links(views) == [(0, 2)]


def test_the_ups_of_both_ends_fix_the_turn_about_their_line():
    truth = scatter(3)
    views = look(truth, keys={0: [1, 2], 1: [0], 2: [0]})
    line = truth.translation[1] - truth.translation[0]
    ups = [*truth.rotation[:2].inv().apply(np.cross(line, [0, 0, 1])), None]
    sensors = [dataclasses.replace(ROUND, up_degrees=noise) for noise in (3, 4, 3)]
    links, _ = link(list(map(Sightings, views, sensors, ups)))
    assert links.ends.T.tolist() == [[0, 1]]
    assert_true_motions(links, truth)
    assert links.turn_variances == pytest.approx(np.radians(5) ** 2, rel=0.01)


@pytest.mark.parametrize(
    ("robots", "glance", "linked"), [(13, [], True), (14, [], False), (14, [0], True)]
)
def test_an_author_picks_the_robots_that_it_sees_and_up_to_12_with_most_in_common(
    robots, glance, linked
):
    """Robots 0 and 5 share three points with each other, and four with everybody else."""
    keys = dict.fromkeys(range(robots), "abcde") | {0: "abcd", 5: [*"abce", *glance]}
    links = list_links(look(scatter(robots), MARKS, keys))
    assert ((0, 5) in links) == linked
    assert {(0, j) for j in range(1, robots) if j != 5} <= set(links)


def test_among_many_sightings_an_author_links_by_its_twelve_nearest_poses():
    views = [{j: shift(j - i) for j in range(20) if j != i} for i in range(20)]
    survey = select_shares(make_survey(views), 6)
    assert survey.ends[1, survey.ends[0] == 0].tolist() == [*range(1, 13)]


def test_liars_that_claim_every_landmark_do_not_take_all_picks():
    """Thirteen liars share more points with each honest robot than any other honest one does."""
    marks = dict(zip("abcdefghij", scatter(10).translation, strict=True))
    keys = {i: [*marks][: 10 if i < 13 else 6] for i in range(40)}
    views = look(scatter(40), marks, keys)
    views[:13] = [dict(zip(marks, scatter(50 + i).translation, strict=False)) for i in range(13)]
    linked = nx.Graph(list_links(views))
    assert max(nx.connected_components(linked), key=len) == set(range(13, 40))


@pytest.mark.parametrize(
    ("counts", "faults", "shares"),
    [
        ([64, 64, 30, 20, 9], 2, [30, 30, 30, 20, 9]),
        ([64, 64, 30, 20, 9], 1, [64, 64, 30, 20, 9]),
        ([64, 64, 3, 3, 3], 2, [16, 16, 3, 3, 3]),
        ([30, 30, 3, 3, 3], 2, [30, 30, 3, 3, 3]),
    ],
)
def test_the_search_takes_an_authors_nearest_sightings_up_to_the_count_of_over_f_authors(
    counts, faults, shares
):
    views = [{str(k): (k + 1, 0, 0) for k in range(count)} for count in counts]
    survey = select_shares(make_survey(views), faults)
    assert np.bincount(survey.ends[0]).tolist() == shares
    assert survey.ranges.max() == max(shares)
