"""The smoother: a short gossip between agents whose frames nearly agree.

It diffuses residuals as a few sweeps of relaxation do, and gives each agent a correction. It runs
in the common frame: all agents start with equal qubits, and each link carries only its residual.
The host magnifies the residuals, so that the core's rounding sets no floor.

Residuals and corrections are batches (3, …) of the vector parts of quaternions. A link (i, j) with
the residual r fits if j's correction exceeds i's by r.
"""

import functools
import math
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.calls.unit import SweepPlan
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.loop import LEVELS
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gossip.qubits import LENGTH, encode_vectors
from tmesh.fusion.density.gossip.sweeps import colour_links, round_weights
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.graphs.walks import sort_keys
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
from tmesh.support.compiled import compiled_when_hot, inlined

#: This many links sweep together. They fit `ecpix5-tensor`, and a processor's cache.
_BATCH = 8192

_NO_RESIDUALS = np.zeros((3, 0))

#: The greatest residual is magnified to this length, or about 17°.
_MAGNIFIED = 0.15

#: The three Bloch vectors lie 120° apart in one plane. Neighbours' vectors precess about each
#: other, and that rotates no frame if the three sum to zero.
_SINE = math.sqrt(0.75)
_VECTORS = LENGTH * np.array([[1, -0.5, -0.5], [0, _SINE, -_SINE], [0, 0, 0]])


class _Batch(NamedTuple):
    """The links of one call of the core, which numbers their agents from 0."""

    links: IntArray  #: in the order of the `plan`
    agents: IntArray
    plan: SweepPlan


class GossipSmoother:
    """The schedule of a few sweeps, along links with `shares` (m,) of their agents' weights."""

    def __init__(self, ends: IntArray, shares: FloatArray, agents: int, core: FusionCore) -> None:
        greatest = shares.max(initial=0) or 1.0
        weight_codes = round_weights(shares / greatest)
        used = np.flatnonzero(weight_codes < WEIGHTS)
        numbers = np.full(agents, -1)
        rotations = np.empty((min(len(used), _BATCH), 4), np.int64)
        self._core = core
        self._ends = ends
        self._batches = list[_Batch]()
        for start in range(0, len(used), _BATCH):
            links = used[start : start + _BATCH]
            pairs = ends.take(links, axis=1)
            members = np.empty(2 * len(links), np.int64)
            members = members[: _renumber_ends(pairs.reshape(-1), numbers, members)].copy()
            colours = colour_links(pairs, len(members))
            order = sort_keys(colours, int(colours.max()) + 1)
            links = links[order]
            pairs = pairs.T.take(order, axis=0)
            coloured = ColouredLinks(
                pairs, rotations[: len(links)], colours[order], weight_codes[links]
            )
            self._batches.append(_Batch(links, members, core.plan_sweeps(len(members), coloured)))
        tangents = np.outer(THRESHOLDS.smoother_couplings, greatest * LEVELS)
        self._couplings = core.quantise(np.sqrt([1 / (1 + tangents), tangents / (1 + tangents)]))

    def smooth_corrections(
        self, corrections: FloatArray, residuals: FloatArray = _NO_RESIDUALS
    ) -> None:
        """Gossip, and add each agent's result to its `corrections` (3, n).

        Each link carries the difference of its ends' corrections, plus any `residuals` (3, m).
        """
        one = 2.0**self._core.f
        start = _encode_start(self._core.f)
        for links, agents, plan in self._batches:
            differences = np.empty((3, len(links)))
            gain = _magnify_residuals(
                self._ends, links, residuals, corrections, differences, one, plan.links.rotations
            )
            if gain:
                qubits = self._core.run_plan(plan, start[: len(agents)], self._couplings)
                _add_corrections(agents, qubits, 1 / (gain * one * LENGTH), corrections)


@functools.cache
def _encode_start(f: int) -> IntArray:
    return np.tile(encode_vectors(_VECTORS, f), (2 * _BATCH, 1, 1))


def apply_corrections(corrections: FloatArray, frames: FloatArray) -> FloatArray:
    """Return the `frames` (4, n) after the `corrections` (3, n)."""
    corrected = np.empty(frames.shape)
    _apply_corrections(corrections, frames, corrected)
    return corrected


@inlined
def subtract_ends(ends: IntArray, corrections: FloatArray, link: int) -> Parts:
    """Return the residual that `corrections` add to a link."""
    return subtract(get_vector(corrections, ends[0, link]), get_vector(corrections, ends[1, link]))


@compiled_when_hot
def _apply_corrections(corrections: FloatArray, frames: FloatArray, out: FloatArray) -> None:
    for agent in range(out.shape[1]):
        x, y, z = get_vector(corrections, agent)
        put_rotation(out, agent, normalise(multiply((1.0, x, y, z), get_rotation(frames, agent))))


@compiled_when_hot
def _renumber_ends(ends: IntArray, numbers: IntArray, agents: IntArray) -> int:
    """Replace `ends` by indices into `agents`, and count those. `numbers` starts and ends as −1."""
    count = 0
    for index in range(len(ends)):
        if numbers[ends[index]] < 0:
            numbers[ends[index]] = count
            agents[count] = ends[index]
            count += 1
        ends[index] = numbers[ends[index]]
    for index in range(count):
        numbers[agents[index]] = -1
    return count


@compiled_when_hot
def _magnify_residuals(
    ends: IntArray,
    links: IntArray,
    residuals: FloatArray,
    corrections: FloatArray,
    differences: FloatArray,
    one: float,
    rotations: IntArray,
) -> float:
    """Write the residuals as the core's `rotations`, and return their gain; 0 if all are 0."""
    greatest = 0.0
    for row in range(len(links)):
        difference = subtract_ends(ends, corrections, links[row])
        if residuals.size:
            difference = add(difference, get_vector(residuals, links[row]))
        put_vector(differences, row, difference)
        greatest = max(greatest, dot(difference, difference))
    gain = _MAGNIFIED / np.sqrt(greatest) if greatest > 0 else 0.0
    for row in range(len(links)):
        x, y, z = get_vector(differences, row)
        rotation = normalise((1.0, gain * x, gain * y, gain * z))
        for part in range(4):
            rotations[row, part] = np.rint(one * rotation[part])
    return gain


@compiled_when_hot
def _add_corrections(
    agents: IntArray, qubits: IntArray, factor: float, corrections: FloatArray
) -> None:
    """Add the small rotation that takes each agent's Bloch vectors back to `_VECTORS`."""
    for row in range(len(agents)):
        agent = agents[row]
        a = qubits[row, 0]
        b = qubits[row, 1]
        c = qubits[row, 2]
        heights = a[0] - a[1], b[0] - b[1], c[0] - c[1]
        corrections[0, agent] += factor / 3 * _SINE * (heights[2] - heights[1])
        corrections[1, agent] += factor / 3 * (heights[0] - (heights[1] + heights[2]) / 2)
        corrections[2, agent] += factor / 3 * (_SINE * (b[2] - c[2]) - (b[3] + c[3]) / 2 + a[3])
