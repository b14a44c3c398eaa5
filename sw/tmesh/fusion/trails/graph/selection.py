"""Drops the residuals that say nothing, and those by which f robots could slow the solver."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.ranks import find_supported
from tmesh.fusion.trails.graph.residuals import PAIR_BASE, Residuals
from tmesh.fusion.trails.graph.window import Window


def mark_vague(
    window: Window, residuals: Residuals, sigmas: FloatArray, params: GraphParams
) -> BoolArray:
    """Mark the ranges and sightings whose σ is far above the team's, and above a position's limit.

    They are always inliers, and let their nodes wander. That σ includes the biases of both ends,
    and their drift during a block of keyframes. `sigmas` has each author's median σ.
    """
    noise, faults, robots = window.noise, window.faults, np.arange(window.robots)
    # A bridged jump inflates one step, so each robot's median step counts.
    middles = -1 - window.newest[robots] // 2
    drift, yaw_drift, metres = (
        params.block * np.sort(steps[robots])[robots, middles]
        for steps in (np.diff(window.drift), np.diff(window.yaw_drift), window.travelled)
    )
    metres = np.minimum(metres, _find_usual(metres, faults))  # speed alone makes no robot vague
    drifts, biases = np.zeros((2, window.nodes))
    drifts[robots] = drift + (yaw_drift + np.square(noise.scale)) * metres * metres / 4
    biases[robots] = np.square(noise.bias)
    usual = sum(_find_usual(x, faults) for x in (np.square(sigmas), (drifts + biases)[robots]))
    variances = residuals.variances + np.add(*drifts[residuals.ends])
    variances += np.add(*biases[residuals.ends]) * ~residuals.planar
    limits = np.maximum(params.limit_metres, params.limit_share * residuals.lengths)
    is_vague = variances > np.maximum(params.vague_noise**2 * usual, np.square(limits))
    return is_vague & window.is_robot[residuals.ends[0]]


def _find_usual(values: FloatArray, faults: int) -> float:
    """Return the greatest of the robots' `values` but for max(f, 1), and at least their median."""
    return float(find_supported(values, min(max(faults, 1), (len(values) - 1) // 2)))


def thin_residuals(
    residuals: Residuals,
    edges: IntArray,
    parts: IntArray,
    members: BoolArray,
    faults: int,
    params: GraphParams,
) -> BoolArray:
    """Mark the residuals that stay, once the busiest of the `members` are cut to one quota.

    Each edge keeps evenly spaced residuals, and its newest. A range between two robots costs each a
    half. `parts` numbers the sorts and axes, so that a sighting keeps all its axes or none.
    """
    robots, targets = len(members), residuals.ends[1]
    authors = residuals.find_authors(robots)
    partners = np.where(~residuals.planar & (targets < robots), targets, authors)
    halves = np.bincount(np.append(authors, partners), minlength=robots)
    quota = max(_find_quota(halves[members], faults, params.row_slack), 2 * params.min_rows)
    if halves.max() <= quota:
        return np.ones(len(edges), np.bool_)
    runs = (edges * PAIR_BASE + authors) * (parts.max() + 1) + parts
    order = np.argsort(runs, kind="stable")
    ages = np.empty_like(order)
    ages[order] = np.searchsorted(runs[order], runs[order], side="right") - np.arange(len(runs)) - 1
    return np.asarray(ages * quota % np.maximum(halves[authors], halves[partners]) < quota)


def _find_quota(loads: IntArray, faults: int, slack: float) -> int:
    """Return the greatest quota that keeps the mean load within `slack` × that of all but f."""
    if not len(loads):
        return 0
    loads, lightest = np.sort(loads), max(len(loads) - faults, 1)
    budget = int(slack * int(loads[:lightest].sum()) * len(loads) / lightest)
    quotas = (budget - np.cumsum(loads) + loads) // np.arange(len(loads), 0, -1)
    return int(quotas.max())
