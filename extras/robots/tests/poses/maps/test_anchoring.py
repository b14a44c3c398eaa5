"""The frame of a map: that of the stated positions if liars cannot turn it, or an author's."""

import dataclasses

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from extras.robots.tests.poses.maps.builders import ROUND, make_layout, open_core
from tests.sw.fusion.builders import scatter, shift, stand_at, to_transforms, turn
from tmesh import Sightings
from tmesh_robots.poses.maps.anchoring import fit_positions, level_frame

UP, NO_VERTICAL = (0, 0, 1), (0, 0, 0)
PLACES = 10 * scatter(10).translation
WORLD = shift(4e5, 5e6, 80) * turn(2)

either_fit = pytest.mark.parametrize("vertical", [NO_VERTICAL, UP], ids=["free", "level"])


def anchor(mapped, stated, faults=0, vertical=NO_VERTICAL, noise=2.0, lost=(), extra=None):
    """Return the motion and the spoofed authors, or None. All see landmarks with `extra`."""
    views = []
    for position, metres in zip(stated, np.broadcast_to(noise, len(stated)), strict=True):
        sensor, seen = dataclasses.replace(ROUND, position_metres=metres), extra or {}
        views.append(Sightings(dict.fromkeys(seen, UP), sensor, None, position, seen))
    layout = make_layout(views, stand_at(*mapped))
    layout.vertical = np.array(vertical, float)
    fit = fit_positions(layout, ~np.isin(range(len(layout.placed)), lost), faults, open_core())
    return fit and (to_transforms(fit[0])[0], fit[1].tolist())


@either_fit
def test_the_motion_is_the_weighted_least_squares_fit_of_all_explained_positions(vertical):
    rng = np.random.default_rng(0)
    noise = rng.uniform(1.5, 4, 10)
    stated = rng.normal(WORLD.apply(PLACES), noise[:, None] / 2)
    motion, spoofed = anchor(PLACES, stated, 1, vertical, noise)
    centres = np.average([stated, PLACES], axis=1, weights=noise**-2)
    arms = (np.array([stated, PLACES]) - centres[:, None]) * np.subtract(1, vertical)
    assert motion.rotation.approx_equal(Rotation.align_vectors(*arms, noise**-2)[0], atol=2e-4)
    assert (motion.apply(centres[1]), spoofed) == (pytest.approx(centres[0], abs=0.01), [])


@pytest.mark.parametrize("heading", [0, 3.1, -2, np.pi])
@pytest.mark.parametrize("tilt", [0, 1, np.pi])
def test_a_level_fit_finds_any_heading_from_any_vertical(heading, tilt):
    truth = turn(heading) * turn(tilt, "x")
    vertical, places = truth.inv().apply(UP), np.round(PLACES)
    motion, _ = anchor(places, truth.apply(places), vertical=vertical)
    assert np.allclose(motion.as_matrix(), truth.as_matrix(), atol=1e-4)


@either_fit
@pytest.mark.parametrize(("misfit", "spoofed"), [(17.9, []), (18.1, [4])])
@pytest.mark.parametrize("extra", [{}, {"a": 0, "b": 3, "c": 2, "d": 1}])
def test_a_position_is_spoofed_beyond_its_noise_and_that_of_the_median_sighting(
    vertical, misfit, spoofed, extra
):
    stated, variance = WORLD.apply(PLACES), 2**2 + (0.125**2 + 2**2 if extra else 0)
    stated[4, 2] += np.sqrt(misfit * variance)
    assert anchor(PLACES, stated, 1, vertical, extra=extra)[1] == spoofed


@pytest.mark.parametrize(("vertical", "spare"), [(NO_VERTICAL, 3), (UP, 2)])
@pytest.mark.parametrize("faults", [0, 2])
def test_anchoring_takes_f_plus_3_positions_of_located_authors_or_f_plus_2_with_up(
    vertical, spare, faults
):
    places = PLACES[: faults + spare + 1]
    stated = [None, *WORLD.apply(places[1:])]
    assert anchor(places, stated, faults, vertical)[1] == []
    assert anchor(places, stated, faults, vertical, lost=[1]) is None


@either_fit
@pytest.mark.parametrize(("authors", "liars"), [(9, 4), (10, 4)])
def test_anchoring_takes_a_majority_of_the_positions(vertical, authors, liars):
    stated = WORLD.apply(PLACES[:authors])
    stated[:liars, 2] += 1000 * np.arange(1, liars + 1)
    assert anchor(PLACES[:authors], stated, 0, vertical)[1] == list(range(liars))
    stated[liars, 0] += 9000
    assert anchor(PLACES[:authors], stated, 0, vertical) is None


@pytest.mark.parametrize(("degrees", "anchored"), [(14.9, True), (15.1, False)])
@pytest.mark.parametrize("start", range(3))
@pytest.mark.parametrize("faults", [0, 1])
def test_all_but_f_positions_must_fix_the_turn_about_any_line_within_15_degrees(
    degrees, anchored, start, faults
):
    """One lever holds the map against a turn, with a noise of 2 m. A longer one might lie."""
    lever, far = 2 / np.radians(degrees), [(0, 90, 40)] * faults
    places = np.add([*far, *np.roll([(-50, 0, 0), (50, 0, 0), (0, lever, 0)], start, axis=0)], 7)
    assert bool(anchor(places, places, faults)) == anchored
    places = np.add([*far, (0, 0, 0), (lever, 0, 30 * start)], 7)
    assert bool(anchor(places, places, faults, UP)) == anchored


@either_fit
def test_positions_at_one_point_anchor_nothing(vertical):
    assert anchor([(1, 2, 3)] * 4, [(4, 5, 6)] * 4, 0, vertical) is None


@pytest.mark.parametrize("tilt", [None, 0, 0.4, 3.14, np.pi])
def test_an_unanchored_map_has_an_authors_frame_with_the_least_tilt_to_z_up(tilt):
    truth = scatter(2)
    layout, expected = make_layout([{}, {}], truth), truth[1].inv()
    if tilt is not None:
        expected = turn(tilt, "x") * expected
        layout.vertical = expected.rotation.inv().apply(UP)
    motion = to_transforms(level_frame(layout, 1))[0]
    assert np.allclose(motion.as_matrix(), expected.as_matrix(), atol=1e-6)
