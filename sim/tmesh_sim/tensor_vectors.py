"""Draws the inputs of the tensor engine's blocks, with their exact outputs.

Operands are ordinary, extreme, or close calls for a rounding or a clip. A bench has 1, 4 or 8 lanes
of the MAC, which means a step every 16, 4 or 2 cycles.
"""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_hw.ip.patient import PatientBlock
from tmesh_hw.tensor.formats import JOINT_WIDTH, TRACE_WIDTH
from tmesh_sim import operands
from tmesh_sim.payload_rows import rows

Vectors = tuple[IntArray, IntArray]


def _choose_rows(rng: np.random.Generator, *choices: IntArray) -> IntArray:
    """Take each row from one of `choices` at random."""
    return np.stack(choices)[
        rng.integers(len(choices), size=len(choices[0])), range(len(choices[0]))
    ]


def draw_factors(rng: np.random.Generator, general: BoolArray) -> tuple[IntArray, IntArray]:
    """Draw two packed factors (n, 4) for each Kronecker product, which may be `general`."""
    n = len(general)
    same, partners = operands.near_ties(rng, n, 2, FRACTION - 1 + general)
    limits = np.stack(operands.at_limits(rng, n, 4, FRACTION), axis=1)
    limits[:, 0] >>= 1 - general[:, None]
    a, b = _choose_rows(
        rng,
        pack_hermitian(operands.states(rng, 2 * n, FRACTION)).reshape(n, 2, 4),
        operands.integers(rng, (n, 2, 4), WIDTH),
        np.stack([np.tile(same, 2), partners.reshape(n, 4)], axis=1),
        limits,
        limits << 1 - general[:, None, None],
    ).swapaxes(0, 1)
    return a, np.clip(b, -2 << FRACTION, (2 << FRACTION) - 1)


def draw_kronecker(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of factors for both kinds of product."""
    general = rng.random(n) < 0.5
    sent = rows(*draw_factors(rng, general), general)
    return sent, dut.model(sent)


def draw_conjugations(rng: np.random.Generator, n: int) -> tuple[IntArray, IntArray]:
    """Draw operators and the joint states that they conjugate."""
    a, b = (operands.states(rng, n, FRACTION) for _ in range(2))
    physical = operands.operators(rng, n, FRACTION), fixed.kron(a, b, FRACTION, fine=True)[0]
    # One entry of T is at the edge of its format, or of the slack beyond it.
    factors = operands.at_limits(rng, n, 2, FRACTION)
    sparse, (i, k, j) = np.zeros((2, n, 4, 4, 2), dtype=np.int64), rng.integers(0, 4, (3, n))
    sparse[0, range(n), i, k], sparse[1, range(n), k, j] = factors[1], factors[0]
    wild = operands.integers(rng, (n, 2, 4, 4, 2), WIDTH)
    # Row k of X brings one part of each entry in row i of T close to a tie.
    close, row = rng.integers(-1 << 15, 1 << 15, (2, n, 4, 4, 2)), (np.arange(n), i)
    close[0] |= 1
    close[1, range(n), k] = close[1, :, range(4), range(4), 1] = 0
    part, shift = rng.integers(0, 2, n), np.array(FRACTION)
    rest, odd = fixed.matmul(*close)[*row, :, part], close[0, *row, k, part, None]
    close[1, range(n), k, :, 0] = operands.near_tie(rng, odd, rest, shift)
    choices = np.stack(physical, axis=1), wild, wild >> 2, *np.swapaxes([sparse, close], 1, 2)
    u, x = _choose_rows(rng, *choices).swapaxes(0, 1)
    return u, x


def draw_mac(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw conjugations, of which some have saturated before."""
    u, x = draw_conjugations(rng, n)
    sent = rows(x, rng.random(n) < 0.1, u)
    return sent, dut.model(sent)


def draw_partial_trace(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw joint states of all sizes."""
    sent = rows(operands.integers(rng, (n, 12), JOINT_WIDTH), rng.integers(0, 2, n))
    return sent, dut.model(sent)


def draw_normalise(dut: PatientBlock, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of states with traces of all sizes."""
    states = pack_hermitian(operands.states(rng, 2 * n, FRACTION)).reshape(n, 2, 4)
    # Traces of any size, and powers of two with their neighbours.
    traces = (states * 2.0 ** rng.uniform(8, 19, (n, 1, 1))).astype(np.int64)
    edges = states << rng.integers(8, 20, (n, 1, 1))
    edges[:, :, 0] += rng.integers(-1, 2, (n, 1)) << rng.integers(0, 24, (n, 1))
    wild = operands.integers(rng, (n, 2, 4), TRACE_WIDTH) >> rng.integers(0, 16, (n, 1, 1))
    given, flags = _choose_rows(rng, traces, edges, wild), rng.random(n) < 0.1
    result = dut.block.model(given)
    notes = result.weight, result.saturated | flags, result.vanished
    return rows(given, flags), rows(pack_hermitian(result.states), *notes)


def draw_step(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs, over half of them density matrices, with their results under the identity."""
    physical = pack_hermitian(operands.states(rng, 2 * n, FRACTION)).reshape(n, 8)
    sent = _choose_rows(rng, physical, rows(*draw_factors(rng, np.zeros(n, np.bool_))))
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
