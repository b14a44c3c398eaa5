"""Plans the gossip that averages agents' frames: how many sweeps run, and how strong each is.

In a sweep, the two agents of every link average their states once. The sweep's strength, or
*coupling*, sets how far each state moves towards the other.
"""

import functools
import math

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray, quaternions, round_shift, series
from tmesh.fusion.graphs.graph import Graph

#: Sweeps for each link of the diameter, before the division by the agents' degree.
SWEEPS_PER_HOP = 32

MIN_SWEEPS = 12

#: Averaging shortens the axes. A projection after this many sweeps restores their length.
SWEEPS_PER_PROJECTION = 32

#: The most gossip steps of a pass, unless `MIN_SWEEPS` alone take more.
MAX_STEPS = 1 << 23

#: tan² η of the first sweep is this share of the number of sweeps; on a ring, that gives the
#: diameter. A short pass starts lower, as it could not settle the noise that exchanges stir up.
INITIAL_COUPLING_PER_SWEEP = series.ONE // 16

#: tan² η of the last sweep. A much weaker coupling would vanish in the core's rounding.
FINAL_COUPLING = series.ONE // 64


def plan_couplings(graph: Graph, f: int) -> IntArray:
    """Plan how strongly neighbours average their states in each gossip sweep over the links.

    Each sweep has an angle η, and moves each end of a link by the fraction sin² η towards the
    other. Returns cos η and sin η, (sweeps, 2) in Q(2, f). `graph` must have a link.

    Early sweeps have a large η and almost swap the states, which spreads differences across the
    mesh quickly. Late sweeps have a small η, so that an agent's last link does not outweigh its
    others. From sweep to sweep, tan² η falls by a constant factor.
    """
    part, degrees = graph.find_largest_part(), np.array([*map(len, graph.neighbours)])
    wanted = count_sweeps(graph.estimate_diameter(part[0]), degrees[part])
    return _plan_sweeps(limit_sweeps(wanted, int(degrees.sum()) // 2), f).copy()


@functools.lru_cache(maxsize=16)  # the ticks of a stream have much the same graph
def _plan_sweeps(sweeps: int, f: int) -> IntArray:
    # Near-swaps carry a difference across the mesh in a time linear in the distance.
    tan_squared = sweeps * INITIAL_COUPLING_PER_SWEEP
    decay = series.exp((series.log(tan_squared) - series.log(FINAL_COUPLING)) // (sweeps - 1))
    unit_squared = quaternions.ONE**2
    couplings = []
    for _ in range(sweeps):
        cos_squared = unit_squared * series.ONE // (series.ONE + tan_squared)
        couplings.append((math.isqrt(cos_squared), math.isqrt(unit_squared - cos_squared)))
        tan_squared = tan_squared * series.ONE // decay
    return round_shift(np.array(couplings), quaternions.BITS - f)


def count_sweeps(diameter: int, degrees: IntArray) -> int:
    """Return the number of sweeps in which a difference crosses the mesh, and settles."""
    # An agent meets all its neighbours in each sweep, so dense meshes need fewer sweeps. The
    # harmonic mean of the degrees lets the sparse regions count most.
    return int((SWEEPS_PER_HOP * diameter // degrees).sum()) // len(degrees)


def limit_sweeps(wanted: int, links: int) -> int:
    """Return the number of sweeps along so many `links` that a pass can afford."""
    return max(MIN_SWEEPS, min(wanted, MAX_STEPS // (AXES * links)))
