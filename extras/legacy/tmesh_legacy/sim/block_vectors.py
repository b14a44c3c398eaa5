"""Draws random and extreme test inputs for the older blocks, with their exact outputs."""

import itertools

import numpy as np

from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import reference
from tmesh_hw.engine import Engine
from tmesh_hw.matrix import OperatorMac, PartialTrace
from tmesh_legacy.hw.microcode import MicrocodedEngine
from tmesh_legacy.hw.resident import PatientLane
from tmesh_legacy.hw.rounds.auditor import MOST, Auditor
from tmesh_legacy.hw.rounds.quotient import Quotient
from tmesh_legacy.hw.rounds.square_root import SquareRoot
from tmesh_legacy.resident import pauli
from tmesh_legacy.sim.engine_packets import draw_matrix_sections, sections
from tmesh_sim.block_vectors import Vectors, draw_operands
from tmesh_sim.operands import integers, near_tie, operators
from tmesh_sim.payload_rows import rows


def draw_operator_mac(dut: OperatorMac, rng: np.random.Generator, n: int) -> Vectors:
    """Draw random and physical operators, for general and Hermitian results."""
    left, right, x = (integers(rng, (n, 4, 4, 2), dut.f + 2) for _ in range(3))
    physical = rng.random(n) < 0.5
    left[physical] = right[physical] = operators(rng, int(physical.sum()), dut.f)
    hermitian, carry = rng.integers(0, 2, n), rng.integers(0, 32, n)
    (y1, s1), (y0, s0) = dut.model(left, x, right, True), dut.model(left, x, right, False)
    y = np.where(hermitian[:, None, None, None] == 1, y1, y0)
    s = np.where(hermitian == 1, s1, s0)
    return rows(left, x, right, hermitian, carry), rows(y, s, carry)


def draw_partial_trace(dut: PartialTrace, rng: np.random.Generator, n: int) -> Vectors:
    """Draw 4×4 matrices of all sizes."""
    x = integers(rng, (n, 4, 4, 2), dut.width)
    return rows(x), rows(dut.model(x))


