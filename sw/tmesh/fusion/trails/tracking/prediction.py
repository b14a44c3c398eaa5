"""Predict: moves each hypothesis by the odometry since the checkpoint, and adds random drift."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.trails.graph.poses import FULL_TURN, RADIAN, round_angles, turn_points
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.ensemble import DRIFT_AFTER, DRIFT_BEFORE, Ensemble


@dataclasses.dataclass(frozen=True)
class Motion:
    """Each robot's odometry from the checkpoint to its newest pose."""

    chords: FloatArray  #: (robots, 3), in metres, with the axes of the odometry
    seconds: FloatArray
    slip: FloatArray  #: the variance of the drift along an axis
    swerve: FloatArray  #: that of the heading


def predict_poses(ensemble: Ensemble) -> Motion:
    """Move the hypotheses to the newest odometry. A robot whose odometry restarted is lost."""
    paths = ensemble.paths
    before, states = ensemble.nodes[: paths.robots], ensemble.states[: paths.robots]
    started, resumed = np.array([(own.started, own.resumed) for own in paths.reports]).T
    restarted = np.zeros(paths.nodes, np.bool_)
    restarted[: paths.robots] = (started > before["time"]) | (paths.newest_times < before["time"])
    if restarted.any():
        ensemble.drop_tracks(restarted)
    has_gap = (resumed > before["time"]) | restarted[: paths.robots]
    before["since"][has_gap] = resumed[has_gap]
    before["status"][has_gap & (before["status"] == Track.POSE)] = Track.UNCONFIRMED

    tracked = (before["status"] > Track.LOST) / MILLI
    chords = (paths.newest_points - before["point"]) * tracked[:, None]
    seconds = (paths.newest_times - before["time"]) * tracked
    ways, turns = np.abs(paths.odometers - before["odometer"]).T * tracked
    # Without a heading, a robot may have moved in any direction.
    is_unoriented = before["status"] == Track.POSITION
    states[is_unoriented, HEADING] = np.arange(0, FULL_TURN, FULL_TURN // HYPOTHESES)
    moves = turn_points(chords[..., None], round_angles(states))
    states[:, :HEADING] += moves * (1 + states[:, None, SCALE])
    return Motion(chords, seconds, *paths.noise.compute_drift(ways, turns, seconds))


def add_drift_before(ensemble: Ensemble, motion: Motion, middles: IntArray) -> None:
    """Add the drift until each robot's keyframe in `middles`, which measurements can correct."""
    paths, signs = ensemble.paths, ensemble.draw_signs(DRIFT_BEFORE)[: ensemble.paths.robots]
    points, slip, swerve = _measure_rest(ensemble, motion, middles)
    _add_drift(ensemble, -motion.chords, points, motion.slip - slip, motion.swerve - swerve, signs)
    creep = ensemble.recipe.creep * np.sqrt(motion.seconds)
    for coordinate, deviations in (BIAS, paths.noise.bias), (SCALE, paths.noise.scale):
        ensemble.states[: paths.robots, coordinate] += (
            signs[:, coordinate] * (creep * deviations)[:, None]
        )


def add_drift_after(ensemble: Ensemble, motion: Motion, middles: IntArray) -> None:
    """Add the rest of the drift, which only later measurements can correct."""
    signs = ensemble.draw_signs(DRIFT_AFTER)[: ensemble.paths.robots]
    points, slip, swerve = _measure_rest(ensemble, motion, middles)
    _add_drift(ensemble, points, 0 * points, slip, swerve, signs)


def _measure_rest(
    ensemble: Ensemble, motion: Motion, middles: IntArray
) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return the points (robots, 3) of the keyframes `middles`, and both variances since then."""
    paths, robots = ensemble.paths, np.arange(ensemble.paths.robots)
    slip, swerve = (sums[robots, -1] - sums[robots, middles] for sums in (paths.slip, paths.swerve))
    points = paths.points[:, robots, middles].T
    # The end of a random walk differs from its mean by a third of its variance, not by half.
    return points, np.minimum(2 / 3 * slip, motion.slip), np.minimum(swerve, motion.swerve)


def _add_drift(
    ensemble: Ensemble,
    start: FloatArray,
    end: FloatArray,
    slip: FloatArray,
    swerve: FloatArray,
    signs: FloatArray,
) -> None:
    """Add the drift between two points of each trail, which count from its newest one.

    A heading that drifts evenly turns the trail about the middle of the chord. The remaining error
    lies across the chord, and has a twelfth of its squared length as a lever.
    """
    states, pivots = ensemble.states[: len(slip)], (start + end)[..., None] / 2
    x, y, _ = (end - start).T
    level = slip + swerve * (x * x + y * y) / 24
    deviations = np.sqrt([level, level, slip, swerve * (RADIAN * RADIAN)]).T
    states[:, :HEADING] += turn_points(pivots, round_angles(states))
    states[:, :BIAS] += signs[:, :BIAS] * deviations[..., None]
    states[:, :HEADING] -= turn_points(pivots, round_angles(states))
