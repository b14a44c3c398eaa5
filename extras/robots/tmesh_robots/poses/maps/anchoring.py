"""Anchoring: chooses the frame in which a finished map is given."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Poses
from tmesh.fusion.sheaf.motions import dot, sum_all
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.gluing import Layout
from tmesh_robots.poses.maps.registration import Matches, mark_rigid, register_sets, to_poses


def fit_positions(
    layout: Layout, located: BoolArray, faults: int, core: PoseCore
) -> tuple[Poses, IntArray] | None:
    """Return the motion into the frame of the stated positions, and the authors it contradicts.

    Only the `located` nodes count. Returns None unless most of their positions fit the motion, and
    would fix it without any `faults` of them. If the map has a vertical, that becomes the z axis.
    """
    survey, vertical = layout.survey, layout.vertical
    authors = np.flatnonzero(survey.located & located[: survey.authors])
    needed = max(len(authors) // 2 + 1, faults + (2 if vertical.any() else 3))
    if len(authors) < needed:
        return None
    # The map errs by about as much as one sighting, which can be more than the receiver does.
    typical = survey.compute_median(survey.means, layout.kept)
    variances = np.square(survey.position_noise[authors]) + typical
    stated, mapped = survey.positions[:, authors], layout.poses.positions[:, authors]
    everyone = np.zeros_like(authors)
    matches = Matches(everyone, np.array([stated, mapped]), variances, variances)
    fitting = _thin(np.arange(len(authors)), RECIPE.max_positions)
    fitting = fitting[mark_rigid(matches.select(fitting), 1)]
    for fit in range(1 + 2 * RECIPE.position_fits):
        points = matches.select(_thin(fitting, RECIPE.max_positions))
        motion = _fit_level(points, vertical) if vertical.any() else _fit_freely(points, core)
        gaps = stated - motion.to_common(everyone, mapped)
        misfits = dot(gaps, gaps) / variances
        is_trimmed = fit < RECIPE.position_fits
        limit = np.sort(misfits)[needed - 1] if is_trimmed else RECIPE.sighting_limit
        if len(fitting := np.flatnonzero(misfits <= limit)) < needed:
            return None
    if _lie_near_a_line(mapped[:, fitting], variances[fitting], vertical, faults):
        return None
    return motion, np.delete(authors, fitting)


def level_frame(layout: Layout, author: int) -> Poses:
    """Return the motion from the map into the frame of `author`, tilted so that z points up."""
    rotation = np.array(motions.invert(layout.poses.rotations[:, author, None]))
    if layout.vertical.any():
        tilt = _find_tilt(np.ravel(motions.rotate(rotation, layout.vertical)))
        rotation = np.array(motions.multiply(tilt, rotation))
    return Poses(rotation, np.array(motions.rotate(rotation, -layout.poses.positions[:, author])))


def _find_tilt(vertical: FloatArray) -> motions.Parts:
    """Return the least rotation that turns the unit vector `vertical` to z."""
    x, y, z = vertical
    return motions.normalise((1 + z, y, -x, 0.0) if z > -1 + 1e-9 else (0.0, 1.0, 0.0, 0.0))


def _fit_freely(points: Matches, core: PoseCore) -> Poses:
    no_directions = points.select(points.sets[:0])
    return to_poses(register_sets(1, np.zeros((2, 1), np.int64), points, no_directions, core)[0])


def _fit_level(points: Matches, vertical: FloatArray) -> Poses:
    """Fit a heading and a shift. Noisy heights would tilt a free fit by far more than `up` errs."""
    tilt, weights = _find_tilt(vertical), 1 / points.variances
    centres = sum_all(points.vectors * weights)[:, :, None] / sum_all(weights)
    (x, y, _), mapped = points.vectors - centres
    u, v, _ = motions.rotate(tilt, mapped)
    cosine, sine = sum_all(np.array([u * x + v * y, u * y - v * x]) * weights)
    length = np.sqrt(cosine * cosine + sine * sine)
    heading = (
        (length + cosine, 0.0, 0.0, sine) if length + cosine > 1e-12 * length else (0, 0, 0, 1.0)
    )
    rotation = np.array(motions.multiply(motions.normalise(heading), tilt))[:, None]
    return Poses(rotation, centres[0] - motions.rotate(rotation, centres[1]))


def _lie_near_a_line(
    points: FloatArray, variances: FloatArray, vertical: FloatArray, faults: int
) -> bool:
    """Tell whether all but `faults` of the `points` leave a turn about some line undetermined.

    In a map with a `vertical`, only vertical lines count.
    """
    sample = points[:, _thin(np.arange(len(variances)), RECIPE.line_points), None]
    for first in range(sample.shape[1] - 1):
        origin = sample[:, first, None]
        lines = vertical[:, None, None] if vertical.any() else sample[:, first + 1 :] - origin
        arms = motions.cross(lines, points[:, None] - origin)
        inertia = sum_all(np.sort(dot(arms, arms) / variances)[:, : len(variances) - faults])
        if (inertia * RECIPE.max_turn_variance < dot(lines, lines)[:, 0]).any():
            return True
    return not np.ptp(sample, axis=1).any()


def _thin(indices: IntArray, most: int) -> IntArray:
    return indices[:: -(-len(indices) // most)]
