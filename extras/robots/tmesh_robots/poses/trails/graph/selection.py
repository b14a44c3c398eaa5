"""Drops the residuals that say nothing, and those by which f robots could slow the solver."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.known import Known
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.ranks import select_supported
from tmesh_robots.poses.trails.graph.residuals import PAIR_BASE, RANGE, TIE, Residuals
from tmesh_robots.poses.trails.graph.window import Trails, Window
from tmesh_robots.poses.trails.messages.report import MAX_KEYFRAMES


def mark_usable(
    window: Window, known: Known, residuals: Residuals, sigmas: FloatArray, params: GraphParams
) -> BoolArray:
    """Mark the residuals that are recent enough, could move a node, and are not vague.

    A range or a sighting is *vague* if its σ is far above the team's, and above a position's limit.
    It is always an inlier, and lets its nodes wander. That σ includes the biases of both ends, and
    their drift during a block of keyframes. `sigmas` has each author's median σ.
    """
    drifts, usual = _measure_drifts(window.tables, sigmas, window.faults, params.block)
    ratio, metres = params.vague_noise, params.limit_metres
    limits = float(max(ratio * ratio * usual, metres * metres)), float(params.limit_share)
    frozen = known.nodes & known.frozen
    return _mark_usable(residuals.table, known.since, frozen, drifts, window.noise, limits)


def thin_residuals(
    residuals: Residuals,
    edges: IntArray,
    counted: BoolArray,
    members: BoolArray,
    faults: int,
    params: GraphParams,
) -> BoolArray:
    """Mark the `counted` residuals that stay, once the busiest `members` are cut to one quota.

    Each edge keeps evenly spaced residuals of each sort, and its newest. So a sighting keeps all
    its axes or none. A range between two robots costs each a half.
    """
    authors, others = residuals.find_authors(len(members)), residuals.ends[1]
    partners = np.where(residuals.planar | (others >= len(members)), authors, others)
    halves = np.bincount(np.append(authors[counted], partners[counted]), minlength=len(members))
    if halves.max() <= 2 * params.min_rows:
        return counted
    quota = max(_find_quota(halves[members], faults, params.row_slack), 2 * params.min_rows)
    runs = np.where(counted, (edges * PAIR_BASE + authors) * TIE + residuals.table["source"], -1)
    order = np.argsort(runs, kind="stable")
    ages = np.empty_like(order)
    ages[order] = np.searchsorted(runs[order], runs[order], side="right") - np.arange(len(runs)) - 1
    loads = np.maximum(np.maximum(halves[authors], halves[partners]), 1)
    return np.asarray(counted & (ages * quota % loads < quota))


def _find_quota(loads: IntArray, faults: int, slack: float) -> int:
    """Return the greatest quota that keeps the mean load within `slack` × that of all but f."""
    if not len(loads):
        return 0
    loads, lightest = np.sort(loads), max(len(loads) - faults, 1)
    budget = int(slack * int(loads[:lightest].sum()) * len(loads) / lightest)
    quotas = (budget - np.cumsum(loads) + loads) // np.arange(len(loads), 0, -1)
    return int(quotas.max())


@compiled
def _measure_drifts(
    tables: Trails, sigmas: FloatArray, faults: int, block: int
) -> tuple[FloatArray, float]:
    """Return each robot's variance over a `block` of median steps, and the team's usual variance.

    A mean would not do, since a bridged jump inflates one step.
    """
    trails, keyframes, noise, _, _ = tables
    robots, steps = len(noise), np.empty((3, MAX_KEYFRAMES))
    medians, drifts, ranked = np.empty((3, robots)), np.empty(robots), np.empty(robots)
    for robot in range(robots):
        count = trails[robot].length - 1
        for k in range(count):
            older, newer = keyframes[robot, k], keyframes[robot, k + 1]
            steps[0, k], steps[1, k] = newer.drift - older.drift, newer.yaw_drift - older.yaw_drift
            steps[2, k] = newer.travelled
        for k in range(3):
            medians[k, robot] = block * select_supported(steps[k], count, count // 2)
        ranked[robot] = medians[2, robot]
    farthest = _select_usual(ranked, robots, faults)  # speed alone makes no robot vague
    for robot in range(robots):
        own, metres = noise[robot], min(medians[2, robot], farthest)
        drifts[robot] = (
            medians[0, robot] + (medians[1, robot] + own.scale * own.scale) * metres * metres / 4
        )
        ranked[robot] = drifts[robot] + own.bias * own.bias
    usual = _select_usual(ranked, robots, faults)
    for n in range(len(sigmas)):
        ranked[n] = sigmas[n] * sigmas[n]
    return drifts, usual + _select_usual(ranked, len(sigmas), faults)


@inlined
def _select_usual(values: FloatArray, count: int, faults: int) -> float:
    """Return the greatest of the robots' `values` but for max(f, 1), and at least their median."""
    return select_supported(values, count, min(max(faults, 1), (count - 1) // 2))


@compiled
def _mark_usable(
    residuals: Any, since: IntArray, frozen: BoolArray, drifts: FloatArray, noise: Any, limits: Any
) -> BoolArray:
    (least, share), usable = limits, np.empty(len(residuals), np.bool_)
    for n in range(len(residuals)):
        residual = residuals[n]
        i, j, limit = residual.ends[0], residual.ends[1], share * residual.length
        usable[n] = residual.time >= max(since[i], since[j]) and not (frozen[i] and frozen[j])
        if i < len(drifts):
            drift, bias = (drifts[j], noise[j].bias) if j < len(drifts) else (0.0, 0.0)
            variance = residual.variance + (drifts[i] + drift)
            variance += (noise[i].bias * noise[i].bias + bias * bias) * (residual.source == RANGE)
            usable[n] &= variance <= max(least, limit * limit)
    return usable
