"""Draws the inputs of the tensor engine's blocks, with their exact outputs.

Operands are ordinary, extreme, or close calls for a rounding or a clip. A bench has 1, 4 or 8 lanes
of the MAC, which means a step every 16, 4 or 2 cycles.
"""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.commands import FRACTION, WEIGHTS, WIDTH
from tmesh.core.tensor.golden import algebra, kronecker, weigh
from tmesh.core.tensor.golden.purify import HALF, UNIT
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_hw.ip.patient import PatientBlock
from tmesh_sim import operands
from tmesh_sim.payload_rows import rows

Vectors = tuple[IntArray, IntArray]


def _choose_rows(rng: np.random.Generator, *choices: IntArray | FloatArray) -> Any:
    """Take each row from one of `choices` at random."""
    return np.stack(choices)[
        rng.integers(len(choices), size=len(choices[0])), range(len(choices[0]))
    ]


def draw_factors(
    rng: np.random.Generator, general: BoolArray, f: int = FRACTION
) -> tuple[IntArray, IntArray]:
    """Draw two packed factors (n, 4) for each Kronecker product, which may be `general`."""
    n = len(general)
    same, partners = operands.near_ties(rng, n, 2, f - 1 + general)
    limits = np.stack(operands.at_limits(rng, n, 4, f), axis=1)
    limits[:, 0] >>= 1 - general[:, None]
    a, b = _choose_rows(
        rng,
        pack_hermitian(operands.states(rng, 2 * n, f)).reshape(n, 2, 4),
        operands.integers(rng, (n, 2, 4), f + 2),
        np.stack([np.tile(same, 2), partners.reshape(n, 4)], axis=1),
        limits,
        limits << 1 - general[:, None, None],
    ).swapaxes(0, 1)
    return a, np.clip(b, -2 << f, (2 << f) - 1)


