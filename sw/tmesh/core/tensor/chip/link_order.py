"""An order of a sweep's links in which the engine seldom waits, and which changes no bit.

A link waits in the engine until earlier links of its two agents have finished. Links without a
common agent commute exactly, so the host may send them in any order that keeps each agent's own.
"""

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin.levels import number_levels

#: Cycles from a link's start until its agents are free. A wrong value only costs speed.
LATENCY = 32


def order_links(links: ColouredLinks, agents: int) -> IntArray:
    """Return a permutation of the checked `links` that moves those of one agent apart.

    The last colours have too few links to fill the pipeline. The schedule therefore grows from its
    end, so that links of earlier colours fill their gaps.
    """
    colours = 1 + np.count_nonzero(links.colours[1:] != links.colours[:-1])
    # No chain of links that wait for each other has two of one colour. That bounds the gaps.
    # Twice as many links suffice to fill them, so the others keep their places.
    gaps, order = LATENCY * int(colours), np.arange(len(links.pairs))
    moved = order[-2 * gaps :]
    moved[:] = _spread_links(links.pairs, moved, agents, LATENCY, gaps)
    return order


@prepared
def order_pairs(pairs: IntArray, states: int, latency: int) -> IntArray:
    """Return a permutation of checked `pairs` with `latency` others between two of one state.

    They come closer only where no other pair can fill the gap.
    """
    levels, depth = number_levels(np.ascontiguousarray(pairs), states)
    return _spread_links(pairs, np.argsort(levels, kind="stable"), states, latency, latency * depth)


def _spread_links(
    pairs: IntArray, links: IntArray, agents: int, latency: int, gaps: int
) -> IntArray:
    """Return `links` in the order of a schedule that has at most so many `gaps`."""
    cycles, ready = np.full(len(links) + gaps, -1), np.zeros(agents, np.int64)
    pairs, skips = np.ascontiguousarray(pairs, np.int64), np.arange(len(cycles))
    _fill_cycles(len(links), latency, pairs, links, ready, skips, cycles)
    return cycles[cycles >= 0][::-1]


@EmittedKernel
def _fill_cycles(code: Routine, *symbols: Symbol) -> None:
    """Write `links`, from the last, into the first free `cycles` in which their agents are `ready`.

    `skips` leads from a taken cycle towards the next free one, as in union-find.
    """
    count, latency, pairs, links, ready, skips, cycles = symbols
    cycle = code.allocate(INT64)
    with code.loop(0, count) as n:
        link = links[count - n - 1]
        i, j = pairs[link * 2], pairs[link * 2 + 1]
        cycle[0] = code.maximum(ready[i], ready[j])
        with code.loop_while(lambda: skips[cycle[0]] > cycle[0]):
            skips[cycle[0]] = skips[skips[cycle[0]]]
            cycle[0] = skips[cycle[0]]
        cycles[cycle[0]], skips[cycle[0]] = link, cycle[0] + 1
        ready[i] = ready[j] = cycle[0] + latency
