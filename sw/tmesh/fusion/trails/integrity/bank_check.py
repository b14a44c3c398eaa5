"""The *sheaf check*: tells which subfilters the measurements refute."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES, Table
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.trails.integrity.parameters import IntegrityParams
from tmesh.fusion.trails.messages.checkpoint import RESIDUAL_STEPS, SUBFILTERS
from tmesh.support.compiled import compiled, inlined

#: Five counts of a node's edges to active nodes share one integer. They count all such edges, and
#: those that are too short, too long, off by over 1σ, and just measured.
_BITS = 12
_ALL, _SHORT, _LONG, _LOOSE, _FRESH = range(0, 5 * _BITS, _BITS)


class BankCheck(NamedTuple):
    """The outcome of the check. Each array is (nodes, h), and hypothesis 0 is no subfilter."""

    active: BoolArray  #: whether the node moves others in that subfilter
    counting: BoolArray  #: whether the subfilter counts for the node's levels
    vouching: BoolArray  #: whether it counts, and fits most of the node's own edges closely
    degrees: IntArray  #: how many active nodes have just measured its x and y

    @property
    def holds(self) -> bool:
        """Whether any subfilter counts for its active nodes."""
        return bool((self.counting & self.active).any())


def check_subfilters(
    edges: Table, active: BoolArray, floor: int, params: IntegrityParams
) -> BankCheck:
    """Judge each subfilter by the `edges` among its `active` nodes and one more.

    One edge that is too short refutes it, since no obstacle explains that. So do many long ones.
    """
    limit = int(params.max_residual * RESIDUAL_STEPS)
    return BankCheck(
        active, *_judge_subfilters(edges, active, floor, limit, float(params.max_long))
    )


@compiled
def _count_marks(edges: Any, active: BoolArray, floor: int, limit: int) -> IntArray:
    counts = np.zeros(active.shape, np.int64)
    for n in range(len(edges)):
        i, j, means = edges[n].ends[0], edges[n].ends[1], edges[n].residuals
        common = 1 << _ALL | (edges[n].age <= 1 and j != floor) << _FRESH
        for own, other in (i, j), (j, i):
            sums, is_active = counts[own, 1:], active[other, 1:]
            for k in range(SUBFILTERS):
                marks = common | (means[k] < -limit) << _SHORT | (means[k] > limit) << _LONG
                sums[k] += (marks | (abs(int(means[k])) > RESIDUAL_STEPS) << _LOOSE) * is_active[k]
    return counts


@compiled
def _judge_subfilters(
    edges: Any, active: BoolArray, floor: int, limit: int, max_long: float
) -> tuple[BoolArray, BoolArray, IntArray]:
    counting, vouching = np.zeros(active.shape, np.bool_), np.zeros(active.shape, np.bool_)
    counts, degrees = _count_marks(edges, active, floor, limit), np.zeros(active.shape, np.int64)
    for h in range(1, HYPOTHESES):
        total = short = long = 0  # an edge among the active nodes counts at both of its ends
        for n in range(len(active)):
            own = counts[n, h] * active[n, h]
            total += _read(own, _ALL)
            short += _read(own, _SHORT)
            long += _read(own, _LONG)
        for n in range(len(active)):
            own, twice = counts[n, h], 2 - 2 * active[n, h]
            has_none_short = short + twice * _read(own, _SHORT) == 0
            allowed = max_long * (total + twice * _read(own, _ALL))
            has_few_long = long + twice * _read(own, _LONG) <= allowed
            counting[n, h], degrees[n, h] = has_none_short & has_few_long, _read(own, _FRESH)
            vouching[n, h] = counting[n, h] & (2 * _read(own, _LOOSE) <= _read(own, _ALL))
    return counting, vouching, degrees


@inlined
def _read(counts: int, first_bit: int) -> int:
    return counts >> first_bit & (1 << _BITS) - 1
