"""Finds the robots whose odometry has slipped, or has had a gap that may hide a jump."""

import dataclasses
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.odometry_noise import estimate_stretches, sum_drift
from tmesh_robots.poses.trails.graph.residuals import Residuals, evaluate_hypotheses, to_frames
from tmesh_robots.poses.trails.graph.window import NEVER, Trails
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.poses.trails.solver.framework import MIN_UNITS


def mark_slipped(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, params: IntegrityParams
) -> BoolArray:
    """Mark the nodes whose odometry slipped or froze so recently that their edges are inliers.

    Since one of its newest keyframes, most edges of such a node have a high loss, and more than f.
    Together they exceed the limit by more than one gross outlier can.
    """
    window, table, count = graph.window, graph.residuals.table, params.newest_keyframes
    trails, firm = window.tables, graph.count_edges(graph.firm)
    chosen, ages = _find_ages(table, graph.residuals_of(kept), trails, firm, count)
    recent, totals = Residuals(table.take(chosen)), np.zeros((3, window.nodes, count))
    least = np.full(len(chosen), MIN_UNITS * graph.unit * (MIN_UNITS * graph.unit))
    if np.count_nonzero(window.noise["scale"]):
        least = np.maximum(least, estimate_stretches(graph, recent, recent.ends, params) / 3)
    full, frames = float(params.refine.full_loss), to_frames(poses[..., :1])
    excess = _measure_losses(recent.table, least, trails, frames, full) - params.max_loss
    _sum_excess(excess, graph.edge_of_residual.take(chosen), ages, graph.ends, totals)
    high, low, total = totals
    return np.asarray(((high > np.maximum(low, window.faults)) & (total > full)).any(axis=1))


def mark_unconfirmed(acquired: SwarmEstimate, core: PoseCore, params: IntegrityParams) -> BoolArray:
    """Mark the robots whose residuals since a gap are large, or too close to show the heading."""
    graph, window = acquired.graph, acquired.graph.window
    later = graph.residuals.times >= np.maximum(*window.resumed[graph.residuals.ends])
    later &= graph.residuals_of(acquired.fit.kept & graph.votes & ~graph.height_edges)
    has_gap = window.resumed > -NEVER
    if not later.any():
        return has_gap
    residuals, edges = graph.select(later)
    measured = np.bincount(edges, minlength=len(graph.ends)) > 0
    recent = dataclasses.replace(graph, residuals=residuals, edge_of_residual=edges)
    bodies = Bodies(recent, measured, 1, params)
    losses = bodies.measure_losses(acquired.poses, params.settle, core)[:, 0]
    sums = np.bincount(graph.ends.ravel(), losses.repeat(2), window.nodes)
    fits = params.majority * sums < params.max_loss * graph.count_edges(measured)
    return has_gap & ~(fits & (bodies.levers >= params.gap_lever))


def mark_confirmed(
    graph: FactorGraph, losses: FloatArray, counts: IntArray, params: IntegrityParams
) -> BoolArray:
    """Mark the tracked robots that their edges' mean `losses` over `counts` new residuals confirm.

    The smoothed losses would take seconds to show broken odometry.
    """
    window = graph.window
    # A mean of fewer residuals than a block scatters more about 1.
    fails = (losses - 1) * np.sqrt(np.minimum(counts / params.block, 1)) >= params.max_loss - 1
    fitting = graph.count_edges((counts > 0) & ~fails & ~graph.height_edges)
    needed = params.majority * graph.count_edges(fails)
    needed = np.maximum(needed, min(window.faults, params.blames))
    # A gap may hide a rotation, which shows only once the robot has moved on.
    later = (window.times > window.resumed[:, None]) & (window.times < NEVER)
    is_early = (window.resumed > -NEVER) & (later.sum(axis=1) < params.block)
    is_early &= sum_all(window.travelled * later) < np.sqrt(12) * params.gap_lever * graph.sigma
    return (fitting > needed) & ~is_early


@compiled
def _find_ages(
    residuals: Any, kept: BoolArray, trails: Trails, firm: IntArray, count: int
) -> tuple[IntArray, IntArray]:
    """List the residuals of a robot's last `count` keyframes whose other end has `firm` edges.

    Also returns the age in keyframes of each at both ends of its edge, or `count` if it is older.
    """
    chosen, ages, size = np.empty(len(kept), np.int64), np.empty((len(kept), 2), np.int64), 0
    for n in range(len(kept)):
        for side in range(2):
            own, other = residuals[n].ends[side], residuals[n].ends[1 - side]
            age = min(trails.newest[own] - residuals[n].keyframes[side], count)
            ages[size, int(own > other)] = age if own < len(trails.noise) and firm[other] else count
        chosen[size] = n
        size += kept[n] and min(ages[size, 0], ages[size, 1]) < count
    return chosen[:size], ages[:size]


@compiled
def _measure_losses(
    residuals: Any, least: FloatArray, trails: Trails, frames: Any, full: float
) -> FloatArray:
    """Return z² / (1 + z² / w²) of the `residuals`, whose variances are at `least` those."""
    losses, value = np.empty(len(least)), np.empty(1)
    for n in range(len(least)):
        own = residuals[n]
        evaluate_hypotheses(own, frames, value)
        first, second = trails.newest[own.ends[0]], trails.newest[own.ends[1]]
        variance = own.variance + sum_drift(own, trails.keyframes, first, second)
        square = value[0] * value[0]
        losses[n] = square / (max(variance, least[n]) + square / full)
    return losses


@compiled
def _sum_excess(
    excess: FloatArray, edges: IntArray, ages: IntArray, ends: IntArray, totals: FloatArray
) -> None:
    """Add to `totals` (3, nodes, age) how many edges are high and low since then, and their sum."""
    # Each end of an edge has its own sums, since each robot has its own keyframes.
    sums = np.zeros((len(ends), 2, totals.shape[2] + 1))
    for n in range(len(excess)):
        for side in range(2):
            sums[edges[n], side, ages[n, side]] += excess[n]
    for edge in range(len(ends)):
        for side in range(2):
            since = 0.0
            for age in range(totals.shape[2]):
                since, own = since + sums[edge, side, age], totals[:, ends[edge, side], age]
                own[0], own[1], own[2] = own[0] + (since > 0), own[1] + (since < 0), own[2] + since
