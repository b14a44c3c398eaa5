"""The gossip of frames as one program: spread, interfere, refine.

Each agent holds the common frame's three axes as qubits. A sweep takes this step along each link::

    ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†)        U = cos η · I − i sin η · (u ⊗ u†) SWAP

u is the link's rotation. The *coupling* tan² η is the step size, and each *level* of a link halves
its sin² η. `Weigh` turns a link's residual into a level, and `Purify` makes qubits a frame again.
The program depends on no result, so an engine runs it without its host.

Residuals are squared chords, which are about rad². Only + − × ÷ and √ occur, and integer series,
so all machines plan the same bits.
"""

import functools

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray, series
from tmesh.core.tensor.commands import FRACTION, WEIGHTS
from tmesh.core.tensor.golden.instructions import Instruction, Purify, Read, Sweep, Weigh
from tmesh.core.tensor.golden.purify import UNIT
from tmesh.core.tensor.golden.weigh import RESIDUAL_BITS

#: The weight of each level.
LEVELS = 1 / (1 << np.arange(WEIGHTS))

#: The residual that `Weigh` reports for two frames at a squared chord of 1.
RESIDUAL_UNIT = 2 * UNIT * UNIT

#: The scale of the Geman–McClure loss in each round of the interference, in tolerances.
LOSS_SCALES = (6, 2)


def spread_frame(sweeps: int) -> list[Instruction]:
    """Carry one agent's frame to all others, which start maximally mixed.

    A difference crosses the mesh and settles in so many `sweeps`. Links have their base levels.
    """
    carry: list[Instruction] = [Sweep(plan_couplings(1, 1, max(2 * sweeps // 15, 2))), Purify()]
    return 3 * carry


def interfere(sweeps: int, limit: float) -> list[Instruction]:
    """Let links fade by their residuals, while the loss narrows towards the tolerance `limit`.

    This is iteratively reweighted least squares with graduated non-convexity (Yang, Antonante,
    Tzoumas and Carlone, 2020). A link's weight is (1 + residual / scale²)⁻² times its base weight.
    """
    fading = Sweep(plan_couplings(max(sweeps / 16, 1), 1 / 2, max(sweeps // 6, 3)), is_weighed=True)
    program: list[Instruction] = []
    for scale in LOSS_SCALES:
        bounds = scale * scale * limit * (np.sqrt(np.sqrt(2) / LEVELS) - 1)
        program += [Weigh(encode_thresholds(bounds), adds_base=True), fading, Purify()]
    return program


def refine(couplings: IntArray, limit: float, scale: float) -> list[Instruction]:
    """Spread the noise of each cycle over its links. Report the qubits before and after that.

    Links beyond the `limit` are skipped, and the others have the Cauchy weight
    (1 + residual / `scale`)⁻¹. `plan_settling` gives the `couplings`.
    """
    bounds = np.minimum(scale * (np.sqrt(2) / LEVELS - 1), limit)
    bounds[-1] = limit
    weigh = Weigh(encode_thresholds(bounds))
    return [Read(), weigh, Sweep(couplings, is_weighed=True), Purify(), weigh, Read()]


def limit_decay(program: list[Instruction], stride: int) -> list[Instruction]:
    """Purify at least every `stride` sweeps. Contradictions shorten all vectors in each sweep."""
    limited: list[Instruction] = []
    for instruction in program:
        while isinstance(instruction, Sweep) and len(instruction.couplings) > stride:
            first, rest = np.split(instruction.couplings, [stride])
            limited += [instruction._replace(couplings=first), Purify()]
            instruction = instruction._replace(couplings=rest)
        limited.append(instruction)
    return limited


def plan_settling(sweeps: int, last: float) -> IntArray:
    """Return the couplings of a refinement, which end at `last`.

    Near-swaps come first, and carry a difference across the mesh in a time linear in the distance.
    """
    return plan_couplings(sweeps / 16, last, sweeps)


def encode_thresholds(bounds: FloatArray) -> IntArray:
    """Convert the greatest residual of each level into the thresholds of `Weigh`."""
    return np.minimum(bounds * RESIDUAL_UNIT, (1 << RESIDUAL_BITS) - 1).astype(np.int64)


def plan_couplings(first: float, last: float, count: int) -> IntArray:
    """Return cos η and sin η, (count, 8, 2), for a tan² η that falls from `first` to `last`."""
    tangents = plan_tangents(first, last, count)
    squares = (tangents / (1 + tangents))[:, None] * LEVELS
    couplings = np.sqrt(np.stack([1 - squares, squares], axis=-1))
    return np.rint(couplings * (1 << FRACTION)).astype(np.int64)


@functools.lru_cache
def plan_tangents(first: float, last: float, count: int) -> FloatArray:
    """Return `count` numbers from `first` to `last` with a constant ratio, or `first` alone."""
    start, end = (series.log(round(number * series.ONE)) for number in (first, last))
    ratio = series.exp(abs(start - end) // max(count - 1, 1)) / series.ONE
    factors = [1 / ratio if first > last else ratio] * (count - 1)
    tangents: FloatArray = np.multiply.accumulate([first, *factors])
    tangents.flags.writeable = False  # all callers share it
    return tangents