def draw_kronecker(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of factors for both kinds of product."""
    general = rng.random(n) < 0.5
    sent = rows(*draw_factors(rng, general, dut.block.format.f), general)
    return sent, dut.model(sent)


def draw_conjugations(
    rng: np.random.Generator, n: int, f: int = FRACTION
) -> tuple[IntArray, IntArray]:
    """Draw operators and the joint states that they conjugate."""
    a, b = (operands.states(rng, n, f) for _ in range(2))
    physical = operands.operators(rng, n, f), kronecker.kron(a, b, f, fine=True)[0]
    # One entry of T is at the edge of its format, or of the slack beyond it.
    factors = operands.at_limits(rng, n, 2, f)
    sparse, (i, k, j) = np.zeros((2, n, 4, 4, 2), dtype=np.int64), rng.integers(0, 4, (3, n))
    sparse[0, range(n), i, k], sparse[1, range(n), k, j] = factors[1], factors[0]
    wild = operands.integers(rng, (n, 2, 4, 4, 2), f + 2)
    # Row k of X brings one part of each entry in row i of T close to a tie.
    close, row = rng.integers(-1 << f - 1, 1 << f - 1, (2, n, 4, 4, 2)), (np.arange(n), i)
    close[0] |= 1
    close[1, range(n), k] = close[1, :, range(4), range(4), 1] = 0
    part, shift = rng.integers(0, 2, n), np.array(f)
    rest, odd = algebra.matmul(*close)[*row, :, part], close[0, *row, k, part, None]
    close[1, range(n), k, :, 0] = operands.near_tie(rng, odd, rest, shift)
    choices = np.stack(physical, axis=1), wild, wild >> 2, *np.swapaxes([sparse, close], 1, 2)
    u, x = _choose_rows(rng, *choices).swapaxes(0, 1)
    return u, x


def draw_mac(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw conjugations, of which some have saturated before."""
    u, x = draw_conjugations(rng, n, dut.block.format.f)
    sent = rows(x, rng.random(n) < 0.1, u)
    return sent, dut.model(sent)


def draw_partial_trace(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw joint states of all sizes."""
    sent = rows(
        operands.integers(rng, (n, 12), dut.block.format.joint_width), rng.integers(0, 2, n)
    )
    return sent, dut.model(sent)


def draw_traces(rng: np.random.Generator, n: int, width: int) -> IntArray:
    """Draw pairs of packed matrices (n, 2, 4) with traces of all sizes, in `width` bits."""
    states = pack_hermitian(operands.states(rng, 2 * n, FRACTION)).reshape(n, 2, 4)
    # Traces of any size, and powers of two with their neighbours.
    traces = (states * 2.0 ** rng.uniform(8, 19, (n, 1, 1))).astype(np.int64)
    edges = states << rng.integers(8, 20, (n, 1, 1))
    edges[:, :, 0] += rng.integers(-1, 2, (n, 1)) << rng.integers(0, 24, (n, 1))
    wild = operands.integers(rng, (n, 2, 4), width)
    wild >>= rng.integers(0, 16, (n, 1, 1))
    return _choose_rows(rng, traces, edges, wild)


def draw_normalise(dut: PatientBlock, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of states with traces of all sizes."""
    given, flags = draw_traces(rng, n, dut.block.format.trace_width), rng.random(n) < 0.1
    result = dut.block.model(given)
    notes = result.weight, result.saturated | flags, result.vanished
    return rows(given, flags), rows(pack_hermitian(result.states), *notes)


def draw_step(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs, over half of them density matrices, with their results under the identity."""
    f = dut.block.format.f
    physical = pack_hermitian(operands.states(rng, 2 * n, f)).reshape(n, 8)
    sent = _choose_rows(rng, physical, rows(*draw_factors(rng, np.zeros(n, np.bool_), f)))
    return sent, dut.model(sent)


def draw_jacobi(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw four runs of matrices for each of the four tasks, in any order."""
    runs, count = [], max(n // 16, 2)
    for task in rng.permutation(16) % 4:
        x, size = operands.integers(rng, (count, 4, 4, 2), WIDTH), 2 if task % 2 else 4
        x[:, :size, :size] = operands.draw_solver_inputs(rng, count, size, FRACTION)
        runs.append(rows(pack_hermitian(x), np.tile([task % 2, task // 2], (count, 1))))
    sent = np.concatenate(runs)
    return sent, dut.model(sent)


def draw_agents(rng: np.random.Generator, n: int) -> IntArray:
    """Draw the packed qubits (n, 3, 4) of agents to purify."""
    shape = n, AXES, AXES
    frames = np.linalg.qr(rng.normal(size=shape)).Q  # of both hands
    skewed = frames + rng.normal(size=shape) * 2 ** rng.uniform(-12, 1, (n, 1, 1))
    directions = skewed / np.linalg.norm(skewed, axis=(1, 2), keepdims=True)
    # The gain's table ends at a norm of 4, where the flag rises.
    lengths = 2 ** rng.uniform(-12, 3, n), rng.uniform(0, 4, n), rng.uniform(3.9999, 4.0001, n)
    norms = UNIT * _choose_rows(rng, *lengths, lengths[0])[:, None, None]
    z, re, im = np.moveaxis(np.rint(directions * norms).astype(np.int64), -1, 0)
    qubits = np.stack([HALF + z + rng.integers(0, 2, z.shape), HALF - z, re, im], axis=-1)
    # Multiples of a large power of two give ties.
    coarse = qubits & -1 << rng.integers(6, 13, (n, 1, 1))
    return _choose_rows(rng, qubits, qubits, coarse, operands.integers(rng, qubits.shape, WIDTH))


def draw_purify(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw agents whose vectors have any length and skew."""
    sent = rows(draw_agents(rng, n))
    return sent, dut.model(sent)


class WeighedLinks(NamedTuple):
    """The operands of a `tmesh_sim.loop_adapters.WholeWeigh`."""

    own: IntArray
    carried: IntArray
    flags: IntArray
    thresholds: IntArray
    pauses: IntArray


def draw_links(rng: np.random.Generator, n: int) -> WeighedLinks:
    """Draw links to weigh. The last third has no pauses and equal thresholds, for the full rate."""
    shape, hurried = (n, AXES, 4), slice(2 * n // 3, None)
    own, wild = (operands.integers(rng, shape, WIDTH) for _ in range(2))
    close = operands.integers(rng, shape, WIDTH - 1) >> rng.integers(0, WIDTH - 1, (n, 1, 1))
    limits = rng.choice([-1, 1], shape) * (1 << FRACTION) + rng.integers(-1, 2, shape)
    edges = np.where(rng.random(shape) < 0.1, limits, close)
    carried = _choose_rows(rng, wild, own + close, own + close, own + edges)
    carried = carried.clip(-2 << FRACTION, (2 << FRACTION) - 1)

    # A threshold equals the residual, or misses it by a power of two.
    residuals, _ = weigh.measure_residuals(own, carried)
    is_below = rng.permuted(np.arange(WEIGHTS) < rng.integers(WEIGHTS + 1, size=(n, 1)), axis=1)
    bits = rng.integers(weigh.RESIDUAL_BITS, size=is_below.shape)
    misses = 1 << bits * rng.integers(0, 2, bits.shape)
    thresholds = residuals[:, None] + np.where(is_below, -misses, misses & ~1)
    thresholds[hurried] = 2 ** rng.uniform(0, weigh.RESIDUAL_BITS, WEIGHTS)
    flags, pauses = (
        rng.integers(limit, size=(n, AXES)) * (rng.random((n, AXES)) < 0.3) for limit in (4, 16)
    )
    pauses[hurried] = 0
    thresholds = thresholds.clip(0, (1 << weigh.RESIDUAL_BITS) - 1)
    return WeighedLinks(own, carried, flags, thresholds, pauses)


def draw_weigh(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw links with residuals of all sizes, and thresholds close to them."""
    sent = rows(*draw_links(rng, n))
    return sent, dut.model(sent)
