"""A short gossip between agents whose frames nearly agree, which tells each how far to turn.

It runs in the common frame: all agents start with equal qubits, and each link carries only its
miss. The host magnifies the misses, so that the core's rounding sets no floor.

Misses and turns are batches (3, …) of the vector parts of quaternions. A link (i, j) with the miss
m fits if j turns by m more than i does.
"""

import functools
import math
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.gossip import LEVELS, colour_links, round_weights
from tmesh.fusion.density.qubits import LENGTH, encode_vectors
from tmesh.fusion.sheaf.motions import (
    Parts,
    add,
    dot,
    get_rotation,
    get_vector,
    multiply,
    normalise,
    put_rotation,
    put_vector,
    subtract,
)
from tmesh.fusion.sheaf.walks import sort_keys
from tmesh.support.compiled import compiled, inlined

#: For each sweep, the sum of tan² η over an agent's links.
STRENGTHS = (2.5, 1.2)

#: So many links sweep together. They fit `ecpix5-tensor`, and a processor's cache.
_BATCH = 8192

_NO_MISSES = np.zeros((3, 0))

#: The greatest miss is magnified to this length, or about 17°.
_MAGNIFIED = 0.15

#: The three Bloch vectors lie 120° apart in one plane. Neighbours' vectors precess about each
#: other, and that turns no frame if the three sum to zero.
_SINE = math.sqrt(0.75)
_VECTORS = LENGTH * np.array([[1, -0.5, -0.5], [0, _SINE, -_SINE], [0, 0, 0]])


class _Batch(NamedTuple):
    """The links of one call of the core, which numbers their agents from 0."""

    links: IntArray  #: in the order of `coloured`
    agents: IntArray
    coloured: ColouredLinks


class ShortGossip:
    """The schedule of a few sweeps, along links with `shares` (m,) of their agents' attention."""

    def __init__(self, ends: IntArray, shares: FloatArray, agents: int, core: CountingCore) -> None:
        greatest = shares.max(initial=0) or 1.0
        levels = round_weights(shares / greatest)
        used, numbers = np.flatnonzero(levels < WEIGHTS), np.full(agents, -1)
        rotations = np.empty((min(len(used), _BATCH), 4), np.int64)
        self._core, self._ends, self._batches = core, ends, list[_Batch]()
        for start in range(0, len(used), _BATCH):
            links = used[start : start + _BATCH]
            pairs, members = ends.take(links, axis=1), np.empty(2 * len(links), np.int64)
            members = members[: _renumber_ends(pairs.reshape(-1), numbers, members)].copy()
            colours = colour_links(pairs, len(members))
            order = sort_keys(colours, colours.max() + 1)
            links, pairs = links[order], pairs.T.take(order, axis=0)
            coloured = ColouredLinks(pairs, rotations[: len(links)], colours[order], levels[links])
            self._batches.append(_Batch(links, members, coloured))
        tangents = np.outer(STRENGTHS, greatest * LEVELS)
        self._couplings = core.quantise(np.sqrt([1 / (1 + tangents), tangents / (1 + tangents)]))

    def spread_misses(self, turns: FloatArray, misses: FloatArray = _NO_MISSES) -> None:
        """Gossip, and add each agent's result to its `turns` (3, n).

        A link misses by the step between its ends' turns, and by its own `misses` (3, m) if given.
        """
        one, equal = 2.0**self._core.f, _encode_start(self._core.f)
        for links, agents, coloured in self._batches:
            steps = np.empty((3, len(links)))
            if gain := _magnify_misses(
                self._ends, links, misses, turns, steps, one, coloured.rotations
            ):
                qubits = self._core.run_sweeps(equal[: len(agents)], coloured, self._couplings)
                qubits = np.ascontiguousarray(qubits).reshape(-1, 3, 8)
                _add_turns(agents, qubits, 1 / (gain * one * LENGTH), turns)


@functools.cache
def _encode_start(f: int) -> IntArray:
    return np.tile(encode_vectors(_VECTORS, f), (2 * _BATCH, 1, 1, 1, 1))


def apply_turns(turns: FloatArray, frames: FloatArray) -> FloatArray:
    """Return the `frames` (4, n) after the `turns` (3, n)."""
    turned = np.empty(frames.shape)
    _apply_turns(turns, frames, turned)
    return turned


@inlined
def find_step(ends: IntArray, turns: FloatArray, link: int) -> Parts:
    """Return the miss that `turns` add to a link."""
    return subtract(get_vector(turns, ends[0, link]), get_vector(turns, ends[1, link]))


@compiled
def _apply_turns(turns: FloatArray, frames: FloatArray, out: FloatArray) -> None:
    for agent in range(out.shape[1]):
        x, y, z = get_vector(turns, agent)
        put_rotation(out, agent, normalise(multiply((1.0, x, y, z), get_rotation(frames, agent))))


@compiled
def _renumber_ends(ends: IntArray, numbers: IntArray, agents: IntArray) -> int:
    """Replace `ends` by indices into `agents`, and count those. `numbers` starts and ends as −1."""
    count = 0
    for index in range(len(ends)):
        if numbers[ends[index]] < 0:
            numbers[ends[index]], agents[count], count = count, ends[index], count + 1
        ends[index] = numbers[ends[index]]
    for index in range(count):
        numbers[agents[index]] = -1
    return count


@compiled
def _magnify_misses(
    ends: IntArray,
    links: IntArray,
    misses: FloatArray,
    turns: FloatArray,
    steps: FloatArray,
    one: float,
    rotations: IntArray,
) -> float:
    """Write the misses as the core's `rotations`, and return their gain; 0 if none misses."""
    greatest = 0.0
    for row in range(len(links)):
        step = find_step(ends, turns, links[row])
        step = add(step, get_vector(misses, links[row])) if misses.size else step
        put_vector(steps, row, step)
        greatest = max(greatest, dot(step, step))
    gain = _MAGNIFIED / np.sqrt(greatest) if greatest > 0 else 0.0
    for row in range(len(links)):
        x, y, z = get_vector(steps, row)
        rotation = normalise((1.0, gain * x, gain * y, gain * z))
        for part in range(4):
            rotations[row, part] = np.rint(one * rotation[part])
    return gain


@compiled
def _add_turns(agents: IntArray, qubits: IntArray, factor: float, turns: FloatArray) -> None:
    """Add the small turn that takes each agent's Bloch vectors back to `_VECTORS`."""
    for row in range(len(agents)):
        agent, a, b, c = agents[row], qubits[row, 0], qubits[row, 1], qubits[row, 2]
        heights = a[0] - a[6], b[0] - b[6], c[0] - c[6]
        turns[0, agent] += factor / 3 * _SINE * (heights[2] - heights[1])
        turns[1, agent] += factor / 3 * (heights[0] - (heights[1] + heights[2]) / 2)
        turns[2, agent] += factor / 3 * (_SINE * (b[4] - c[4]) + (b[5] + c[5]) / 2 - a[5])
