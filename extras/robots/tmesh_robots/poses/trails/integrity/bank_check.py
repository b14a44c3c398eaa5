"""The *sheaf check*: tells which subfilters the measurements refute."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.messages.checkpoint import RESIDUAL_STEPS, SUBFILTERS
from tmesh_robots.relax.commands import HYPOTHESES, Table

#: Four counts of a node's edges to active nodes share one integer. They count all such edges, and
#: those that are too short, too long, and off by over 1σ.
_BITS = 12
_ALL, _SHORT, _LONG, _LOOSE = range(0, 4 * _BITS, _BITS)


class BankCheck(NamedTuple):
    """The outcome of the check. Each array is (nodes, h), and hypothesis 0 is no subfilter."""

    active: BoolArray  #: whether the node moves others in that subfilter
    counting: BoolArray  #: whether the subfilter counts for the node's levels
    vouching: BoolArray  #: whether it counts, and fits most of the node's own edges closely

    @property
    def holds(self) -> bool:
        """Whether any subfilter counts for its active nodes."""
        return bool((self.counting & self.active).any())


def check_subfilters(edges: Table, active: BoolArray, params: IntegrityParams) -> BankCheck:
    """Judge each subfilter by the `edges` among its `active` nodes and one more.

    Obstacles lengthen edges, and each such edge can squeeze one other. So more short edges than
    long ones refute a subfilter. So do many long ones, among all edges of these nodes.
    """
    limit = int(params.max_residual * RESIDUAL_STEPS)
    return BankCheck(active, *_judge_subfilters(edges, active, limit, float(params.max_long)))


def mark_cleared(edges: Table, check: BankCheck) -> BoolArray:
    """Mark the nodes that the subfilter with the least residuals trusts and fits.

    A victim's edges fail in a map that liars have dragged, but not in the clean subfilter.
    """
    used = check.active[edges["ends"], 1:].all(axis=1)
    squares = (np.square(edges["residuals"], dtype=np.int64) * used).sum(axis=0)
    means = (squares + 1) / (used.sum(axis=0) + 1e-9)
    return np.asarray((check.active & check.vouching)[:, 1 + means.argmin()])


@compiled
def _count_marks(edges: Any, active: BoolArray, limit: int) -> tuple[IntArray, IntArray]:
    counts, degrees = np.zeros(active.shape, np.int64), np.zeros(len(active), np.int64)
    for n in range(len(edges)):
        i, j, means = edges[n].ends[0], edges[n].ends[1], edges[n].residuals
        for own, other in (i, j), (j, i):
            sums, is_active = counts[own, 1:], active[other, 1:]
            degrees[own] += 1
            for k in range(SUBFILTERS):
                marks = 1 << _ALL | (means[k] < -limit) << _SHORT | (means[k] > limit) << _LONG
                sums[k] += (marks | (abs(int(means[k])) > RESIDUAL_STEPS) << _LOOSE) * is_active[k]
    return counts, degrees


@compiled
def _judge_subfilters(
    edges: Any, active: BoolArray, limit: int, max_long: float
) -> tuple[BoolArray, BoolArray]:
    counting, vouching = np.zeros(active.shape, np.bool_), np.zeros(active.shape, np.bool_)
    counts, degrees = _count_marks(edges, active, limit)
    for h in range(1, HYPOTHESES):
        total = short = long = 0  # an edge among the active nodes counts at both of its ends
        for n in range(len(active)):
            own = counts[n, h] * active[n, h]
            total += degrees[n] * active[n, h]
            short += _read(own, _SHORT)
            long += _read(own, _LONG)
        for n in range(len(active)):
            own, twice = counts[n, h], 2 - 2 * active[n, h]
            shorts, longs = short + twice * _read(own, _SHORT), long + twice * _read(own, _LONG)
            counting[n, h] = shorts <= longs <= max_long * (total + twice * degrees[n])
            vouching[n, h] = counting[n, h] & (2 * _read(own, _LOOSE) <= _read(own, _ALL))
    return counting, vouching


@inlined
def _read(counts: int, first_bit: int) -> int:
    return counts >> first_bit & (1 << _BITS) - 1
