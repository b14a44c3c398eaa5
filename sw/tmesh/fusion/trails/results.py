"""Rounds an estimate to the encoded map on which agents vote, and lists its diagnostics."""

from collections.abc import Iterable

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.kind import Diagnostics
from tmesh.fusion.maps.atlas import MAX_LANDMARKS
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.poses import FULL_TURN, XYZ, round_angles
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.integrity.anchoring import list_spoofed
from tmesh.fusion.trails.integrity.checks import name_reasons
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.messages.encoded_map import (
    MAX_COORDINATE,
    SAMPLE_STEPS,
    TURN,
    Chart,
    Fix,
    ProtectionLevel,
    Reason,
)
from tmesh.fusion.trails.messages.report import MILLI

_UPPER = np.triu_indices(4)

#: In metres. No checkpoint holds a subfilter that lies nearly as far away.
_MAX_LEVEL = 4e6


def round_estimate(estimate: SwarmEstimate, agents: Iterable[int]) -> Chart:
    """Return the granted part of hypothesis 0, and a reason for each other one of `agents`."""
    fit, grants, window = estimate.fit, estimate.grants, estimate.graph.window
    is_conclusive = bool(grants.has_position[: window.robots].any())
    return Chart(
        places=_round_positions(estimate) if is_conclusive else {},
        fixes=_round_fixes(estimate),
        reasons=name_reasons(estimate, agents),
        suspects=tuple(window.name_robots(fit.suspects)),
        anchored=estimate.anchored and is_conclusive,
        contested=bool((fit.outliers | fit.blocked).any() or fit.suspects.any()),
        ambiguous=Reason.TWO_PLACES_FIT in grants.reasons.values(),
        backed=estimate.backed,
        tracked=estimate.tracked,
        protected=window.protected,
    )


def list_diagnostics(estimate: SwarmEstimate, checkpoint: bytes) -> Diagnostics:
    """Return the details that agents do not vote on, with the new `checkpoint`."""
    graph, fit = estimate.graph, estimate.fit
    is_anchored = estimate.anchored and estimate.grants.has_position[: graph.window.robots].any()
    return Diagnostics(
        pruned=_name_edges(graph, fit.outliers | fit.blocked),
        links=tuple((i, j) for i, j in _name_edges(graph, fit.kept) if isinstance(j, int)),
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
    origin = graph.origin * (estimate.anchored or estimate.tracked)
    millimetres = np.rint(estimate.poses[:, XYZ, 0] * MILLI) + origin
    positions = millimetres.clip(-MAX_COORDINATE, MAX_COORDINATE).astype(np.int64).tolist()
    ends = graph.ends[estimate.fit.kept]
    support = np.bincount(ends[window.is_robot[ends[:, ::-1]]], minlength=window.nodes)
    landmarks = np.flatnonzero(granted & ~window.is_robot)
    landmarks = np.sort(landmarks[np.argsort(-support[landmarks], kind="stable")][:MAX_LANDMARKS])
    nodes = np.append(np.flatnonzero(granted & window.is_robot), landmarks).tolist()
    return {window.keys[node]: (tuple(positions[node]), int(support[node])) for node in nodes}


def _round_fixes(estimate: SwarmEstimate) -> dict[int, Fix]:
    window, robots = estimate.graph.window, np.flatnonzero(estimate.grants.has_pose)
    covariances = estimate.covariances[robots]
    # Adding zero removes the sign of a zero.
    triangles = (covariances[:, *_UPPER].astype(np.float32) + 0).tolist()
    sigmas = np.sqrt(np.diagonal(covariances, axis1=1, axis2=2))[..., None]
    samples = np.rint(estimate.samples[robots] * SAMPLE_STEPS / np.maximum(sigmas, 1e-30))
    samples, fixes = samples.astype(np.int8), {}
    headings = (round_angles(estimate.poses[robots, :, 0]) * (TURN // FULL_TURN)).tolist()
    points, times = window.newest_points.tolist(), window.newest_times.tolist()
    levels = _round_levels(estimate)
    for k, robot in enumerate(robots.tolist()):
        report = window.reports[robot]
        (x, y, z), (dx, dy, dz, turn) = points[robot], report.jump
        odometry = (headings[k] + turn) % TURN, (x + dx, y + dy, z + dz), report.orientation
        fix = Fix(*odometry, tuple(triangles[k]), times[robot], samples[k].tobytes(), levels[robot])
        fixes[window.agents[robot]] = fix
    return fixes


def _round_levels(estimate: SwarmEstimate) -> list[ProtectionLevel | None]:
    """Round each node's levels up. A heading errs by at most a half turn."""
    if estimate.levels is None:
        return [None] * len(estimate.poses)
    levels = np.ceil(np.minimum(estimate.levels, [_MAX_LEVEL, _MAX_LEVEL, np.pi]) * MILLI) / MILLI
    return [ProtectionLevel(*own) if own[0] > 0 else None for own in levels.tolist()]


def _name_edges(graph: FactorGraph, chosen: BoolArray) -> tuple[tuple[int, Key], ...]:
    """Name the ends of the `chosen` edges, but for those of heights and GPS."""
    window, pairs = graph.window, graph.ends[chosen & graph.relative_edges].tolist()
    return tuple([(window.agents[robot], window.keys[other]) for robot, other in pairs])
