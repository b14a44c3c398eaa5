"""`PoseUnits.align_points` against SciPy and against known motions."""

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh import InvalidInput, open_core
from tmesh_robots.units import find_units

UNITS = find_units(open_core())

#: The largest error of a rotation, in radians.
TOLERANCE = np.radians(0.01)

CUBE = np.array(np.meshgrid(*[[-1.0, 1.0]] * 3)).reshape(3, -1).T
MOTION = RigidTransform.from_components([3, -2, 1], Rotation.from_rotvec([0.3, 2, -1]))


@pytest.mark.parametrize(("unit", "offset"), [(1, 0), (1e-200, 0), (1e200, 0), (0.01, 5e4)])
def test_noisy_weighted_sets_in_any_unit_get_scipys_motion(unit, offset) -> None:
    rng = np.random.default_rng(0)
    b, weights = rng.normal(size=(30, 12, 3)), rng.uniform(0.2, 5, (30, 12))
    a = b @ Rotation.random(30, rng=rng).as_matrix() + rng.normal(size=b.shape) / 10 + 7
    fit = UNITS.align_points(unit * (a + offset), unit * (b - offset), weights)
    for k, w in enumerate(weights):
        centre_a, centre_b = (np.average(points[k], axis=0, weights=w) for points in (a, b))
        rotation, distance = Rotation.align_vectors(a[k] - centre_a, b[k] - centre_b, w)
        assert (fit.transform[k].rotation * rotation.inv()).magnitude() < TOLERANCE
        moved = fit.transform[k].apply(unit * (centre_b - offset))
        np.testing.assert_allclose(moved / unit - offset, centre_a, atol=1e-8)
        assert fit.rms[k] / unit == pytest.approx(distance / w.sum() ** 0.5, rel=1e-4)


@pytest.mark.parametrize(("distance", "weight"), [(30, 1e-4), (300, 1e-9), (1e5, 1e-12)])
def test_a_far_point_of_little_weight_does_not_coarsen_the_others(distance, weight) -> None:
    b, weights = np.vstack([CUBE * [1, 2, 3], [distance, 0, 0]]), [1] * 8 + [weight]
    fit = UNITS.align_points(MOTION.apply(b), b, weights)
    assert (fit.transform.rotation * MOTION.rotation.inv()).magnitude() < TOLERANCE


def test_leading_axes_broadcast_and_a_weight_of_zero_leaves_a_pair_out() -> None:
    a = MOTION.apply(CUBE)
    assert UNITS.align_points(a, CUBE).transform.single
    assert len(UNITS.align_points(np.zeros((0, 8, 3)), CUBE).transform) == 0
    a[0] = 1e12
    fit = UNITS.align_points(np.broadcast_to(a, (2, 5, 8, 3)), CUBE, np.arange(8))
    assert fit.rms.shape == fit.gap.shape == (2, 5)
    assert np.abs(fit.transform.as_matrix() - MOTION.as_matrix()).max() < TOLERANCE


@pytest.mark.parametrize(("dimensions", "gap"), [(3, 2 / 3), (2, 1 / 2), (1, 0), (0, 0)])
def test_the_gap_tells_how_well_the_points_fix_the_rotation(dimensions, gap) -> None:
    b = CUBE * (np.arange(3) < dimensions)
    fit = UNITS.align_points(MOTION.apply(b), b)
    assert fit.gap == pytest.approx(gap, abs=1e-4)
    assert fit.rms < 2 * TOLERANCE


@pytest.mark.parametrize(
    ("message", "arguments"),
    [
        ("must both be", (CUBE, CUBE[1:])),
        ("must both be", (CUBE[0], CUBE[0])),
        ("^b", (CUBE, CUBE[:, :2])),
        ("^a", (CUBE * np.nan, CUBE)),
        ("from 1 to 1024, not 0", (CUBE[:0], CUBE[:0])),
        ("from 1 to 1024, not 1025", (np.ones((1025, 3)),) * 2),
        ("^weights", (CUBE, CUBE, np.ones(7))),
        ("needs a positive one", (CUBE, CUBE, np.zeros(8))),
        ("must not be negative", (CUBE, CUBE, np.arange(8) - 1)),
        ("do not broadcast", ([CUBE] * 2, [CUBE] * 3)),
    ],
)
def test_bad_arguments_are_named(message, arguments) -> None:
    with pytest.raises(InvalidInput, match=message):
        UNITS.align_points(*arguments)
