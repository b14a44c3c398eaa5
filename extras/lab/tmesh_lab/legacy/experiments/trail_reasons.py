"""The true reasons to withhold a pose, derived from a flight's true paths and its links alone."""

import numpy as np
from scipy.sparse.csgraph import connected_components

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.poses.trails.messages.encoded_map import Reason

#: A pose is vague beyond these deviations of x, y, z and heading. They are half the limits for a
#: pose, since they leave out the drift.
VAGUE = np.array([0.25, 0.25, 0.25, np.radians(7.5)])

#: Beyond this multiple of `VAGUE` a whole range of poses fits, and not just two.
FREE = 100


def derive_reasons(
    paths: FloatArray, links: BoolArray, range_metres: float, faults: int, heights: bool = False
) -> list[set[Reason]]:
    """Return for each robot the reasons that are true of it; none if it deserves a pose.

    `paths` (n, k, 3) are the true places, and `range_metres` is the noise of the `links` (n, n).
    With `heights`, each robot measures its z.
    """
    degrees, groups = links.sum(axis=1), connected_components(links, directed=False)[1]
    reasons = [{Reason.APART} if degree else {Reason.NO_LINK} for degree in degrees]
    members = np.flatnonzero((groups == np.bincount(groups).argmax()) & (degrees > 0))
    if not len(members):
        return reasons
    deviations = range_metres * _compute_dilutions(paths[members], links[np.ix_(members, members)])
    deviations[:, 2] *= not heights
    axes = (0,) if heights else (0, 2)
    is_mirrored = any(_fits_mirror(paths[members], axis, range_metres) for axis in axes)
    for robot, vagueness in zip(members, np.max(deviations / VAGUE, axis=1), strict=True):
        holds = {
            Reason.TOO_LITTLE_MOTION: vagueness > 1,
            Reason.TWO_PLACES_FIT: is_mirrored and vagueness < FREE,
            Reason.TOO_FEW_LINKS: degrees[robot] <= faults,
        }
        reasons[robot] = {reason for reason, is_true in holds.items() if is_true}
    return reasons


def _compute_dilutions(paths: FloatArray, links: BoolArray) -> FloatArray:
    """Return the Cramér–Rao deviations (n, 4) of rigid trails' newest poses, for ranges of 1 m."""
    robots, (first, second) = len(paths), np.nonzero(np.triu(links))
    directions = paths[second] - paths[first]
    directions /= np.linalg.norm(directions, axis=-1, keepdims=True)
    jacobian = np.zeros((len(first), robots, paths.shape[1], 4))
    for end, sign in (first, -1), (second, 1):
        torques = np.cross(paths[end] - paths[end, -1:], directions)[..., 2]
        jacobian[np.arange(len(first)), end] = sign * np.dstack([directions, torques])
    rows = jacobian.swapaxes(1, 2).reshape(-1, 4 * robots)
    # No range sees a shift or turn of the whole swarm. The best fit of all places removes both.
    common = np.tile(np.eye(4), (robots, 1, 1))
    common[:, 0, 3], common[:, 1, 3] = -paths[:, -1, 1], paths[:, -1, 0]
    fit = np.linalg.pinv((common * [[1], [1], [1], [0]]).reshape(-1, 4))
    remainder = np.eye(4 * robots) - common.reshape(-1, 4) @ fit
    covariance = remainder @ np.linalg.inv(rows.T @ rows + 1e-8 * np.eye(4 * robots)) @ remainder.T
    return np.asarray(np.sqrt(abs(np.diag(covariance))).reshape(robots, 4))


def _fits_mirror(paths: FloatArray, axis: int, metres: float) -> bool:
    """Tell whether a turn about z and a shift lay each path onto its mirror image along `axis`.

    The mirrored swarm has the same ranges, so it then explains all measurements.
    """
    shapes = paths - paths.mean(axis=1, keepdims=True)
    images = shapes * np.where(np.arange(3) == axis, -1, 1)
    level, mirrored = shapes @ [1, 1j, 0], images @ [1, 1j, 0]
    turns = np.exp(1j * np.angle(np.sum(mirrored * level.conj(), axis=1, keepdims=True)))
    return bool(np.hypot(abs(level * turns - mirrored), (shapes - images)[..., 2]).max() < metres)
