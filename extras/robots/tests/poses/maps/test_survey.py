"""The table of all sightings, and the noise and range that the swarm grants each author."""

import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, list_sightings, make_survey
from tests.sw.fusion.builders import list_marked, shift, turn
from tmesh import Sensor, Sightings
from tmesh_robots.poses.maps.survey import MapSurvey
from tmesh_robots.poses.maps.view import round_sightings

POINT = (3, 0, 4)


def test_nodes_are_the_authors_then_the_agents_only_seen_then_the_landmarks():
    views = {3: {"pad": (1, 2, 3), 7: POINT, 9: POINT}, 7: {"mast": (0, 0, -2), 0: POINT}}
    rounded = {author: round_sightings(Sightings(seen)) for author, seen in views.items()}
    survey = MapSurvey.from_views(rounded, 0)
    assert (survey.keys, survey.authors) == ([3, 7, 0, 9, "mast", "pad"], 2)
    assert survey.ends.tolist() == [[0, 0, 0, 1, 1], [1, 3, 5, 2, 4]]
    assert survey.points[:, 2].tolist() == [1, 2, 3]
    assert survey.ranges == pytest.approx([5, 5, 14**0.5, 5, 2])


def test_noise_grows_with_the_distance_and_extra_noise_adds_its_variance():
    sensor = Sensor(0.1, 0.04, 0.02, np.degrees(0.01))
    survey = make_survey([Sightings({"a": POINT, "b": POINT}, sensor, extra_metres={"b": 0.5})])
    along, across = np.array([[0.3], [0.07]]) ** 2 + [0, 0.5**2]
    assert np.allclose(survey.compute_variances(survey.ranges), [along, across])
    assert np.allclose([survey.peaks, survey.means], [along, (along + 2 * across) / 3])


@pytest.mark.parametrize(
    ("stated", "granted"), [([0, 2, 4, 6], [1, 2, 4, 6]), ([9, 0, 4, 3, 1], [9, 1.5, 4, 3, 1.5])]
)
def test_no_author_counts_as_more_than_twice_as_precise_as_the_lower_median(stated, granted):
    sensors = [Sensor(x, 0, x, 0, None, 2 * x, 3 * x, 4 * x) for x in stated]
    survey = make_survey([Sightings({"pad": POINT}, sensor) for sensor in sensors])
    angles = np.degrees([survey.orientation_noise, survey.up_noise])
    noise = [np.sqrt(survey.peaks), *angles, survey.position_noise]
    assert np.allclose(noise, np.outer([1, 2, 3, 4], granted))


def test_perfect_sensors_keep_the_noise_of_rounding():
    survey = make_survey([Sightings({"pad": POINT}, Sensor(0, 0, 0, 0, None, 0, 0, 0))])
    noise = [survey.peaks**0.5, survey.orientation_noise, survey.up_noise, survey.position_noise]
    assert np.allclose(noise, 1e-4)


def test_over_ten_times_the_noise_of_over_f_authors_makes_a_sighting_or_a_position_vague():
    sensors = [ROUND] * 4 + [Sensor(x, 0, 0, 0, position_metres=16 * x) for x in (1.25, 1.26)]
    views = [Sightings({"pad": POINT}, sensor, position=POINT) for sensor in sensors]
    survey = make_survey([*views, {"pad": POINT}], 2)
    assert (list_marked(~survey.precise), list_marked(~survey.located)) == ([5], [5, 6])


@pytest.mark.parametrize(("metres", "share", "reach"), [(0, 0, 10), (0.3, 0.02, 12.1213)])
def test_sightings_count_up_to_the_range_of_over_f_authors_and_its_tolerance(metres, share, reach):
    """At 10 m, the second sensor errs by 0.5 m, and √18 times that is 2.1213 m."""
    seen = {"far": (0, reach + 0.0001, 0), "near": (reach, 0, 0)}
    survey = make_survey([Sightings(seen, Sensor(metres, share, 7, 9, r)) for r in (5, 10, 99)], 1)
    assert list_sightings(survey) == [(author, "near") for author in range(3)]
    assert survey.dropped == [(author, "far") for author in range(3)]


@pytest.mark.parametrize(("ranges", "stated"), [([9, 9, None], True), ([9, None, None], False)])
def test_a_swarm_has_a_range_if_most_sensors_state_one(ranges, stated):
    assert make_survey([Sightings({}, Sensor(max_range=r)) for r in ranges]).has_range is stated


def test_an_orientation_counts_only_if_its_target_is_an_author():
    survey = make_survey([{1: POINT}, {0: shift(1) * turn(np.pi / 3), 2: shift(2)}])
    assert list_sightings(survey, survey.oriented) == [(1, 0)]
    assert survey.orientations[:, 1] == pytest.approx([0.75**0.5, 0, 0, 0.5], abs=1e-4)
    assert not survey.has_poses
    assert make_survey([{1: shift(1)}, {0: shift(-1)}, {}]).has_poses


@pytest.mark.parametrize(("faults", "far"), [(0, []), (1, [0]), (2, [0, 1]), (6, [0, 1])])
def test_a_sighting_is_far_beyond_one_and_a_half_times_the_reach_of_over_f_authors(faults, far):
    """Each author also sees a distant landmark alone, which lengthens no reach."""
    reaches = [31, 20, 13, 9, 5, 5, 5]
    views = [{"a": (x, 0, 0), "b": POINT, f"own{i}": (0, 999, 0)} for i, x in enumerate(reaches)]
    survey = make_survey(views, faults)
    shared = [(author, key) for author in range(7) for key in "ab"]
    expected = [(author, key) for author, key in shared if key == "b" or author not in far]
    assert list_sightings(survey, survey.binding) == expected


def test_full_reports_do_not_set_a_median():
    views = [{"a": POINT}] * 3 + [{str(k): (900, 0, 0) for k in range(64)}] * 2
    survey = make_survey(views)
    assert survey.compute_median(survey.ranges, survey.precise) == 5


def test_up_becomes_a_unit_vector_and_a_position_stays_in_metres():
    survey = make_survey([{}, Sightings({}, up=(0, -6, 8), position=(4e6, -1, 0.5))])
    assert list_marked(survey.upright) == list_marked(survey.located) == [1]
    assert np.allclose(survey.ups.T, [(0, 0, 0), (0, -0.6, 0.8)], atol=1e-4)
    assert survey.positions.T.tolist() == [[0, 0, 0], [4e6, -1, 0.5]]
