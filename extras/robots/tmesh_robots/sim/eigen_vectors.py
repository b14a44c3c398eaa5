"""Test inputs for the eigensolver of the engines for poses, with their exact outputs."""

import dataclasses

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.tensor.golden import jacobi, operations
from tmesh_robots.hw.eigen.entropy import Entropy
from tmesh_robots.hw.eigen.matrix_unit import MatrixUnit
from tmesh_robots.hw.eigen.solver import HermitianJacobi
from tmesh_sim.block_vectors import Vectors
from tmesh_sim.operands import draw_solver_inputs, integers
from tmesh_sim.payload_rows import rows


def draw_entropy(dut: Entropy, rng: np.random.Generator, n: int) -> Vectors:
    """Draw spectra of states, and some that no state has."""
    unit = 1 << dut.format.fraction
    values = np.rint(rng.dirichlet(np.full(dut.n, 0.3), n) * unit).astype(np.int64)
    rare = integers(rng, (n, dut.n), dut.format.width)
    values = np.where(rng.random((n, 1)) < 0.2, rare, values)
    carry = rng.integers(0, 32, n)
    return rows(values, carry), rows(dut.model(values), carry)


def draw_real_jacobi(dut: HermitianJacobi, rng: np.random.Generator, count: int) -> Vectors:
    """Draw `count` test inputs and expected replies for the eigensolver `dut`.

    Each input asks for a 2×2 or a full-size matrix, with or without eigenvectors. The inputs switch
    between these four modes at random intervals. Eigenvector entries that a mode does not compute
    are expected to be zero.
    """
    n, f = dut.n, dut.format.f
    x, carry = draw_solver_inputs(rng, count, n, f), rng.integers(0, 32, count)
    lengths = rng.choice([1, 1, 2, 3, 1 + count // 6], 4 * count)
    kinds = np.repeat(rng.permuted(np.tile(np.arange(4), (count, 1)), axis=1), lengths)[:count]
    small, wanted = kinds % 2, kinds // 2
    values = np.full((count, n), (1 << (dut.format.width - 1)) - 1)
    columns, saturated = np.zeros_like(x), np.zeros(count, dtype=np.bool_)
    for kind in range(4):
        chosen, size = kinds == kind, 2 if kind % 2 else n
        spectrum = dut.model(x[chosen, :size, :size], vectors=kind >= 2)
        values[chosen, :size], saturated[chosen] = spectrum.values, spectrum.saturated
        if spectrum.vectors is not None:
            columns[chosen, :size, :size] = jacobi.to_format(spectrum.vectors, f)[0]
    values[saturated] = 0
    results = [values, columns] if dut.vectors else [values]
    return rows(x, small, wanted, carry), rows(*results, saturated, carry)


def draw_commands(dut: MatrixUnit, rng: np.random.Generator, n: int) -> Vectors:
    """Draw all operations that the unit has. The operator is noise, which none of them may read."""
    f = dut.config.f
    opcodes = rng.choice([code for code in Opcode if code.available(dut.config)], n)
    u, x = integers(rng, (n, 4, 4, 2), f + 2), draw_solver_inputs(rng, n, 4, f)
    replies = [dut.model(Opcode(code), u[k], x[k]) for k, code in enumerate(opcodes.tolist())]
    names = [field.name for field in dataclasses.fields(operations.Reply)]
    results = (np.stack([getattr(reply, name) for reply in replies]) for name in names)
    return rows(opcodes, u, x), rows(*results)
