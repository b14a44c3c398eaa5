"""Records the hypotheses of an acquisition for pictures. No value depends on them."""

import dataclasses

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.acquisition.starts import scatter_nodes
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import XYZ, rotate_points, round_angles
from tmesh_robots.poses.trails.integrity.alignment import remove_gauge
from tmesh_robots.poses.trails.integrity.estimate import Grants, SwarmEstimate
from tmesh_robots.poses.trails.integrity.one_sided import plan_silence
from tmesh_robots.poses.trails.integrity.outliers import GraphFit
from tmesh_robots.poses.trails.integrity.rivals import Candidates, Rivals
from tmesh_robots.poses.trails.messages.encoded_map import Reason
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.relax.commands import HYPOTHESES

#: The shares of each phase of the search after which the hypotheses are shown.
SHARES = (0.05, 0.15, 0.3, 0.6, 1.0)


def trace_search(
    estimate: SwarmEstimate,
    rigid: Bodies,
    candidates: Candidates,
    core: PoseCore,
    params: AcquisitionParams,
) -> SwarmEstimate:
    """Replay the first descent on the model, and return the `estimate` with its stages."""
    model, muted = core.open_model(), plan_silence(estimate.graph)
    stages = [("scattered", scatter_nodes(estimate.graph, params))]
    for phase in params.search:
        start = stages[-1][1]
        steps = [rigid.relax(start, [phase], model, muted, share=share) for share in SHARES]
        stages += [("relaxing", step.poses) for step in steps]
    stages += [("relaxed", candidates.poses), ("collapsed", estimate.poses)]
    shown = [(name, _show_hypotheses(estimate, poses)) for name, poses in stages]
    return dataclasses.replace(estimate, stages=tuple(shown))


def trace_rival(
    graph: FactorGraph, fit: GraphFit, candidates: Candidates, rivals: Rivals, grants: Grants
) -> dict[Key, FloatArray]:
    """Return each node's keyframes (2, k, 3) in the best candidate and its farthest rival."""
    torn = [robot for robot, reason in grants.reasons.items() if reason == Reason.TWO_PLACES_FIT]
    if not torn:
        return {}
    rival = rivals.plausible[rivals.distances[torn][:, rivals.plausible].sum(axis=0).argmax()]
    window, poses, trails = graph.window, candidates.poses[..., [0, rival]], {}
    for node in np.flatnonzero(fit.group & window.is_physical).tolist():
        points, own = window.points[None, :, node, : window.lengths[node]], poses[node].T[..., None]
        moved = rotate_points(points, round_angles(own)) + own[:, XYZ]
        trails[window.keys[node]] = moved.swapaxes(1, 2)
    return trails


def _show_hypotheses(estimate: SwarmEstimate, poses: FloatArray) -> FloatArray:
    """Return the robots' positions (h, agents, 3) in `poses`, each aligned with the `estimate`."""
    graph, window, result = estimate.graph, estimate.graph.window, estimate.poses[..., :1]
    both = np.concatenate([result, poses], axis=-1)
    aligned = remove_gauge(both, estimate.fit.members, graph.sigma)[:, XYZ, 1:].transpose(2, 0, 1)
    robots = np.intersect1d(graph.ends, np.arange(window.robots))
    positions = np.full((HYPOTHESES, window.agents[-1] + 1, 3), np.nan)
    positions[:, np.take(window.agents, robots)] = aligned[:, robots]
    return graph.origin * estimate.anchored / MILLI + positions
