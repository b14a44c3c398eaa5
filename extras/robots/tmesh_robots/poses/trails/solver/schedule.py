"""Plans the sweeps of RELAX: how many there are, and their widths and friction."""

import functools
import math

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import XYZ
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.solver.logarithms import to_logarithm
from tmesh_robots.poses.trails.solver.parameters import Phase, SolverParams
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import OCTAVE, OFF, Table

_LN_2 = 0.693


def count_sweeps(graph: FactorGraph, params: SolverParams) -> int:
    """Return S. It grows with the free nodes, since each correction must cross the swarm."""
    voting, firm = graph.count_edges(graph.votes), graph.count_edges(graph.firm)
    edges = np.where(graph.window.is_robot, voting, firm)
    nodes = np.count_nonzero(edges[~graph.known.nodes])
    return round(params.sweeps * (1 + math.sqrt(max(int(nodes), 2))))


def plan_rounds(graph: FactorGraph, poses: FloatArray, params: SolverParams) -> list[int]:
    """Return S for each round of a phase that must converge from `poses`.

    A long swarm bends so slowly that a short round would seem to have converged.
    """
    robots = poses[graph.group & graph.window.is_robot, XYZ, 0]
    radius = float(find_median(np.abs(robots - find_median(robots)).max(axis=1)))
    hops = min(radius / (graph.length + graph.sigma), params.max_hops)
    first = max(count_sweeps(graph, params), round(params.sweeps_per_hop * hops))
    return [first << doublings for doublings in range(params.max_rounds)]


@functools.lru_cache(maxsize=32)  # the ticks of a stream mostly have one schedule
def plan_sweeps(phase: Phase, scale: int, flat: bool) -> Table:
    """Return the schedule of a `phase`, where S is `scale`. Callers must not change it."""
    sweeps = np.zeros(max(round(phase.length * scale), 2), relax.SWEEP)
    last, widths = len(sweeps) - 1, to_logarithm(phase.row_widths)
    # Momenta count widths, so a narrower width has a friction of its own.
    narrowing = int(widths[0] - widths[1]) * _LN_2 / OCTAVE / last
    damping = np.clip(np.divide(phase.frictions, scale) - narrowing, phase.min_damping, 1)
    start, end = to_logarithm([phase.row_widths, phase.link_widths, damping, phase.flattening]).T
    ramps = (start + np.outer(range(last + 1), end - start) // last).T
    sweeps["row_width"], sweeps["link_width"], sweeps["damping"], _ = ramps
    sweeps["step"] = ramps[0] + to_logarithm(phase.step)  # a pull counts widths too
    sweeps["flattening"] = ramps[3] if flat else OFF
    return sweeps
