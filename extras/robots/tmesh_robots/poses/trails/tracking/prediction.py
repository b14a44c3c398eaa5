"""Predict: moves each hypothesis by the odometry since the checkpoint, and adds random drift."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, RADIAN, XYZ, rotate_by
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.tables import define_record
from tmesh_robots.poses.trails.graph.window import Trails, compute_drift
from tmesh_robots.poses.trails.integrity.gps_errors import displace_points
from tmesh_robots.poses.trails.messages.checkpoint import (
    FULL_POSE,
    LOST,
    POSITION_ONLY,
    SCALE,
    UNCONFIRMED,
)
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.ensemble import DRIFT_BEFORE, Ensemble
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE, TWINS
from tmesh_robots.poses.trails.tracking.silence import renew_covering, silence_anchors
from tmesh_robots.relax.commands import BIAS, HEADING, HYPOTHESES, Table, X, Y, Z

#: A robot's odometry from the checkpoint to its newest pose.
MOTION = define_record(
    chord=(float, 3),  # in metres, with the axes of the odometry
    seconds=float,
    drift=float,  # the variance of the drift along an axis
    yaw_drift=float,  # that of the heading
)


class _Draw(NamedTuple):
    """The random drift of a part of a tick."""

    signs: FloatArray
    grounded: BoolArray  #: the robots whose z does not drift
    is_before: bool  #: whether the part ends at the middle keyframes
    creep: float


def predict(state: Ensemble) -> tuple[Ensemble, Table]:
    """Move the hypotheses by each robot's `MOTION`. The drift follows during the update."""
    prior, window, motion = state.copy(), state.window, np.zeros(state.window.robots, MOTION)
    prior.drop_tracks(_note_gaps(prior.present, window.trails, window.latest))
    renew_covering(prior)
    _move_robots(prior.nodes, window.latest, window.noise, prior.states, motion)
    prior.window = window.apply_scales(prior.states[ENSEMBLE, : window.robots, SCALE, :1])
    _move_origin(prior)
    if prior.anchored:
        prior.place_anchors()
        silence_anchors(prior)
    return prior, motion


def add_drift(ensemble: Ensemble, motion: Table, middles: IntArray, purpose: int) -> None:
    """Add in place the drift before each robot's keyframe in `middles`, or the drift after it.

    The tick's measurements can correct only the first part. Biases and scales creep with it.
    """
    window, is_before = ensemble.window, purpose == DRIFT_BEFORE
    signs, creep = ensemble.draw_signs(purpose), float(ensemble.params.creep * is_before)
    draw = _Draw(signs, window.grounded, is_before, creep)
    _add_drift(ensemble.states, motion, middles, window.tables, draw)


def _move_origin(ensemble: Ensemble) -> None:
    """Count positions and heights from the robots' median, so that they fit the core's bits."""
    robots = ensemble.states[ENSEMBLE, :, XYZ, 0][ensemble.nodes["status"] >= UNCONFIRMED]
    shift = np.rint(find_median(robots) * MILLI) if len(robots) else np.zeros(3)
    _shift_states(ensemble.states, ensemble.nodes, shift, ensemble.window.floor)
    if ensemble.anchored:
        [ensemble.displacement] = displace_points(ensemble.displacement, shift[None] / MILLI)


@compiled
def _note_gaps(nodes: Any, trails: Any, latest: Any) -> BoolArray:
    """Leave each robot unconfirmed whose odometry had a gap, and mark those that have restarted."""
    restarted = np.zeros(len(nodes), np.bool_)
    for robot in range(len(latest)):
        node, trail = nodes[robot], trails[robot]
        restarted[robot] = trail.started > node.time or latest[robot].time < node.time
        if restarted[robot] or trail.resumed > node.time:
            node.since = trail.resumed
            node.status = UNCONFIRMED if node.status == FULL_POSE else node.status
    return restarted


