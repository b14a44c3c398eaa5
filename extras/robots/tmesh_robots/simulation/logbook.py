"""The certified ticks of a simulated stream of trails, beside the truth and baselines."""

import functools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import Value
from tmesh_robots.poses.trails.messages.encoded_map import Chart
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.simulation.flights import Flight
from tmesh_robots.simulation.kalman import filter_flight
from tmesh_robots.simulation.levels import LevelScore, compare_levels, score_levels
from tmesh_robots.simulation.missions import FIRST_KEYFRAME
from tmesh_robots.simulation.tracks import align_poses, compute_rms, read_poses


class Logbook:
    """Keeps the honest drones' errors in the last certified tick of each keyframe.

    Arrays have a row for each keyframe of `flight`, and a column for each drone. NaN stands for no
    pose. Errors are vectors in metres, after the best rotation about z and shift onto the truth.
    """

    def __init__(self, flight: Flight, honest: Sequence[int]) -> None:
        self.flight, self.truth = flight, flight.truth.swapaxes(0, 1)
        self.honest = np.isin(range(len(flight.truth)), honest)
        self.times = flight.times - FIRST_KEYFRAME  #: in simulated seconds
        self.errors = np.full_like(self.truth[..., :3], np.nan)
        #: The stated σ of each position: the root of its three variances' sum.
        self.deviations = np.full(self.truth.shape[:2], np.nan)
        #: The horizontal, vertical and heading protection levels.
        self.levels = np.full_like(self.errors, np.nan)
        #: The three errors that `levels` should bound. Those of an anchored map are not aligned.
        self.level_errors = np.full_like(self.errors, np.nan)
        #: The suspects at each keyframe that has a certified tick.
        self.suspects: dict[int, tuple[int, ...]] = {}
        self.digests: list[bytes] = []  #: of the values of all certified ticks

    def add(self, verdict: Value, time: float) -> None:
        """Note the value of a certified tick, whose evidence is from the simulated `time`."""
        self.digests.append(verdict.digest)
        chart, drones = verdict.answer or Chart(), len(self.honest)
        row = FIRST_KEYFRAME + int(time)
        poses, deviations = read_poses(chart, drones)
        truth = self.truth[row].copy()
        for drone in filter(self.honest.item, chart.fixes):
            truth[drone] = self.truth[chart.fixes[drone].time // MILLI, drone]
        self.errors[row] = self._compare(poses[None], truth[None])[0]
        stated = np.linalg.norm(deviations[:, :3], axis=1)
        self.deviations[row] = np.where(np.isnan(self.errors[row, :, 0]), np.nan, stated)
        self.levels[row], self.level_errors[row] = compare_levels(chart, truth, self.honest)
        self.suspects[row] = chart.suspects

    @functools.cached_property
    def ekf_errors(self) -> FloatArray:
        """The errors of a central EKF that starts at the truth, and believes every range."""
        return self._compare(filter_flight(self.flight, robust=False), self.truth)

    @functools.cached_property
    def robust_ekf_errors(self) -> FloatArray:
        """The errors of the same EKF, if it gives outliers less weight."""
        return self._compare(filter_flight(self.flight), self.truth)

    @functools.cached_property
    def odometry_errors(self) -> FloatArray:
        """The errors of odometry alone, from the true poses at the start of the flight."""
        return self._compare(filter_flight(self.flight, blind=True), self.truth)

    @property
    def published(self) -> BoolArray:
        """Whether an honest drone has a certified pose."""
        return np.isfinite(self.deviations)

    @property
    def share(self) -> float:
        """The share of the running honest drones that have a pose in a certified tick, or NaN."""
        rows = list(self.suspects)
        wanted = self.honest & np.isfinite(self.flight.odometry[:, rows, 0]).T
        return float(self.published[rows][wanted].mean()) if wanted.any() else math.nan

    @property
    def protection(self) -> LevelScore:
        """The score of the honest drones' protection levels."""
        return score_levels(self.levels, self.level_errors)

    def measure_misses(self, errors: FloatArray) -> FloatArray:
        """Return the lengths of those `errors` for which the swarm has published a pose."""
        return np.asarray(np.linalg.norm(errors[self.published], axis=1))

    def to_dict(self) -> dict[str, Any]:
        """Return the figures and the digests as JSON values."""
        figures = {
            "published": self.share,
            "rmse": compute_rms(self.measure_misses(self.errors)),
            "ekf_rmse": compute_rms(self.measure_misses(self.ekf_errors)),
            "robust_ekf_rmse": compute_rms(self.measure_misses(self.robust_ekf_errors)),
            "odometry_rmse": compute_rms(self.measure_misses(self.odometry_errors)),
        }
        known = {name: None if math.isnan(figure) else figure for name, figure in figures.items()}
        digests = [digest.hex() for digest in self.digests]
        return known | {"protection": self.protection.to_dict(), "digests": digests}

    def _compare(self, poses: FloatArray, truth: FloatArray) -> FloatArray:
        return (align_poses(np.where(self.honest[:, None], poses, np.nan), truth) - truth)[..., :3]
