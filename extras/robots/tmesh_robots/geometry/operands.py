"""Checks of the geometry unit's integer operands. Compiled kernels and gateware rely on them."""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput


def check_array(name: str, value: IntArray, q: Q, *shape: int) -> IntArray:
    """Return `value` as a contiguous array (m, *shape) of integers that fit the format `q`."""
    array = q.fitting(name, value)
    if not array.ndim or array.shape[1:] != shape:
        expected = ", ".join(["m", *map(str, shape)])
        raise InvalidInput(f"{name} must have shape ({expected}), not {array.shape}")
    return np.ascontiguousarray(array)


def check_pairs(a: IntArray, b: IntArray, q: Q, size: int) -> tuple[IntArray, IntArray]:
    """Return `a` and `b` as equally many vectors (m, `size`) in the format `q`."""
    a, b = check_array("a", a, q, size), check_array("b", b, q, size)
    if a.shape != b.shape:
        raise InvalidInput(f"b must have the shape of a, {a.shape}, not {b.shape}")
    return a, b


def check_links(links: ColouredLinks, agents: int, q: Q) -> ColouredLinks:
    """Return `links` with contiguous arrays, if they are a valid colouring of links of `agents`."""
    pairs = checks.numbered("links", checks.rows("links", links.pairs, 2), agents, "agents")
    rotations = check_array("rotations", links.rotations, q, 4)
    colours = checks.column("colours", links.colours)
    if not len(pairs) == len(rotations) == len(colours):
        raise InvalidInput(f"each of the {len(pairs)} links must have a rotation and a colour")
    if np.any(colours[1:] < colours[:-1]):
        raise InvalidInput("colours must ascend")
    pairs, colours = to_plain(pairs), to_plain(colours)
    if (repeated := _find_repeated(pairs, colours, np.full(agents, -1))) >= 0:
        raise InvalidInput(f"links of one colour name agent {repeated} twice")
    return ColouredLinks(pairs, rotations, colours)


@compiled
def _find_repeated(pairs: IntArray, colours: IntArray, latest: IntArray) -> int:
    """Return an agent that two ends of one colour name, or −1. `latest` gets each agent's link."""
    first = 0
    for link in range(len(pairs)):
        if colours[link] != colours[first]:
            first = link
        for agent in (pairs[link, 0], pairs[link, 1]):
            if latest[agent] >= first:
                return int(agent)
            latest[agent] = link
    return -1


def check_sets(weights: IntArray, starts: IntArray, pairs: int, q: Q) -> tuple[IntArray, IntArray]:
    """Return the `weights` and `starts` of ALIGN, if they divide `pairs` pairs into valid sets."""
    weights, starts = check_array("weights", weights, q), checks.column("starts", starts)
    if len(weights) != pairs:
        raise InvalidInput(f"weights must have shape ({pairs},), not {weights.shape}")
    if not (len(starts) and starts[0] == starts.min() == 0 and starts[-1] == pairs):
        raise InvalidInput(f"starts must run from 0 to {pairs}, the number of pairs")
    sizes = np.diff(starts)
    if len(wrong := sizes[(sizes < 1) | (sizes > MAX_PAIRS)]):
        raise InvalidInput(f"starts: a set must have 1 to {MAX_PAIRS} pairs, not {wrong[0]}")
    if np.any(weights < 0) or np.any(np.add.reduceat(weights, starts[:-1]) != 1 << q.f):
        raise InvalidInput(f"weights must not be negative, and must sum to {1 << q.f} in each set")
    return weights, np.ascontiguousarray(starts)
