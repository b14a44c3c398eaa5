"""GTSAM's fixed-lag smoother, as a peer of tracking for speed."""

import math
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Drift, Sensor
from tmesh_lab.experiments.solvers import import_gtsam
from tmesh_lab.experiments.trails.peers import HUBER_WIDTH, TILT_RADIANS
from tmesh_robots.simulation.kalman import Epoch

#: The lag in keyframes. A longer one is slower, and so is the batch smoother.
LAG = 1

#: The σ of a coordinate that a factor should not constrain, in metres.
_FREE_METRES = 1e3


class FixedLagSmoother:
    """Smooths odometry, ranges and heights, from the true poses `start`.

    `prepare` builds an epoch's factors in Python, so only `solve` should be timed.
    """

    def __init__(self, start: FloatArray, sensor: Sensor, drift: Drift) -> None:
        self._gtsam = gtsam = import_gtsam()
        noise, self._drift, self._keyframe = gtsam.noiseModel, drift, 0
        self._radio = noise.Robust.Create(
            noise.mEstimator.Huber.Create(HUBER_WIDTH), noise.Isotropic.Sigma(1, sensor.metres)
        )
        self._altimeter = noise.Diagonal.Sigmas([_FREE_METRES] * 2 + [sensor.height_metres])
        self._smoother = gtsam.IncrementalFixedLagSmoother(LAG)
        self._poses, factors = [*map(self._to_pose, start)], gtsam.NonlinearFactorGraph()
        for key, pose in enumerate(self._poses):
            factors.add(gtsam.PriorFactorPose3(key, pose, self._to_noise(0.05, 0.02)))
        self.solve(self._pack(factors))

    def prepare(self, epoch: Epoch) -> tuple[Any, ...]:
        """Predict the poses of the next keyframe, and return the argument of `solve`."""
        gtsam, drift, robots = self._gtsam, self._drift, len(self._poses)
        self._keyframe += 1
        factors, first = gtsam.NonlinearFactorGraph(), self._keyframe * robots
        for robot, move in enumerate(epoch.moves):
            key, step, metres = first + robot, self._to_pose(move), math.hypot(*move[:3])
            noise = self._to_noise(
                math.sqrt(drift.metres**2 * metres + drift.idle_metres**2 * epoch.seconds),
                math.radians(drift.degrees) * math.sqrt(abs(move[3]) + metres / 10),
            )
            factors.add(gtsam.BetweenFactorPose3(key - robots, key, step, noise))
            self._poses[robot] = self._poses[robot].compose(step)
        for robot, target, metres in epoch.ranges:
            keys = first + int(robot), first + int(target)
            factors.add(gtsam.RangeFactorPose3(*keys, metres, self._radio))
        for robot, _, metres, _ in epoch.coordinates:
            point = np.append(self._poses[int(robot)].translation()[:2], metres)
            factors.add(gtsam.GPSFactor(first + int(robot), point, self._altimeter))
        return self._pack(factors)

    def solve(self, update: tuple[Any, ...]) -> FloatArray:
        """Update the smoother, and return the newest positions (robots, 3), without covariances."""
        self._smoother.update(*update)
        self._poses = [*map(self._smoother.calculateEstimate().atPose3, update[-1])]
        return np.array([pose.translation() for pose in self._poses])

    def _pack(self, factors: Any) -> tuple[Any, ...]:
        values = self._gtsam.Values()
        for key, pose in enumerate(self._poses, self._keyframe * len(self._poses)):
            values.insert(key, pose)
        return factors, values, dict.fromkeys(values.keys(), self._keyframe)

    def _to_pose(self, pose: FloatArray) -> Any:
        return self._gtsam.Pose3(self._gtsam.Rot3.Yaw(pose[3]), pose[:3])

    def _to_noise(self, metres: float, radians: float) -> Any:
        return self._gtsam.noiseModel.Diagonal.Sigmas([TILT_RADIANS] * 2 + [radians] + [metres] * 3)
