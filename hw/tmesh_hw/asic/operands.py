"""Workloads for measuring a block's energy, with realistic operands from density matrices."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.golden import fixed, pauli
from tmesh.core.golden.reference import partial_swap
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray, Q
from tmesh_hw.blocks import ComplexMultiply, Cordic
from tmesh_hw.eigen import TriangleJacobi
from tmesh_hw.ip.pace import OPINIONS, SQUARINGS, pace
from tmesh_hw.legacy.resident import PatientLane
from tmesh_hw.legacy.rounds import Auditor
from tmesh_hw.matrix import TwoBodyDatapath
from tmesh_sim.payload_rows import fields, rows
from tmesh_sim.vectors import operators, spectra, states


class Workload(NamedTuple):
    """The input with which a block is simulated to measure its energy.

    - rows: one row of integers per input transaction.
    - operations: the number of operations that the rows request.
    - interval: cycles between operations.
    - latency: cycles from the first input to the first result.
    - setup: the number of leading rows that only configure the block. They are sent once, while
      the other rows may be repeated.
    """

    rows: IntArray
    operations: int
    interval: float
    latency: int
    setup: int = 0


def workload(component: Any, count: int) -> Workload:
    """Return a `Workload` of `count` typical operations, to measure the energy of `component`.

    If the component is a gossip lane, the workload first loads the coefficients of its unitary.
    """
    interval, latency, _ = pace(component)
    operands = _rows(component, count)
    setup = len(operands) - count if isinstance(component, PatientLane) else 0
    return Workload(operands, count, interval, setup + latency, setup)


def _rows(component: Any, count: int) -> IntArray:
    """Return `count` typical operations for a hardware block, as one row per input transaction.

    Known types of block get realistic operands, mostly from density matrices. Any other block gets
    random bits.
    """
    rng = np.random.default_rng(0)
    match component:
        case TriangleJacobi():
            solver = component.solver
            x = spectra(rng, count, solver.n, solver.format.f)["density matrices"]
            return rows(component.triangle(x), np.zeros(count), np.full(count, solver.vectors))
        case Cordic():
            f, top = component.format.f, 1 << component.format.angle
            entries = states(rng, count, f)[:, 0, 1] << component.format.fraction - f
            return rows(entries, rng.integers(-top, top, count), np.arange(count) % 2)
        case ComplexMultiply():
            pairs = states(rng, 2 * count, component.width - 2)[:, 0, 1].reshape(count, 4)
            return rows(pairs, np.zeros(count))
        case Auditor():
            up = states(rng, count * OPINIONS, component.f)[:, 0, 0, 0]
            z = 2 * up.reshape(count, OPINIONS) - (1 << component.f)
            right = component.model(z, np.full(count, OPINIONS), SQUARINGS)
            last = np.arange(OPINIONS + 1) == OPINIONS
            sent = np.column_stack([z, right]).ravel()
            return rows(sent, np.full(len(sent), SQUARINGS), np.tile(last, count))
        case TwoBodyDatapath():
            f = component.config.f
            x = fixed.block_diagonal(states(rng, count, f), states(rng, count, f))
            return rows(np.full(count, Opcode.EVOLVE), operators(rng, count, f), x)
        case PatientLane():
            return _lane_rows(rng, count, component.f)
        case _:
            widths = [field.width for field in fields(component.i.payload.shape())]
            return np.column_stack([rng.integers(0, 1 << width, count) for width in widths])


def _lane_rows(rng: np.random.Generator, count: int, f: int) -> IntArray:
    """Return typical input transactions, one per row, for measuring the energy of a gossip lane.

    The first rows load the coefficients of the unitary that the lane applies, a partial swap. Each
    of the next `count` rows holds two random Bloch vectors to combine, in Q(2, f).
    """
    q = Q(2, f)
    coefficients = q.quantise(pauli.rows(partial_swap(0.3))[:6]).ravel()
    loads = rows(np.zeros((len(coefficients), 7)), coefficients, np.ones(len(coefficients)))
    vectors = q.quantise(rng.uniform(-1, 1, (count, 6)) / np.sqrt(3))
    return np.concatenate([loads, rows(vectors, np.arange(count) % 2, np.zeros((count, 2)))])
