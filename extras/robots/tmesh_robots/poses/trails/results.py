"""Rounds an estimate to the encoded map on which agents vote, and lists its diagnostics."""

import bisect
from collections.abc import Iterable
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.kind import Diagnostics
from tmesh_robots.poses.maps.atlas import MAX_LANDMARKS
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, XYZ, round_angles
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.integrity.anchoring import list_spoofed
from tmesh_robots.poses.trails.integrity.checks import name_reasons
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.messages.encoded_map import (
    MAX_COORDINATE,
    SAMPLE_STEPS,
    TURN,
    Chart,
    Fix,
    ProtectionLevel,
    Reason,
)
from tmesh_robots.poses.trails.messages.report import MILLI

#: No checkpoint holds a subfilter nearly as many metres away, and a heading errs by a half turn.
_MAX_LEVELS = 4e6, 4e6, np.pi
_UPPER = np.triu_indices(4)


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
    millimetres = np.rint(estimate.poses[:, XYZ, 0] * MILLI) + origin
    x, y, z = millimetres.clip(-MAX_COORDINATE, MAX_COORDINATE).astype(np.int64).T.tolist()
    among_robots = graph.count_edges(kept & (graph.ends[:, 1] < window.robots))
    support = np.where(window.is_robot, among_robots, graph.count_edges(kept)).tolist()
    nodes = granted.nonzero()[0].tolist()
    if len(landmarks := nodes[bisect.bisect_left(nodes, window.robots) :]) > MAX_LANDMARKS:
        best = sorted(landmarks, key=lambda node: -support[node])[:MAX_LANDMARKS]
        nodes[-len(landmarks) :] = sorted(best)
    return {window.keys[node]: ((x[node], y[node], z[node]), support[node]) for node in nodes}


def _round_fixes(estimate: SwarmEstimate) -> dict[int, Fix]:
    window, robots, fixes = estimate.graph.window, estimate.grants.has_pose.nonzero()[0], {}
    levels = np.zeros((window.nodes, 3)) if estimate.levels is None else estimate.levels
    bounds = np.minimum(np.ceil(levels * MILLI) / MILLI, _MAX_LEVELS).tolist()
    headings = (round_angles(estimate.poses[..., 0]) * (TURN // FULL_TURN)).tolist()
    points, times = window.latest["odometry"].tolist(), window.latest["time"].tolist()
    triangles, samples = _round_errors(estimate.covariances[robots], estimate.samples[robots])
    for robot, triangle, steps in zip(robots.tolist(), triangles.tolist(), samples, strict=True):
        report, (x, y, z) = window.reports[robot], points[robot]
        dx, dy, dz, turn = report.jump
        pose = (headings[robot] + turn) % TURN, (x + dx, y + dy, z + dz), report.orientation
        protection = ProtectionLevel._make(bounds[robot]) if bounds[robot][0] > 0 else None
        fix = Fix(*pose, tuple(triangle), times[robot], steps.tobytes(), protection)
        fixes[window.agents[robot]] = fix
    return fixes


def _round_errors(covariances: FloatArray, samples: FloatArray) -> tuple[Any, Any]:
    """Return each robot's upper triangle as float32, and its samples in steps of its σ."""
    triangles = covariances[:, *_UPPER].astype(np.float32) + 0  # a zero thus loses its sign
    scales = SAMPLE_STEPS / np.maximum(np.sqrt(covariances.diagonal(axis1=1, axis2=2)), 1e-30)
    return triangles, np.rint(samples * scales[..., None]).astype(np.int8)
