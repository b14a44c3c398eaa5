"""Anchoring: chooses the frame in which a finished map is given."""

import numpy as np

from tmesh.fusion.core import CountingCore
from tmesh.fusion.maps.gluing import Layout
from tmesh.fusion.maps.registration import MAX_TURN_VARIANCE, Matches, register_sets, to_poses
from tmesh.fusion.maps.survey import SIGHTING_LIMIT
from tmesh.numeric import BoolArray, FloatArray, IntArray
from tmesh.sheaf import motions
from tmesh.sheaf.links import Poses
from tmesh.sheaf.motions import dot

#: At most this many positions enter the fit, and this many define the lines that are tried.
_MAX_FITTED, _MAX_LINE_POINTS = 1024, 23

_FITS = 3


def fit_positions(
    layout: Layout, located: BoolArray, faults: int, core: CountingCore
) -> tuple[Poses, IntArray] | None:
    """Return the motion into the frame of the stated positions, and the authors it contradicts.

    Only the `located` nodes count. Returns None unless most of their positions fit the motion, and
    would fix it without any `faults` of them.
    """
    survey = layout.survey
    authors = np.flatnonzero(survey.located & located[: survey.authors])
    if len(authors) < faults + 3:
        return None
    # The map errs by about as much as one sighting, which can be more than the receiver does.
    means = np.sort(survey.means[layout.kept])
    variances = np.square(survey.position_noise[authors]) + means[len(means) // 2 :][:1].sum()
    stated, mapped = survey.positions[:, authors], layout.poses.positions[:, authors]
    everyone = np.zeros_like(authors)
    matches = Matches(everyone, np.array([stated, mapped]), variances, variances)
    fitting = np.arange(len(authors))
    for _ in range(_FITS):
        points, no_directions = (
            matches.select(_thin(fitting, _MAX_FITTED)),
            matches.select(everyone[:0]),
        )
        fit, _, _ = register_sets(1, np.zeros((2, 1), np.int64), points, no_directions, core)
        motion = to_poses(fit)
        gaps = stated - motion.to_common(everyone, mapped)
        fitting = np.flatnonzero(dot(gaps, gaps) <= SIGHTING_LIMIT * variances)
        if 2 * len(fitting) <= len(authors) or len(fitting) < faults + 3:
            return None
    if _lie_near_a_line(mapped[:, fitting], variances[fitting], faults):
        return None
    return motion, np.delete(authors, fitting)


def level_frame(layout: Layout, author: int) -> Poses:
    """Return the motion from the map into the frame of `author`, tilted so that z points up."""
    rotation = motions.invert(layout.poses.rotations[:, author, None])
    if layout.vertical.any():
        x, y, z = motions.rotate(rotation, layout.vertical)
        tilt = (1 + z, y, -x, 0.0) if z > -1 + 1e-9 else (0.0, 1.0, 0.0, 0.0)
        rotation = motions.multiply(motions.normalise(tilt), rotation)
    origin = motions.rotate(rotation, -layout.poses.positions[:, author, None])
    return Poses(np.array(rotation), np.array(origin))


def _lie_near_a_line(points: FloatArray, variances: FloatArray, faults: int) -> bool:
    """Tell whether all but `faults` of the `points` leave a turn about some line undetermined."""
    sample = points[:, _thin(np.arange(len(variances)), _MAX_LINE_POINTS)]
    for first in range(sample.shape[1] - 1):
        lines = (sample[:, first + 1 :] - sample[:, first, None])[:, :, None]
        arms = motions.cross(lines, (points - sample[:, first, None])[:, None])
        inertia = motions.sum_all(
            np.sort(dot(arms, arms) / variances)[:, : len(variances) - faults]
        )
        if (inertia * MAX_TURN_VARIANCE < dot(lines, lines)[:, 0]).any():
            return True
    return not np.ptp(sample, axis=1).any()


def _thin(indices: IntArray, most: int) -> IntArray:
    return indices[:: -(-len(indices) // most)]