def draw_quotient(dut: Quotient, rng: np.random.Generator, n: int) -> Vectors:
    """Draw vectors of about their divisor's length, ties, and any others."""
    f, width = dut.f, 2 * dut.f + 7
    d = rng.integers(1 << (2 * f - 7), 1 << width, n) >> rng.integers(0, 8, n)
    vector = rng.normal(size=(n, 3))
    vector /= np.linalg.norm(vector, axis=1, keepdims=True)
    numerators = np.rint(vector * d[:, None] * rng.choice([1, 1.0001, 0.3, 1e-4], (n, 1)))
    numerators = numerators.astype(np.int64)
    ties = slice(0, n // 8)  # halves of an LSB
    d[ties] = 2 << f
    numerators[ties] = rng.integers(-(1 << (f + 1)), 1 << (f + 1), numerators[ties].shape)
    wild = rng.random(n) < 0.1
    numerators[wild] = rng.integers(-(1 << width) + 1, 1 << width, (n, 3))[wild]
    squarings, carry = rng.integers(0, 4, n), rng.integers(0, 32, n)
    flags = rng.integers(0, 2, n)
    results = [dut.model(numerators, d, s) for s in range(4)]
    chosen = squarings, np.arange(n)
    r, saturated = (np.stack(parts)[chosen] for parts in zip(*results, strict=True))
    return (
        rows(numerators, d, squarings, flags, carry),
        rows(r, saturated | (flags == 1), carry),
    )


def draw_auditor(dut: Auditor, rng: np.random.Generator, n: int) -> Vectors:
    """Draw authors' lists, whose stated result is right or off by one."""
    f, max_count, each = dut.f, MOST, np.arange(n)
    quarter_counts = np.where(
        rng.random(-(-n // 4)) < 0.02, max_count, rng.integers(1, 12, -(-n // 4))
    )
    count = np.resize(quarter_counts, n)  # the benches cut the rows into four equal parts
    squarings, z = rng.integers(0, 4, n), integers(rng, (n, max_count + 1), f + 2)
    right = np.stack([dut.model(z, count, s) for s in range(4)])[squarings, each]
    stated = np.clip(right + rng.choice([0, 0, 1, -1], n), -(2 << f), (2 << f) - 1)
    z[each, count] = stated
    author, place = np.nonzero(np.arange(max_count + 1) <= count[:, None])
    last = place == count[author]
    unused = rng.integers(0, 4, len(place))
    inputs = rows(z[author, place], np.where(last, squarings[author], unused), last)
    return inputs, rows(right, stated == right)


def draw_square_root(dut: SquareRoot, rng: np.random.Generator, n: int) -> Vectors:
    """Draw squares, their neighbours, and numbers of all sizes."""
    root = rng.integers(0, 1 << dut.width, n)
    near = root * root + rng.integers(-1, 2, n)  # squares, and their neighbours
    anything = rng.integers(0, 1 << (2 * dut.width), n) >> rng.integers(0, 2 * dut.width, n)
    value = np.where(rng.random(n) < 0.5, np.maximum(near, 0), anything)
    value[:2] = 0, (1 << (2 * dut.width)) - 1
    return rows(value), rows(dut.model(value))


def draw_pauli_lane(dut: PatientLane, rng: np.random.Generator, n: int) -> Vectors:
    """Draw forms, and vectors that bring their sums near ties and limits."""
    f, unit, count = dut.f, 1 << dut.f, max(1, n // 16)
    forms = np.zeros((16, 2, 3, 4, 4), dtype=np.int64)
    own, other = np.zeros((2, 16, count, 3), dtype=np.int64)
    # Operators, on states that are pure, mixed or no states, and pure ones that become too long.
    r = rng.normal(size=(2, 4, count, 3))
    r /= np.linalg.norm(r, axis=-1, keepdims=True) * rng.choice([1, 1, 1.5, 1e3], (2, 4, count, 1))
    own[:4], other[:4] = np.rint(r * unit)
    own[1] = np.rint(r[0, 1] * (unit + rng.integers(-2, 20, (count, 1))))
    matrices = rng.normal(size=(4, 4, 4)) + 1j * rng.normal(size=(4, 4, 4))
    unitary = np.linalg.qr(matrices)[0]
    unitary[1] = np.kron(np.linalg.qr(matrices[1, :2, :2])[0], np.eye(2))
    unitary[2] = reference.partial_swap(rng.uniform(0, 2)) * 1j ** rng.integers(0, 4, 4)
    forms[:4] = np.rint(pauli.transfer(unitary) * unit)
    forms[3] = integers(rng, forms[3].shape, f + 2)  # so large that every register saturates
    # One sum that is not 0, of any size. Of four vectors one brings it near the end of its format
    # and slack, and two near a tie.
    for part, (i, j) in enumerate(itertools.product(range(3), range(4)), 4):
        wide = unit if j else 3 * unit // 2
        c = integers(rng, (4,), f + 2) | 1
        c[:2] = 0, wide
        forms[part, :, i, j] = c
        own[part], other[part] = integers(rng, (2, count, 3), f + 2)
        end = unit + pauli.SLACK // 2 if j else 2 * unit * unit // wide
        other[part, ::4] = 0
        other[part, ::4, 0] = (end + rng.integers(-2, 3, count))[::4]
        other[part, ::8] *= -1
        own[part, 1::2] = unit
        rest = other[part] @ c[1:] - c[2] * other[part, :, 1]
        shift = np.full(count, f - 1 if j else f)
        other[part, 1::2, 1] = near_tie(rng, np.full(count, c[2]), rest, shift)[1::2]
    sent, expected = list[IntArray](), list[IntArray]()
    for form, a, b in zip(forms, own, other, strict=True):
        coefficients, none = form.reshape(-1, 1), np.zeros((form.size, 7))
        sent.append(rows(none, coefficients, np.ones(form.size)))
        chosen = rng.integers(0, 2, count)
        results = [dut.model(c, a, b) for c in form]
        r, flags = (np.stack(both)[chosen, np.arange(count)] for both in zip(*results, strict=True))
        sent.append(rows(a, b, chosen, np.zeros((count, 2))))
        expected.append(rows(r, flags))
    return np.concatenate(sent), np.concatenate(expected)


def draw_engine(dut: Engine | MicrocodedEngine, rng: np.random.Generator, n: int) -> Vectors:
    """Draw packets with all commands of the engine."""
    return sections(dut.config, rng, n)


def draw_matrix_engine(dut: Engine, rng: np.random.Generator, n: int) -> Vectors:
    """Draw packets with all commands on matrices."""
    # The eigensolver takes a hundred times as long as the other blocks, and so gets fewer commands.
    fast = sorted(set(Opcode) - SPECTRAL)
    opcodes = np.tile([*Opcode, *fast, *fast, *fast], (4, 1 + n // 50))
    u, x = draw_operands(rng, dut.config.f, opcodes.ravel())
    bodies = rows(u, x).reshape(*opcodes.shape, -1)
    return draw_matrix_sections(dut.config, rng, opcodes, bodies)
