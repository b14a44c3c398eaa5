"""Authors that no link holds are placed against the whole map, if their sightings fix them."""

import dataclasses

import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, list_sightings, make_layout, open_core
from tests.sw.fusion.builders import (
    list_marked,
    look,
    make_links,
    move,
    scatter,
    shift,
    to_transforms,
    turn,
)
from tmesh import Sightings
from tmesh_robots.poses.maps.placing import revise_placing

MARKS = {"a": (9, 0, 0), "b": (0, 9, 0), "c": (0, 0, 9), "d": (-9, 0, 0)}
TRUTH = scatter(3)


def revise(views, truth=TRUTH, pairs=((0, 1),), barred=(), suspects=(), vertical=(0, 0, 0)):
    """Start with the authors of `pairs`, and the others anywhere. Check all placed poses.

    Returns the placed authors, those placed without a link, and the unexplained sightings.
    """
    authors = range(len(views))
    unplaced = [author for author in authors if author not in np.ravel(pairs)]
    layout = make_layout(views, move(truth, dict.fromkeys(unplaced, shift(30) * turn(1))), unplaced)
    layout.suspects, layout.vertical = np.isin(authors, suspects), np.array(vertical, float)
    links = make_links(pairs, truth)
    masks = np.isin(authors, barred), layout.suspects
    registered, unexplained = revise_placing(layout, links, *masks, 0, open_core())
    placed = list_marked(layout.placed)
    poses, truth = to_transforms(layout.poses)[placed], truth[placed]
    expected = truth[0].inv() * truth
    assert np.allclose((poses[0].inv() * poses).as_matrix(), expected.as_matrix(), atol=0.01)
    return placed, list_marked(registered), list_sightings(layout.survey, unexplained)


@pytest.mark.parametrize(
    ("own", "glance", "fixed"), [("abc", [], True), ("ab", [], False), ("ab", [2], True)]
)
def test_three_known_points_place_an_author_and_its_origin_is_one(own, glance, fixed):
    views = look(TRUTH, MARKS, {0: "abc", 1: [*"abc", *glance], 2: [*own, "d"]})
    assert revise(views) == ([0, 1, 2][: 2 + fixed], [2] * fixed, [])


def test_a_placed_author_is_a_known_point_although_nobody_sees_it():
    assert revise(look(TRUTH, MARKS, {0: "a", 1: "b", 2: [0, 1, "a"]}))[1] == [2]


@pytest.mark.parametrize(
    ("degrees", "vertical", "fixed"), [(10.5, 1, True), (10.7, 1, False), (1, 0, False)]
)
def test_two_points_suffice_with_the_maps_vertical_and_a_good_up(degrees, vertical, fixed):
    """The vertical errs as much as `up`, and together they must stay below 15°."""
    views = look(TRUTH, MARKS, dict.fromkeys(range(3), "ab"))
    sensor = dataclasses.replace(ROUND, up_degrees=degrees)
    views[2] = Sightings(views[2], sensor, TRUTH.rotation[2].inv().apply([0, 0, 1]))
    assert revise(views, vertical=(0, 0, vertical))[1] == [2] * fixed


def test_an_author_without_up_is_placed_in_a_map_with_a_vertical():
    assert revise(look(TRUTH, MARKS), vertical=(0, 0, 1))[1] == [2]


def test_the_map_grows_in_at_most_four_rounds():
    """Each robot shares three landmarks with its predecessor only."""
    truth, points = scatter(7), scatter(21).translation
    marks = {str(k): point for k, point in enumerate(points)}
    keys = {i: [str(k) for k in range(max(3 * i - 3, 0), 3 * i + 3)] for i in range(7)}
    assert revise(look(truth, marks, keys), truth) == ([0, 1, 2, 3, 4, 5], [2, 3, 4, 5], [])


@pytest.mark.parametrize("author", [0, 2])
def test_a_false_sighting_is_unexplained_and_does_not_keep_its_author_out(author):
    views = look(TRUTH, MARKS, {0: "abcd", 1: ["a", "b", "c", "d", author], 2: "abcd"})
    views[author]["a"] = views[author]["a"] + 20
    assert revise(views, pairs=[(1, 2 - author)]) == ([0, 1, 2], [author], [(author, "a")])


def test_an_author_that_the_others_see_elsewhere_stays_out():
    views = look(TRUTH, MARKS, {0: [*"abcd", 2], 1: "abcd", 2: "abcd"})
    views[0][2] = views[0][2] + 20
    assert revise(views) == ([0, 1], [], [])


@pytest.mark.parametrize("flaw", ["vague", "suspect"])
def test_a_vague_or_a_suspects_sighting_makes_no_point_known(flaw):
    views = look(TRUTH, MARKS, {0: "abc", 1: "ab", 2: "abc"})
    if flaw == "vague":
        views[0] = Sightings(views[0], ROUND, extra_metres={"c": 1.3})
    assert 2 not in revise(views, suspects=[0] * (flaw == "suspect"))[0]


@pytest.mark.parametrize("middle", [(2, 3), (3, 2)])
@pytest.mark.parametrize("flaw", ["barred", "suspects"])
def test_links_hold_nobody_through_a_barred_or_an_unreliable_author(middle, flaw):
    truth = scatter(5)
    views = [{i + 1: step} for i, step in enumerate(truth[:-1].inv() * truth[1:])]
    pairs = [(0, 1), (1, 2), middle, (3, 4)]
    assert revise([*views, {}], truth, pairs, **{flaw: [3]}) == ([0, 1, 2], [], [])


def test_a_suspect_is_placed_again_by_its_sightings_but_a_barred_author_is_not():
    views, pairs = look(TRUTH, MARKS), [(0, 1), (1, 2)]
    assert revise(views, pairs=pairs, suspects=[2]) == ([0, 1, 2], [2], [])
    assert revise(views, pairs=pairs, barred=[2]) == ([0, 1], [], [])
