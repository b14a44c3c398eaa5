"""An order of a sweep's links in which the engine seldom waits, and which changes no bit.

A link waits in the engine until earlier links of its two agents have finished. Links without a
common agent commute exactly, so the host may send them in any order that keeps each agent's own.
"""

import numpy as np

from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.numeric import IntArray
from tmesh.support.compiled import compiled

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
    gaps, order = LATENCY * colours, np.arange(len(links.pairs))
    moved = order[-2 * gaps :]
    cycles = np.full(len(moved) + gaps, -1)
    ready = np.zeros(agents, np.int64)
    _fill_cycles(links.pairs, moved, LATENCY, ready, np.arange(len(cycles)), cycles)
    moved[::-1] = cycles[cycles >= 0]
    return order


def order_pairs(pairs: IntArray, states: int, latency: int) -> IntArray:
    """Return a permutation of checked `pairs` with `latency` others between two of one state.

    They come closer only where no other pair can fill the gap.
    """
    from tmesh.core.tuned.levels import number_levels

    levels, depth = number_levels(np.ascontiguousarray(pairs), states)
    cycles = np.full(len(pairs) + latency * depth, -1)
    ranked, ready = np.argsort(levels, kind="stable"), np.zeros(states, np.int64)
    _fill_cycles(pairs, ranked, latency, ready, np.arange(len(cycles)), cycles)
    return cycles[cycles >= 0][::-1]


@compiled
def _fill_cycles(
    pairs: IntArray,
    links: IntArray,
    latency: int,
    ready: IntArray,
    skips: IntArray,
    cycles: IntArray,
) -> None:
    """Write `links`, from the last, into the first free `cycles` in which their agents are `ready`.

    `skips` leads from a taken cycle towards the next free one, as in union-find.
    """
    for link in links[::-1]:
        i, j = pairs[link, 0], pairs[link, 1]
        cycle = max(ready[i], ready[j])
        while skips[cycle] != cycle:
            skips[cycle] = skips[skips[cycle]]
            cycle = skips[cycle]
        cycles[cycle], skips[cycle] = link, cycle + 1
        ready[i] = ready[j] = cycle + latency
