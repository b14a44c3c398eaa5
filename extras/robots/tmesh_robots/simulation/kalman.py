"""The baseline of tracking: a central extended Kalman filter (EKF) with the full covariance.

It starts at the truth, gets every measurement at once, and weights each by its innovation. It has
no notion of a liar, and shares no code with the fusion.
"""

import dataclasses
import math
from collections.abc import Iterable, Iterator

import numpy as np
from scipy import sparse
from scipy.linalg import blas, lapack

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import Drift, Sensor
from tmesh_robots.simulation.flights import Flight
from tmesh_robots.simulation.geometry import relate_poses, turn_about_z

#: A measurement whose innovation is so many σ has half its weight.
_HALF_WEIGHT_SIGMAS = 3.0

#: An update takes so many measurements at once. Larger batches cost more to factorise.
_BATCH = 128

#: The σ of a robot's first position and yaw, and of a landmark that is not surveyed.
_START_METRES, _START_RADIANS, _LANDMARK_METRES = 0.05, 0.02, 1.0

_X, _Y, _Z, _YAW = range(4)


def _no_rows() -> FloatArray:
    return np.zeros((0, 0))


@dataclasses.dataclass(frozen=True)
class Epoch:
    """One step of all robots, and the measurements after it. Landmarks count on from the robots."""

    seconds: float
    moves: FloatArray  #: (robots, 4): the odometry's step in the body's frame
    #: Rows of robot, target and metres.
    ranges: FloatArray = dataclasses.field(default_factory=_no_rows)
    #: Rows of robot, axis, metres and σ, for heights and positions.
    coordinates: FloatArray = dataclasses.field(default_factory=_no_rows)
    #: Rows of robot, target and radians. A level sighting is a bearing and a range.
    bearings: FloatArray = dataclasses.field(default_factory=_no_rows)


