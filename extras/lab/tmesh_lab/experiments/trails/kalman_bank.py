"""The peer of tracking that does the same job: a bank of 32 EKFs with protection levels."""

import ctypes
import math

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Drift, Sensor
from tmesh.support.errors import NotSupported
from tmesh_lab.experiments.trails.peers import compile_peer
from tmesh_robots.poses.trails.integrity.coverings import cover_robots
from tmesh_robots.simulation.kalman import Epoch

#: The covering designs end at so many liars.
_MAX_PROTECTED = 4

#: The variances of a robot's first pose, as in `KalmanFilter`.
_START = np.diag([0.05, 0.05, 0.05, 0.02]) ** 2

#: The fields of a `Robot` of kalman_bank.c, and its size in vectors.
_ACTIVE, _POSE, _COVARIANCE, _FIELDS = 0, slice(1, 5), slice(5, 21), 24


class KalmanBank:
    """A full `KalmanFilter` and 31 subfilters in kalman_bank.c, from the true poses `start`.

    Each subfilter silences the same robots as the product's. A silent robot follows the active ones
    with a 4×4 covariance, and moves nobody. Raises `ToolError` without a C compiler.
    """

    def __init__(self, start: FloatArray, sensor: Sensor, drift: Drift, faults: int) -> None:
        if sensor.bias_metres or drift.scale:
            raise NotSupported("the bank of EKFs has no states for a bias or a scale")
        library, count = compile_peer("kalman_bank.c"), len(start)
        lanes = ctypes.c_int32.in_dll(library, "lanes_in_vector").value
        #: (32, robots): whether a filter silences a robot. Filter 0 is the full one.
        self.silent = np.pad(cover_robots(count, min(faults, _MAX_PROTECTED)).T, [(1, 0), (0, 0)])
        vectors = len(self.silent) // lanes
        self._robots = robots = _allocate(vectors, count, _FIELDS, lanes)
        robots[:, :, _ACTIVE] = ~self.silent.reshape(vectors, lanes, count).swapaxes(1, 2)
        robots[:, :, _POSE], robots[:, :, _COVARIANCE] = start[..., None], _START.reshape(-1, 1)
        # A row is padded by up to two strips of two vectors.
        capacity = 4 * count * (4 * count + 4 * lanes)
        means, covariances = _allocate(32, count, count), _allocate(32, capacity)
        drifts = np.square([drift.metres, drift.idle_metres, math.radians(drift.degrees)])
        noise = np.array([sensor.metres, sensor.range_share, *drifts], np.float32)
        self._advance = library.advance_bank
        self._state = count, robots.ctypes, means.ctypes, capacity, covariances.ctypes, noise.ctypes
        #: (robots, 3): the horizontal, vertical and heading levels. NaN if no subfilter counts.
        self.levels = np.full((count, 3), np.nan)

    @property
    def poses(self) -> FloatArray:
        """(32, robots, 4): the poses in each filter."""
        return np.concatenate(np.moveaxis(self._robots[:, :, _POSE], -1, 1), dtype=np.float64)

    def advance(self, epoch: Epoch) -> FloatArray:
        """Predict and correct all filters, set `levels`, and return the full filter's poses."""
        results = np.empty((len(self.levels), 7))
        if len(epoch.bearings) or not self._advance(
            *(*self._state, ctypes.c_float(epoch.seconds), epoch.moves.tobytes()),
            *(len(epoch.coordinates), epoch.coordinates.tobytes()),
            *(len(epoch.ranges), epoch.ranges.tobytes(), results.ctypes),
        ):
            raise NotSupported("the bank of EKFs takes no bearings or landmarks")
        self.levels = results[:, 4:]
        return results[:, :4]


def _allocate(*shape: int) -> npt.NDArray[np.float32]:
    """Return zeros that begin at a line of the cache."""
    size = math.prod(shape)
    zeros = np.zeros(size + 16, np.float32)
    return zeros[-zeros.ctypes.data % 64 // 4 :][:size].reshape(shape)
