"""Predict: moves each hypothesis by the odometry since the checkpoint, and adds random drift."""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.trails.graph.poses import FULL_TURN, RADIAN, XYZ, rotate_points, round_angles
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.ensemble import DRIFT_AFTER, DRIFT_BEFORE, Ensemble
from tmesh.fusion.trails.tracking.silence import (
    renew_covering,
    silence_anchors,
)


class Motion(NamedTuple):
    """Each robot's odometry from the checkpoint to its newest pose."""

    chords: FloatArray  #: (robots, 3), in metres, with the axes of the odometry
    seconds: FloatArray
    drift: FloatArray  #: the variance of the drift along an axis
    yaw_drift: FloatArray  #: that of the heading


def predict(state: Ensemble) -> tuple[Ensemble, Motion]:
    """Move the hypotheses to the newest odometry. The drift follows during the update."""
    prior, window = _break_tracks(state), state.window
    renew_covering(prior)
    before, states = prior.nodes[: window.robots], prior.states[: window.robots]
    tracked = (before["status"] > Track.LOST) / MILLI
    chords = (window.newest_points - before["point"]) * tracked[:, None]
    seconds = (window.newest_times - before["time"]) * tracked
    metres, radians = np.abs(window.odometers - before["odometer"]).T * tracked
    # Without a heading, a robot may have moved in any direction.
    is_unoriented = before["status"] == Track.POSITION
    circle = np.arange(0, FULL_TURN, FULL_TURN // HYPOTHESES)
    states[is_unoriented, HEADING] = np.concatenate([circle, 0 * circle, circle])
    moves = rotate_points(chords[..., None], round_angles(states))
    states[:, XYZ] += moves * (1 + states[:, None, SCALE])

    prior.window = window.apply_scales(states[:, SCALE, 0])
    prior.move_origin()
    if prior.anchored:
        prior.place_anchors()
        silence_anchors(prior)
    return prior, Motion(chords, seconds, *window.noise.compute_drift(metres, radians, seconds))


def add_drift_before(ensemble: Ensemble, motion: Motion, middles: IntArray) -> Ensemble:
    """Add the drift until each robot's keyframe in `middles`, which measurements can correct."""
    window, signs = ensemble.window, ensemble.draw_signs(DRIFT_BEFORE)[: ensemble.window.robots]
    points, drift, yaw_drift = _measure_rest(window, motion, middles)
    variances = motion.drift - drift, motion.yaw_drift - yaw_drift
    drifted = _add_drift(ensemble, -motion.chords, points, *variances, signs)
    states, creep = drifted.states[: window.robots], ensemble.params.creep * np.sqrt(motion.seconds)
    for coordinate, sigmas in (BIAS, window.noise.bias), (SCALE, window.noise.scale):
        states[:, coordinate] += signs[:, coordinate] * (creep * sigmas)[:, None]
    return drifted


def add_drift_after(ensemble: Ensemble, motion: Motion, middles: IntArray) -> Ensemble:
    """Add the rest of the drift, which only later measurements can correct."""
    signs = ensemble.draw_signs(DRIFT_AFTER)[: ensemble.window.robots]
    points, drift, yaw_drift = _measure_rest(ensemble.window, motion, middles)
    return _add_drift(ensemble, points, 0 * points, drift, yaw_drift, signs)


def _break_tracks(state: Ensemble) -> Ensemble:
    """Return a copy in which a restarted odometry is lost, and one with a gap is unconfirmed."""
    broken, window = state.copy(), state.window
    before, restarted = broken.nodes[: window.robots], np.zeros(window.nodes, np.bool_)
    started, resumed = np.array([(own.started, own.resumed) for own in window.reports]).T
    restarted[: window.robots] = (started > before["time"]) | (window.newest_times < before["time"])
    broken.drop_tracks(restarted)
    has_gap = (resumed > before["time"]) | restarted[: window.robots]
    before["since"][has_gap] = resumed[has_gap]
    before["status"][has_gap & (before["status"] == Track.POSE)] = Track.UNCONFIRMED
    return broken


def _measure_rest(
    window: Window, motion: Motion, middles: IntArray
) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return the points (robots, 3) of the keyframes `middles`, and both variances since then."""
    robots, points = np.arange(window.robots), window.points.transpose(1, 2, 0)
    drift, yaw = (x[robots, -1] - x[robots, middles] for x in (window.drift, window.yaw_drift))
    # The end of a random walk differs from its mean by a third of its variance, not by half.
    drift, yaw = np.minimum(2 / 3 * drift, motion.drift), np.minimum(yaw, motion.yaw_drift)
    return points[robots, middles], drift, yaw


def _add_drift(
    ensemble: Ensemble,
    start: FloatArray,
    end: FloatArray,
    drift: FloatArray,
    yaw_drift: FloatArray,
    signs: FloatArray,
) -> Ensemble:
    """Add the drift between two points of each trail, which count from its newest one.

    A heading that drifts evenly rotates the trail about the chord's middle. The remaining error
    lies across the chord, and has a twelfth of its squared length as a lever.
    """
    drifted = ensemble.copy()
    states, pivots = drifted.states[: len(drift)], (start + end)[..., None] / 2
    x, y, _ = (end - start).T
    level = drift + yaw_drift * (x * x + y * y) / 24
    sigmas = np.sqrt([level, level, drift, yaw_drift * (RADIAN * RADIAN)]).T
    states[:, XYZ] += rotate_points(pivots, round_angles(states))
    states[:, :BIAS] += signs[:, :BIAS] * sigmas[..., None]
    states[:, XYZ] -= rotate_points(pivots, round_angles(states))
    return drifted
