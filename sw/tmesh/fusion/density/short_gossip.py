"""A short gossip between agents whose frames nearly agree, which tells each how far to turn.

It runs in the common frame: all agents start with equal qubits, and each link carries only its
miss. The host magnifies the misses, so that the core's rounding sets no floor.

Misses and turns are batches (3, …) of the vector parts of quaternions. A link (i, j) with the miss
m fits if j turns by m more than i does.
"""

import math

import numpy as np

from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.tensor import WEIGHTS
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.gossip import LEVELS, colour_links, round_weights
from tmesh.fusion.density.qubits import LENGTH, encode_vectors
from tmesh.fusion.sheaf.motions import (
    dot,
    get_rotation,
    get_vector,
    multiply,
    normalise,
    put_rotation,
)
from tmesh.fusion.sheaf.walks import sort_keys
from tmesh.support.compiled import compiled

#: For each sweep, the sum of tan² η over an agent's links.
STRENGTHS = (2.5, 1.2)

#: The greatest miss is magnified to this length, or about 17°.
_MAGNIFIED = 0.15

#: The three Bloch vectors lie 120° apart in one plane. Neighbours' vectors precess about each
#: other, and that turns no frame if the three sum to zero.
_SINE = math.sqrt(0.75)
_VECTORS = LENGTH * np.array([[1, -0.5, -0.5], [0, _SINE, -_SINE], [0, 0, 0]])


class ShortGossip:
    """The schedule of a few sweeps, along links with `shares` (m,) of their agents' attention."""

    def __init__(self, ends: IntArray, shares: FloatArray, agents: int, core: CountingCore) -> None:
        greatest = shares.max(initial=0) or 1.0
        levels = round_weights(shares / greatest)
        used = np.flatnonzero(levels < WEIGHTS)
        colours = colour_links(ends.take(used, axis=1), agents)
        order = sort_keys(colours, colours.max(initial=0) + 1)
        self._core, self._order = core, used[order]
        pairs, rotations = ends.take(self._order, axis=1).T.copy(), np.empty((len(used), 4), int)
        self._links = ColouredLinks(pairs, rotations, colours[order], levels[self._order])
        tangents = np.outer(STRENGTHS, greatest * LEVELS)
        self._couplings = core.quantise(np.sqrt([1 / (1 + tangents), tangents / (1 + tangents)]))
        self._qubits = np.tile(encode_vectors(_VECTORS, core.f), (agents, 1, 1, 1, 1))

    def spread_misses(self, misses: FloatArray, turns: FloatArray) -> None:
        """Gossip along links with `misses` (3, m), and add each agent's turn to `turns` (3, n)."""
        one = 2.0**self._core.f
        if gain := _magnify_misses(misses, self._order, one, self._links.rotations):
            qubits = self._core.run_sweeps(self._qubits, self._links, self._couplings)
            _add_turns(qubits.reshape(-1, 3, 8), 1 / (gain * one * LENGTH), turns)


def apply_turns(turns: FloatArray, frames: FloatArray) -> FloatArray:
    """Return the `frames` (4, n) after the `turns` (3, n)."""
    turned = np.empty(frames.shape)
    _apply_turns(turns, frames, turned)
    return turned


@compiled
def _apply_turns(turns: FloatArray, frames: FloatArray, out: FloatArray) -> None:
    for agent in range(out.shape[1]):
        x, y, z = get_vector(turns, agent)
        put_rotation(out, agent, normalise(multiply((1.0, x, y, z), get_rotation(frames, agent))))


@compiled
def _magnify_misses(misses: FloatArray, order: IntArray, one: float, rotations: IntArray) -> float:
    """Write the misses as the core's `rotations`, and return their gain; 0 if none misses."""
    greatest = 0.0
    for link in order:
        greatest = max(greatest, dot(get_vector(misses, link), get_vector(misses, link)))
    gain = _MAGNIFIED / np.sqrt(greatest) if greatest > 0 else 0.0
    for row in range(len(order)):
        x, y, z = get_vector(misses, order[row])
        rotation = normalise((1.0, gain * x, gain * y, gain * z))
        for part in range(4):
            rotations[row, part] = np.rint(one * rotation[part])
    return gain


@compiled
def _add_turns(qubits: IntArray, factor: float, turns: FloatArray) -> None:
    """Add the small turn that takes each agent's Bloch vectors back to `_VECTORS`."""
    for agent in range(len(qubits)):
        a, b, c = qubits[agent, 0], qubits[agent, 1], qubits[agent, 2]
        heights = a[0] - a[6], b[0] - b[6], c[0] - c[6]
        turns[0, agent] += factor / 3 * _SINE * (heights[2] - heights[1])
        turns[1, agent] += factor / 3 * (heights[0] - (heights[1] + heights[2]) / 2)
        turns[2, agent] += factor / 3 * (_SINE * (b[4] - c[4]) + (b[5] + c[5]) / 2 - a[5])