class KalmanFilter:
    """Estimates x, y, z and yaw, and each radio's bias and odometry's scale if the noise has them.

    `start` (robots, 4) and `landmarks` (m, 3) are true. `surveyed` landmarks stay fixed, and with
    `flat` so does each z. Unless the filter is `robust`, it believes every measurement.
    """

    def __init__(
        self,
        start: FloatArray,
        sensor: Sensor,
        drift: Drift,
        landmarks: Iterable[FloatArray] = (),
        *,
        surveyed: bool = False,
        flat: bool = False,
        robust: bool = True,
    ) -> None:
        self._sensor, self._drift, self._robots = sensor, drift, len(start)
        self._width = _HALF_WEIGHT_SIGMAS if robust else math.inf
        self._axes = np.array([[1], [1], [not flat], [1]], float)
        poses = np.vstack([start, *(np.append(point, 0) for point in landmarks)]).T
        deviations = np.full(poses.shape, 0.0 if surveyed else _LANDMARK_METRES)
        deviations[:, : len(start)], deviations[_YAW] = _START_METRES, _START_RADIANS
        extras = [sigma for sigma in (sensor.bias_metres / math.sqrt(2), drift.scale) if sigma]
        ones = np.ones((len(extras), poses.shape[1]))
        #: A row for each quantity, so that each is one block of the covariance. The scale is last.
        self._state = np.vstack([poses, 0 * ones])
        self._index = np.arange(self._state.size).reshape(self._state.shape)
        deviations = np.vstack([deviations * self._axes, ones * np.c_[extras]])
        self._covariance = np.diag(deviations.ravel() ** 2)

    def advance(self, epoch: Epoch) -> FloatArray:
        """Predict and correct, and return the robots' poses (robots, 4)."""
        self._predict(epoch.moves.T * self._axes, epoch.seconds)
        for correct, rows in (
            (self._correct_coordinates, epoch.coordinates),
            (self._correct_ranges, epoch.ranges),
            (self._correct_bearings, epoch.bearings),
        ):
            for first in range(0, len(rows), _BATCH):
                columns = rows[first : first + _BATCH].T
                correct(columns[:2].astype(np.int64), columns[2:])
        return self._state[:4, : self._robots].T.copy()

    def _predict(self, moves: FloatArray, seconds: float) -> None:
        robots, drift = slice(self._robots), self._drift
        state, steps = self._state[:, robots], turn_about_z(moves.T, self._state[_YAW, robots]).T
        slopes = []
        if drift.scale:
            slopes = [(axis, -1, steps[axis]) for axis in (_X, _Y, _Z)]
            steps = steps * (1 + state[-1])
        slopes += [(_X, _YAW, -steps[_Y]), (_Y, _YAW, steps[_X])]
        state[:3] += steps
        state[_YAW] += moves[_YAW]

        # The Jacobian is the identity but for a few diagonals, so this takes quadratic time.
        blocks = self._covariance.reshape(2 * self._state.shape)
        for row, column, slope in slopes:
            blocks[row, robots] += slope[:, None, None] * blocks[column, robots]
            blocks[:, :, row, robots] += slope * blocks[:, :, column, robots]
        metres = np.linalg.norm(steps, axis=0)
        slip = drift.metres**2 * metres + drift.idle_metres**2 * seconds
        swerve = math.radians(drift.degrees) ** 2 * (abs(moves[_YAW]) + metres / 10)
        diagonal = self._index[:4, robots]
        self._covariance[diagonal, diagonal] += self._axes * [slip, slip, slip, swerve]

    def _correct_coordinates(self, keys: IntArray, values: FloatArray) -> None:
        (robots, axes), (metres, deviations) = keys, values
        columns = self._index[None, axes, robots]
        self._update(
            metres - self._state[axes, robots], deviations, columns, np.ones(columns.shape)
        )

    def _correct_ranges(self, ends: IntArray, values: FloatArray) -> None:
        rays = self._state[:3, ends[0]] - self._state[:3, ends[1]]
        lengths = np.linalg.norm(rays, axis=0).clip(1e-9)
        columns = [self._index[:3, ends[0]], self._index[:3, ends[1]]]
        slopes, innovations = [rays / lengths, -rays / lengths], values[0] - lengths
        if self._sensor.bias_metres:
            innovations -= self._state[4, ends].sum(axis=0)
            columns.append(self._index[4, ends])
            slopes.append(np.ones(ends.shape))
        deviations = self._sensor.metres + self._sensor.range_share * lengths
        self._update(innovations, deviations, np.vstack(columns), np.vstack(slopes))

    def _correct_bearings(self, ends: IntArray, values: FloatArray) -> None:
        (robots, targets), index, sensor = ends, self._index, self._sensor
        x, y = self._state[:2, targets] - self._state[:2, robots]
        turns = values[0] + self._state[_YAW, robots] - np.arctan2(y, x)
        lengths = np.hypot(x, y).clip(1e-9)
        across = np.array([-y, x]) / lengths**2
        self._update(
            np.angle(np.exp(1j * turns)),
            math.radians(sensor.bearing_degrees) + (sensor.across_metres or 0) / lengths,
            np.vstack([index[:2, targets], index[:2, robots], index[_YAW, robots]]),
            np.vstack([across, -across, -np.ones(len(x))]),
        )

    def _update(
        self, innovations: FloatArray, deviations: FloatArray, columns: IntArray, slopes: FloatArray
    ) -> None:
        """Apply m measurements. `columns` and `slopes` (entries, m) give their sparse Jacobian."""
        entries, count = columns.shape
        layout = slopes.T.ravel(), columns.T.ravel(), entries * np.arange(count + 1)
        jacobian = sparse.csr_array(layout, shape=(count, self._state.size))
        cross = jacobian @ self._covariance
        predicted = jacobian @ cross.T
        variances = predicted.diagonal() + deviations**2
        excess = (innovations**2 / (variances * self._width**2)) ** 3
        np.fill_diagonal(predicted, variances * (1 + excess))
        # The transposes hand C's layout to BLAS without a copy.
        root, _ = lapack.dpotrf(predicted.T, overwrite_a=True)
        gains = blas.dtrsm(1, root, cross.T, side=1, overwrite_b=True)
        self._state += (gains @ blas.dtrsv(root, innovations, trans=1)).reshape(self._state.shape)
        blas.dgemm(-1, gains, gains, 1, self._covariance.T, trans_b=True, overwrite_c=True)


def list_epochs(flight: Flight) -> Iterator[Epoch]:
    """Yield an epoch for each keyframe. As an advantage, true steps fill the odometry's gaps."""
    before = np.maximum(np.arange(len(flight.times)) - 1, 0)
    moves, true = (relate_poses(path[:, before], path) for path in (flight.odometry, flight.truth))
    moves = np.where(np.isnan(moves), true, moves)
    pairs = np.argwhere(np.triu(flight.links))
    ranges = flight.ranges[tuple(pairs.T)]
    coordinates, axes = np.dstack([flight.positions, flight.heights]), np.array([_X, _Y, _Z, _Z])
    deviations = np.array(3 * [flight.sensor.position_metres] + [flight.sensor.height_metres])
    for now, seconds in enumerate(flight.times - flight.times[before]):
        robots, sorts = np.nonzero(np.isfinite(coordinates[:, now]))
        metres = coordinates[robots, now, sorts]
        yield Epoch(
            seconds,
            moves[:, now],
            np.column_stack([pairs, ranges[:, now]])[np.isfinite(ranges[:, now])],
            np.column_stack([robots, axes[sorts], metres, deviations[sorts]]),
        )


def filter_flight(flight: Flight, *, robust: bool = True, blind: bool = False) -> FloatArray:
    """Return the filter's poses (k, n, 4) at all keyframes. If `blind`, it has odometry alone."""
    kalman = KalmanFilter(flight.truth[:, 0], flight.sensor, flight.drift, robust=robust)
    epochs = (Epoch(e.seconds, e.moves) if blind else e for e in list_epochs(flight))
    return np.array([kalman.advance(epoch) for epoch in epochs])
