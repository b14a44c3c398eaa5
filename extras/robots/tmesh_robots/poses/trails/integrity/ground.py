"""Finds the robots that may be *presumed* flat, among a majority that states `flat`.

Level ranges cannot tell a rover from a robot that flies low. So a presumed robot's covariance
covers both, and all subfilters silence it: it has no levels, and cannot break those of the others.
"""

import dataclasses

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.level import is_level
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.relax.commands import X, Y, Z

#: A presumption ends at this many times the squared height at which it may begin.
_CLEARLY = 2

#: Ranges that fit better than stated hide less, but at least this share.
_LEAST_NOISE = 0.25


def list_unstated_rovers(estimate: SwarmEstimate, params: IntegrityParams) -> set[int]:
    """List the level agents that the search of `estimate` has put near the ground."""
    window = estimate.graph.window
    if 2 * (np.count_nonzero(window.rovers) - len(window.presumed)) <= window.robots:
        return set()
    low = window.name_robots(_measure_heights(estimate, params) <= 1)
    return {agent for agent in low if is_level(window.reports[window.index[agent]], params)}


def list_airborne(estimate: SwarmEstimate, params: IntegrityParams) -> set[int]:
    """List the agents that the search of `estimate` has put clearly off the ground."""
    return set(estimate.graph.window.name_robots(_measure_heights(estimate, params) > _CLEARLY))


def widen_presumed(estimate: SwarmEstimate, params: IntegrityParams) -> SwarmEstimate:
    """Add the height that a presumed robot's ranges could hide, and the shift that it causes."""
    graph, window = estimate.graph, estimate.graph.window
    if not window.presumed:
        return estimate
    covariances, robots = estimate.covariances.copy(), [window.index[i] for i in window.presumed]
    covariances[robots, Z, Z] += _square_height(graph, params)
    for axis in X, Y:
        covariances[robots, axis, axis] += graph.sigma * graph.sigma
    return dataclasses.replace(estimate, covariances=covariances)


def _measure_heights(estimate: SwarmEstimate, params: IntegrityParams) -> FloatArray:
    """Return each node's squared height as a share of what the ranges could hide, or else NaN."""
    search = estimate.search or estimate
    graph, z = search.graph, search.poses[:, Z, 0]
    ground = z[graph.group & graph.window.grounded & graph.window.is_robot]
    if search.tracked or not (len(ground) and graph.length):
        return np.full(len(z), np.nan)
    noise = min(max(np.sqrt(find_median(search.fit.losses)), _LEAST_NOISE), 1)
    shares = np.square(z - find_median(ground)) / (noise * _square_height(graph, params))
    return np.where(graph.group, shares, np.nan)


def _square_height(graph: FactorGraph, params: IntegrityParams) -> float:
    """Return h² for the height h that lengthens a level range d by h²/2d = `hidden_sigmas`."""
    return 2 * graph.length * params.hidden_sigmas * graph.sigma
