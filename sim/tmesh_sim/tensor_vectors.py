"""Draws the inputs of the tensor engine's blocks, with their exact outputs.

`tmesh_sim.vectors` pairs each function with its block, and the cocotb bench
`tmesh_sim.benches.stream_bench` sends the inputs and compares the outputs.

Operands are ordinary, extreme, or close calls for a rounding or a clip. A bench has 1, 4 or 8 lanes
of the MAC, which means a step every 16, 4 or 2 cycles.
"""

import numpy as np

from tmesh.core.golden import fixed
from tmesh.core.golden.quads import pack_hermitian, pack_vectors, unpack_hermitian
from tmesh.core.isa.tensor import FRACTION, WIDTH
from tmesh.core.numeric import IntArray
from tmesh_hw.tensor.formats import JOINT_WIDTH, TRACE_WIDTH
from tmesh_sim import operands
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_adapters import PatientBlock, PatientJacobi

Vectors = tuple[IntArray, IntArray]


def _choose_rows(rng: np.random.Generator, *choices: IntArray) -> IntArray:
    """Take each row from one of `choices` at random."""
    return np.stack(choices)[
        rng.integers(len(choices), size=len(choices[0])), range(len(choices[0]))
    ]


def draw_kronecker(dut: PatientBlock, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of factors for both kinds of product."""
    general = rng.integers(0, 2, n)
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
    b = np.clip(b, -2 << FRACTION, (2 << FRACTION) - 1)
    k, k_flag = dut.block.model(a, b)
    left, right = (np.stack([x, 0 * x], axis=1).reshape(n, 2, 2, 2) for x in (a, b))
    product, row_flag = fixed.kron(left, right, FRACTION, fine=False)
    k, row = k * (1 - general)[:, None, None, None], product[:, 0] * general[:, None, None]
    return rows(a, b, general), rows(k, row, np.where(general, row_flag, k_flag))


def draw_mac(dut: PatientBlock, rng: np.random.Generator, n: int) -> Vectors:
    """Draw operators and the joint states that they conjugate."""
    a, b = (operands.states(rng, n, FRACTION) for _ in range(2))
    physical = operands.operators(rng, n, FRACTION), fixed.kron(a, b, FRACTION, fine=True)[0]
    # One entry of T is at the edge of its format, or of the slack beyond it.
    factors = operands.at_limits(rng, n, 2, FRACTION)
    sparse, (i, k, j) = np.zeros((2, n, 4, 4, 2), dtype=np.int64), rng.integers(0, 4, (3, n))
    sparse[0, range(n), i, k], sparse[1, range(n), k, j] = factors[1], factors[0]
    wild = operands.integers(rng, (n, 2, 4, 4, 2), WIDTH)
    choices = np.stack(physical, axis=1), wild, wild >> 2, sparse.swapaxes(0, 1)
    u, x = _choose_rows(rng, *choices).swapaxes(0, 1)
    flags, real = rng.random(n) < 0.1, 1 - np.eye(4, dtype=np.int64)[..., None] * [0, 1]
    y, saturated = dut.block.model(u, x * real)
    return rows(x, flags, u), rows(y, saturated | flags)


def draw_partial_trace(dut: PatientBlock, rng: np.random.Generator, n: int) -> Vectors:
    """Draw joint states of all sizes."""
    y, flags = operands.integers(rng, (n, 16), JOINT_WIDTH), rng.integers(0, 2, n)
    return rows(y[:, :12], flags), rows(dut.block.model(unpack_hermitian(y)), flags)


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


def draw_jacobi(dut: PatientJacobi, rng: np.random.Generator, n: int) -> Vectors:
    """Draw four parts of equal lengths, each with all four tasks."""
    sent, expected, count = [], [], max(n // 16, 2)
    for task in rng.permuted(np.tile(np.arange(4), (4, 1)), axis=1).ravel():
        size, vectors = 2 if task % 2 else 4, task // 2
        matrices = pack_hermitian(operands.draw_solver_inputs(rng, count, size, FRACTION))
        matrices = np.maximum(matrices, 1 - (2 << FRACTION))
        quads = matrices.reshape(-1, 4)
        sent.append(rows(quads, np.tile([task % 2, vectors], (len(quads), 1))))
        spectrum = dut.block.model(matrices, bool(vectors))
        numbers = np.pad(spectrum.values, [(0, 0), (0, 4 - size)])
        if spectrum.vectors is not None:
            numbers = rows(numbers, pack_vectors(spectrum.vectors))
        places = np.tile(np.arange(numbers.shape[1]), count)
        saturated = spectrum.saturated.repeat(numbers.shape[1])
        expected.append(rows(numbers.ravel(), places, places == places.max(), saturated))
    return np.concatenate(sent), np.concatenate(expected)
