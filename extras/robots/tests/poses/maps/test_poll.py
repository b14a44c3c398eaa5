"""A landmark lies where most of its sightings agree."""

import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, make_survey
from tmesh import Sightings
from tmesh_robots.poses.maps.poll import Poll


def locate(points, suspects=(), extra_metres=None):
    """Return the place of a pad that robots at the origin see at `points`, beside a mast."""
    extras = [{"pad": metres} for metres in extra_metres or [0] * len(points)]
    views = [{"mast": (0, 0, 9), "pad": point} for point in points]
    survey = make_survey(
        [Sightings(seen, ROUND, extra_metres=e) for seen, e in zip(views, extras, strict=True)]
    )
    positions = np.zeros((3, len(survey.keys)))
    poll = Poll(survey, np.ones_like(survey.precise), np.isin(range(len(points)), suspects))
    poll.locate_nodes(survey.points, positions)
    assert positions[:, -2] == pytest.approx([0, 0, 9])
    return positions[:, -1]


def along_x(*metres):
    return [(x, 0, 0) for x in metres]


def test_the_place_is_the_mean_of_the_largest_group_by_precision():
    place = locate(along_x(7, 1, 1.3, 9), extra_metres=[0, 0, 0.125, 0])
    assert place == pytest.approx([1.1, 0, 0])


@pytest.mark.parametrize(("z", "agree"), [(0.5, True), (0.5001, False)])
def test_two_sightings_agree_up_to_six_deviations(z, agree):
    place = locate([(0, 0, 0), (0.25, 0.5, z), (9, 0, 0)])
    assert place == pytest.approx([0.125, 0.25, 0.25] if agree else [9, 0, 0])


def test_the_last_author_wins_a_tie():
    assert locate(along_x(*range(0, 80, 4)))[0] == 76


def test_a_vague_sighting_gains_no_vote_from_precise_ones():
    assert locate(along_x(1, 1, 5, 9), extra_metres=[0, 0, 0, 100])[0] == pytest.approx(1, abs=1e-4)


def test_31_suspects_lose_against_one_other_author():
    assert locate(along_x(1, *[5] * 31), suspects=range(1, 32))[0] == 1
    assert locate(along_x(5, 5, 1), suspects=range(3))[0] == 5


def test_a_sighting_is_compared_with_itself_and_the_next_31():
    """The last of 40 sightings wins the tie, and its peers are the first 31."""
    metres = np.arange(40) / 100
    assert locate(along_x(*metres))[0] == pytest.approx(np.mean([metres[-1], *metres[:31]]))