@compiled
def _move_robots(nodes: Any, latest: Any, noise: Any, states: FloatArray, motion: Any) -> None:
    for robot in range(len(latest)):
        node, key, own = nodes[robot], latest[robot], motion[robot]
        if node.status == LOST:
            continue
        for axis in range(3):
            own.chord[axis] = (key.odometry[axis] - node.point[axis]) / MILLI
        own.seconds = (key.time - node.time) / MILLI
        metres = abs(float(key.odometer[0] - node.odometer[0]))
        radians = abs(float(key.odometer[1] - node.odometer[1]))
        own.drift, own.yaw_drift = compute_drift(
            noise[robot], metres / MILLI, radians / MILLI, own.seconds
        )
        for layer in range(3):
            state = states[layer, robot]
            for h in range(HYPOTHESES):
                if node.status == POSITION_ONLY:  # it may have moved in any direction
                    state[HEADING, h] = 0 if layer == BANK else h * (FULL_TURN // HYPOTHESES)
                x, y = rotate_by(state[HEADING, h], own.chord[X], own.chord[Y])
                _shift_state(state, h, x, y, own.chord[Z], 1 + state[SCALE, h])


@compiled
def _shift_states(states: FloatArray, nodes: Any, millimetres: FloatArray, floor: int) -> None:
    """Count all positions from the point `millimetres`, and heights from the estimate's floor."""
    x, y, z = millimetres[X] / MILLI, millimetres[Y] / MILLI, millimetres[Z] / MILLI
    rise = np.rint((states[ENSEMBLE, floor, Z, 0] - z) * MILLI)
    for axis in range(3):
        nodes[floor + 1].point[axis] += int(millimetres[axis])
    nodes[floor].point[Z] -= int(rise)
    for layer in range(3):
        level, frame = states[layer, floor], states[layer, floor + 1]
        for h in range(HYPOTHESES):
            u, v = rotate_by(frame[HEADING, h], x, y)
            _shift_state(frame, h, u, v, z, 1.0)
        for n in range(len(nodes)):
            for h in range(HYPOTHESES):
                _shift_state(states[layer, n], h, x, y, z, -1.0)
        for h in range(HYPOTHESES):
            level[X, h] = level[Y, h] = level[HEADING, h] = 0
            level[Z, h] -= rise / MILLI


@compiled
def _add_drift(
    states: FloatArray, motion: Any, middles: IntArray, trails: Trails, draw: _Draw
) -> None:
    """Add the drift along one chord of each trail, whose points count from its newest one.

    A heading that drifts evenly rotates the trail about the chord's middle. The remaining error
    lies across the chord, and has a twelfth of its squared length as a lever.
    """
    (_, keyframes, noise, newest, _), (signs, grounded, is_before, creep) = trails, draw
    for robot in range(len(motion)):
        own, sign = motion[robot], signs[robot]
        middle, latest = keyframes[robot, middles[robot]], keyframes[robot, newest[robot]]
        # The end of a random walk differs from its mean by a third of its variance, not by half.
        drift = min(2 / 3 * (latest.drift - middle.drift), own.drift)
        yaw, x, y = min(latest.yaw_drift - middle.yaw_drift, own.yaw_drift), 0.0, 0.0
        if is_before:
            drift, yaw, x, y = own.drift - drift, own.yaw_drift - yaw, -own.chord[X], -own.chord[Y]
        dx, dy = middle.point[X] - x, middle.point[Y] - y
        x, y = (middle.point[X] + x) / 2, (middle.point[Y] + y) / 2
        level = np.sqrt(drift + yaw * (dx * dx + dy * dy) / 24)
        vertical = np.sqrt(drift) * (not grounded[robot])
        angle, share = np.sqrt(yaw * (RADIAN * RADIAN)), creep * np.sqrt(own.seconds)
        for layer in ENSEMBLE, TWINS:
            state = states[layer, robot]
            for h in range(1, HYPOTHESES):
                old_x, old_y = rotate_by(state[HEADING, h], x, y)
                state[HEADING, h] += sign[HEADING, h] * angle
                new_x, new_y = rotate_by(state[HEADING, h], x, y)
                state[X, h] += old_x - new_x + sign[X, h] * level
                state[Y, h] += old_y - new_y + sign[Y, h] * level
                state[Z, h] += sign[Z, h] * vertical
                state[BIAS, h] += sign[BIAS, h] * (share * noise[robot].bias)
                state[SCALE, h] += sign[SCALE, h] * (share * noise[robot].scale)


@inlined
def _shift_state(state: FloatArray, h: int, x: float, y: float, z: float, factor: float) -> None:
    state[X, h] += x * factor
    state[Y, h] += y * factor
    state[Z, h] += z * factor
