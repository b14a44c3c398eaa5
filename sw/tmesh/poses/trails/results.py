"""Rounds an estimate to the encoded map on which agents vote, and lists its diagnostics."""

import bisect
from collections.abc import Iterable
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.relax.commands import HEADING
from tmesh.fusion.kind import Diagnostics
from tmesh.poses.maps.atlas import MAX_LANDMARKS
from tmesh.poses.maps.sightings import Key
from tmesh.poses.trails.graph.poses import FULL_TURN, round_angle
from tmesh.poses.trails.graph.ranks import find_median
from tmesh.poses.trails.integrity.anchoring import list_spoofed
from tmesh.poses.trails.integrity.checks import name_reasons
from tmesh.poses.trails.integrity.estimate import SwarmEstimate
from tmesh.poses.trails.messages.encoded_map import (
    MAX_COORDINATE,
    SAMPLE_STEPS,
    TRIANGLE,
    TURN,
    Chart,
    Fix,
    ProtectionLevel,
    Reason,
)
from tmesh.poses.trails.messages.report import MILLI
from tmesh.support.compiled import compiled

#: No checkpoint holds a subfilter nearly as many metres away, and a heading errs by a half turn.
_MAX_LEVELS = 4e6, 4e6, np.pi


def round_estimate(
    estimate: SwarmEstimate, agents: Iterable[int], track: str | None, parent: str | None
) -> Chart:
    """Return the granted part of hypothesis 0, and a reason for each other one of `agents`."""
    fit, grants, window = estimate.fit, estimate.grants, estimate.graph.window
    is_conclusive = bool(np.count_nonzero(grants.has_position[: window.robots]))
    suspects = tuple(window.name_robots(fit.suspects))
    return Chart(
        places=_round_positions(estimate) if is_conclusive else {},
        fixes=_round_fixes(estimate),
        reasons=name_reasons(estimate, agents),
        suspects=suspects,
        anchored=estimate.anchored and is_conclusive,
        contested=bool(suspects or np.count_nonzero(fit.outliers | fit.blocked)),
        ambiguous=Reason.TWO_PLACES_FIT in grants.reasons.values(),
        backed=estimate.backed,
        tracked=estimate.tracked,
        protected=window.protected,
        track=track,
        parent=parent,
    )


def list_diagnostics(estimate: SwarmEstimate, checkpoint: bytes) -> Diagnostics:
    """Return the details that agents do not vote on, with the new `checkpoint`."""
    graph, window, fit = estimate.graph, estimate.graph.window, estimate.fit
    is_anchored = estimate.anchored and estimate.grants.has_position[: window.robots].any()
    keys, others = np.array(window.keys, object), graph.ends[:, 1]

    def name_edges(chosen: BoolArray) -> tuple[Any, ...]:
        return tuple(zip(*keys.take(graph.ends.compress(chosen, axis=0).T).tolist(), strict=True))

    return Diagnostics(
        pruned=name_edges((fit.outliers | fit.blocked) & (others < window.floor)),
        links=name_edges(fit.kept & (others < window.robots)),
        entropy=estimate.entropy,
        spoofed=list_spoofed(estimate) if is_anchored else (),
        hypotheses=estimate.stages,
        checkpoint=checkpoint,
        misfit=float(find_median(fit.losses)),
        rivals=estimate.rivals,
    )


def _round_positions(estimate: SwarmEstimate) -> dict[Key, tuple[tuple[int, ...], int]]:
    """Return the millimetres and the support of the robots, and of the best supported landmarks."""
    graph, window, granted = estimate.graph, estimate.graph.window, estimate.grants.has_position
    origin, kept = graph.origin * (estimate.anchored or estimate.tracked), estimate.fit.kept
    x, y, z, support = _round_places(
        estimate.poses, origin, graph.ends, kept, window.robots
    ).tolist()
    nodes = granted.nonzero()[0].tolist()
    if len(landmarks := nodes[bisect.bisect_left(nodes, window.robots) :]) > MAX_LANDMARKS:
        best = sorted(landmarks, key=lambda node: -support[node])[:MAX_LANDMARKS]
        nodes[-len(landmarks) :] = sorted(best)
    return {window.keys[node]: ((x[node], y[node], z[node]), support[node]) for node in nodes}


