"""The baseline of a map: plain least squares over all sightings, with no check of any of them."""

import math
from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import spsolve
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import Sightings
from tmesh_robots.simulation.site import Site, compute_noise, get_point

#: The solver stops once a step changes the cost by less than this share.
_CONVERGED, _MAX_STEPS = 1e-7, 500

#: Nothing but the damping fixes the frame, so the equations would be singular without it.
_MIN_DAMPING = 1e-12

#: The step of the finite differences, in metres and radians.
_NUDGE = 1e-6

#: Maps relative poses (terms, 4, 4) and their measurements to residuals, a row for each term.
_Residual = Callable[[FloatArray, FloatArray], FloatArray]


class _Terms(NamedTuple):
    """Measurements of one type. Each depends on the pose of a target in the frame of a source."""

    residual: _Residual
    sources: IntArray
    targets: IntArray
    measured: FloatArray
    sigmas: FloatArray

    def weigh(self, relative: FloatArray) -> FloatArray:
        """Return the residuals of the `relative` poses in standard deviations, as one vector."""
        return (self.residual(relative, self.measured) / self.sigmas).ravel()


def fit_least_squares(reports: Mapping[int, Sightings], site: Site) -> dict[int | str, FloatArray]:
    """Return the positions of authors and sighted targets that minimise the squared residuals.

    The baseline gets every advantage: Levenberg–Marquardt starts at the true `site`, and weighs
    each sighting by the sensor's noise at the true distance.
    """
    poses = np.concatenate([site.targets.as_matrix(), [np.eye(4)]])  # the last is the site's frame
    groups = _collect_terms(reports, site)
    if not groups:
        return {}
    poses = minimise_squares(poses, partial(_linearise, groups), _move_poses)
    places = (np.linalg.inv(poses[-1]) @ poses)[:, :3, 3]
    known = {key for author, report in reports.items() for key in (author, *report.seen)}
    return {key: places[index] for index, key in enumerate(site.keys) if key in known}


def minimise_squares(
    state: FloatArray,
    linearise: Callable[[FloatArray], tuple[FloatArray, Any]],
    move: Callable[[FloatArray, FloatArray], FloatArray],
) -> FloatArray:
    """Improve `state` by Levenberg–Marquardt, until its sum of squared residuals stops falling.

    `linearise` returns a state's residuals and their sparse Jacobian, and `move` applies a step.
    """
    (residuals, jacobian), damping = linearise(state), 1e-4
    for _ in range(_MAX_STEPS):
        normal = jacobian.T @ jacobian
        normal += sparse.diags_array(damping * (normal.diagonal() + 1))
        step = spsolve(normal.tocsc(), -jacobian.T @ residuals, permc_spec="MMD_AT_PLUS_A")
        moved = move(state, step)
        moved_residuals, moved_jacobian = linearise(moved)
        gain = residuals @ residuals - moved_residuals @ moved_residuals
        if gain > 0:
            state, residuals, jacobian = moved, moved_residuals, moved_jacobian
        damping = max(damping / 3, _MIN_DAMPING) if gain > 0 else 4 * damping
        if abs(gain) <= _CONVERGED * (residuals @ residuals):
            break
    return state


def _move_poses(poses: FloatArray, step: FloatArray) -> FloatArray:
    return np.asarray(poses @ RigidTransform.from_exp_coords(step.reshape(-1, 6)).as_matrix())


def _collect_terms(reports: Mapping[int, Sightings], site: Site) -> list[_Terms]:
    indices = {key: index for index, key in enumerate(site.keys)}
    frame = len(indices)
    rows = defaultdict[_Residual, list[Any]](list)
    for author, report in reports.items():
        sensor = report.sensor
        for key, sighting in report.seen.items():
            pair, point = (author, indices[key]), get_point(sighting)
            distance = math.dist(site.places[author], site.places[key])
            along, across = compute_noise(sensor, distance)
            rows[_miss_range].append((*pair, [np.linalg.norm(point)], [along]))
            rows[_miss_bearing].append((*pair, _normalise(point), [across / distance]))
            if isinstance(sighting, RigidTransform):
                sigma = math.radians(sensor.orientation_degrees)
                rows[_miss_orientation].append((*pair, sighting.rotation.as_matrix(), [sigma]))
        if report.up is not None:
            sigma = math.radians(sensor.up_degrees)
            rows[_miss_up].append((author, frame, _normalise(report.up), [sigma]))
        if report.position is not None:
            rows[_miss_position].append((frame, author, report.position, [sensor.position_metres]))
    return [_Terms(miss, *map(np.array, zip(*row, strict=True))) for miss, row in rows.items()]


def _linearise(groups: list[_Terms], poses: FloatArray) -> tuple[FloatArray, Any]:
    """Return all residuals, and their sparse derivatives by six local coordinates of each pose."""
    nudges = RigidTransform.from_exp_coords(_NUDGE * np.eye(6)).as_matrix()
    inverses, residuals, blocks = np.linalg.inv(poses), [], []
    for terms in groups:
        relative = inverses[terms.sources] @ poses[terms.targets]
        residuals.append(base := terms.weigh(relative))
        nudged = [*(np.linalg.inv(nudges)[:, None] @ relative), *(relative @ nudges[:, None])]
        slopes = np.column_stack([(terms.weigh(changed) - base) / _NUDGE for changed in nudged])
        ends = np.column_stack([terms.sources, terms.targets])
        columns = np.repeat(6 * ends[:, :, None] + np.arange(6), len(base) // len(ends), axis=0)
        layout = slopes.ravel(), columns.ravel(), 12 * np.arange(len(base) + 1)
        blocks.append(sparse.csr_array(layout, shape=(len(base), 6 * len(poses))))
    return np.concatenate(residuals), sparse.vstack(blocks)


def _miss_range(relative: FloatArray, ranges: FloatArray) -> FloatArray:
    return np.asarray(np.linalg.norm(relative[:, :3, 3], axis=1, keepdims=True) - ranges)


def _miss_bearing(relative: FloatArray, bearings: FloatArray) -> FloatArray:
    return _normalise(relative[:, :3, 3]) - bearings


def _miss_orientation(relative: FloatArray, matrices: FloatArray) -> FloatArray:
    return np.asarray(Rotation.from_matrix(relative[:, :3, :3] @ matrices.mT).as_rotvec())


def _miss_up(relative: FloatArray, ups: FloatArray) -> FloatArray:
    return relative[:, :3, 2] - ups


def _miss_position(relative: FloatArray, positions: FloatArray) -> FloatArray:
    return relative[:, :3, 3] - positions


def _normalise(vectors: FloatArray) -> FloatArray:
    return np.asarray(vectors / np.linalg.norm(vectors, axis=-1, keepdims=True))
