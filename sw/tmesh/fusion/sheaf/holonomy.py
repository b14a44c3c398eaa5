"""Counts the short cycles round which the rotations of links compose to the identity."""

from collections.abc import Callable

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled_when_hot

#: Multiplies two batches of rotations (4, m). A collapse passes the core's 4×4 MAC.
Compose = Callable[[FloatArray, FloatArray], FloatArray]


def weigh_cycles(links: Links, trust: FloatArray, compose: Compose | None) -> FloatArray:
    """Multiply the `trust` (…, m) in each link by the share of its cycles that close, or by ½."""
    closed, total = count_cycles(links, compose)
    return trust * (closed + 0.25) / (total + 0.5)


def count_cycles(links: Links, compose: Compose | None) -> tuple[FloatArray, FloatArray]:
    """Close one short cycle through each link. Count the closed and all cycles on each link.

    Without `compose`, one compiled call gives the bits of `motions.multiply`.
    """
    count = len(links)
    every = np.arange(count)
    lengths, paths = links.adjacency.trace_cycles(
        links.ends, every, every >= 0, RECIPE.cycle_steps, RECIPE.max_cycle - 1
    )
    if compose is None:
        counts = np.zeros((2, count))
        ends, own, variances = map(to_plain, (links.ends, links.rotations, links.turn_variances))
        _count_cycles(ends, own, variances, lengths, paths, RECIPE.link_limit / 2, counts)
        return counts[0], counts[1]
    offsets = np.cumsum(lengths) - lengths
    # Each link has a column for either direction: first towards its second end, then back.
    rotations = np.hstack([links.rotations, motions.invert(links.rotations)])
    # Carry each link's rotation from its second end along the path, to its first.
    agents, turns = links.ends[1].copy(), links.rotations.copy()
    variances = links.turn_variances.copy()
    for position in range(lengths.max(initial=0)):
        cycles = np.flatnonzero(lengths > position)
        steps = paths[offsets[cycles] + position]
        hops = steps + count * (links.ends[1, steps] == agents[cycles])
        agents[cycles] = links.ends[::-1].take(hops)
        turns[:, cycles] = compose(turns.take(cycles, axis=1), rotations.take(hops, axis=1))
        variances[cycles] += links.turn_variances[steps]
    chords = 4 * motions.dot(turns[1:], turns[1:])
    closes = (lengths > 0) & (chords <= RECIPE.link_limit / 2 * variances)
    members = np.concatenate([every, paths])
    cycles = np.concatenate([every, np.repeat(every, lengths)])
    closed, total = motions.sum_groups(members, (closes[cycles], lengths[cycles] > 0), count)
    return closed, total


@compiled_when_hot
def _count_cycles(
    ends: IntArray,
    rotations: FloatArray,
    variances: FloatArray,
    lengths: IntArray,
    paths: IntArray,
    limit: float,
    counts: FloatArray,
) -> None:
    start = 0
    for link in range(len(lengths)):
        path = paths[start : start + lengths[link]]
        start += len(path)
        agent = ends[1, link]
        turn = motions.get_rotation(rotations, link)
        variance = variances[link]
        for step in path:
            hop = motions.get_rotation(rotations, step)
            turn = motions.multiply(turn, motions.invert(hop) if ends[1, step] == agent else hop)
            agent = ends[0, step] + ends[1, step] - agent
            variance += variances[step]
        closes = len(path) > 0 and 4 * motions.dot(turn[1:], turn[1:]) <= limit * variance
        counts[0, link] += closes
        counts[1, link] += len(path) > 0
        for step in path:
            counts[0, step] += closes
            counts[1, step] += 1