def _round_fixes(estimate: SwarmEstimate) -> dict[int, Fix]:
    window, robots, fixes = estimate.graph.window, estimate.grants.has_pose.nonzero()[0], {}
    levels = np.zeros((window.nodes, 3)) if estimate.levels is None else estimate.levels
    triangles, samples = _round_errors(robots, estimate.covariances, estimate.samples)
    odometry, levels = _round_bounds(robots, estimate.poses, window.latest, levels)
    rows = zip(
        robots.tolist(),
        odometry.tolist(),
        triangles.tolist(),
        samples,
        levels.tolist(),
        strict=True,
    )
    for robot, (heading, x, y, z, time), triangle, steps, own in rows:
        report = window.reports[robot]
        (dx, dy, dz, turn), protection = report.jump, ProtectionLevel._make(own) if own[0] else None
        pose = (heading + turn) % TURN, (x + dx, y + dy, z + dz), report.orientation
        fixes[window.agents[robot]] = Fix(*pose, tuple(triangle), time, steps.tobytes(), protection)
    return fixes


@compiled
def _round_places(
    poses: FloatArray, origin: IntArray, ends: IntArray, kept: BoolArray, robots: int
) -> IntArray:
    """Return (4, nodes): x, y and z in millimetres, and the `kept` edges to robots."""
    places = np.zeros((4, len(poses)), np.int64)
    for node in range(len(poses)):
        for axis in range(3):
            millimetres = np.rint(poses[node, axis, 0] * MILLI) + origin[axis]
            places[axis, node] = min(max(millimetres, -MAX_COORDINATE), MAX_COORDINATE)
    for edge in range(len(ends)):
        places[3, ends[edge, 0]] += kept[edge] and ends[edge, 1] < robots
        places[3, ends[edge, 1]] += kept[edge]
    return places


@compiled
def _round_errors(
    robots: IntArray, covariances: FloatArray, samples: FloatArray
) -> tuple[Any, Any]:
    """Return each robot's upper triangle as float32, and its samples in steps of its σ."""
    triangles = np.empty((len(robots), 10), np.float32)
    steps = np.empty((len(robots), 4, samples.shape[2]), np.int8)
    for n in range(len(robots)):
        own = covariances[robots[n]]
        for i in range(4):
            for j in range(i, 4):  # adding zero removes the sign of a zero
                triangles[n, TRIANGLE[i][j]] = np.float32(own[i, j]) + np.float32(0)
            scale = SAMPLE_STEPS / max(np.sqrt(own[i, i]), 1e-30)
            for h in range(samples.shape[2]):
                steps[n, i, h] = np.rint(samples[robots[n], i, h] * scale)
    return triangles, steps


@compiled
def _round_bounds(
    robots: IntArray, poses: FloatArray, latest: Any, levels: FloatArray
) -> tuple[IntArray, FloatArray]:
    """Return each robot's heading, odometry and time, and its levels rounded up, or zeros."""
    odometry, rounded = np.empty((len(robots), 5), np.int64), np.zeros((len(robots), 3))
    for n in range(len(robots)):
        robot, heading = robots[n], round_angle(poses[robots[n], HEADING, 0])
        odometry[n, 0], odometry[n, 4] = heading * (TURN // FULL_TURN), latest[robot].time
        for k in range(3):
            odometry[n, 1 + k] = latest[robot].odometry[k]
            if levels[robot, 0] > 0:
                rounded[n, k] = min(np.ceil(levels[robot, k] * MILLI) / MILLI, _MAX_LEVELS[k])
    return odometry, rounded
