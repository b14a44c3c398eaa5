"""The operands with which a layout is simulated, and the results that it must give."""

import math
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_hw.asic.operands import draw_operands, draw_states, draw_unitaries
from tmesh_hw.blocks import ComplexMultiply
from tmesh_hw.export import Packets, simulation_verilog
from tmesh_hw.export.packets import Number
from tmesh_hw.ip.pace import pace
from tmesh_hw.ip.tensor import TENSOR_BLOCKS, TensorStepBlock
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports

#: The results before the energy is counted, those for which it is, and the extreme ones at the end.
_WARM_UP = 4
_MEASURED = 32
_EXTREME = 16

#: The operands that the ports' queues and registers may hold beside the block's own.
_IN_PORTS = 6


class Traffic(NamedTuple):
    """The beats of a simulation: typical operands at the full rate, and then extreme ones.

    sent: each beat, with the prefix of its port.
    expected: the beats of the results.
    measured: the beats among those during which the block is full of typical operands.
    operations: the operations in these beats. A step's lanes count one each.
    patience: the most cycles between two beats.
    """

    sent: list[tuple[str, int]]
    expected: list[int]
    measured: range
    operations: int
    patience: int


def draw_traffic(packets: Packets) -> Traffic:
    """Draw operands for an exported block, and compute their results."""
    block = packets.component
    rng = np.random.default_rng(0)
    interval, latency = pace(block)
    count = _WARM_UP + _MEASURED + math.ceil(latency / interval) + _IN_PORTS
    # Operands of all sizes, most of which overflow or are no states
    limits = np.array([1 << number.width for number in packets.numbers["i"]])
    extreme = _wrap(rng.integers(limits, size=(_EXTREME, len(limits))), packets.numbers["i"])
    extreme >>= rng.integers(4, size=(_EXTREME, 1))

    sent, expected = [], []
    lanes = 1
    if isinstance(block, TensorStepBlock):
        assert packets.operator_reader is not None
        lanes, f = block.lanes, block.format.f
        typical = pack_hermitian(draw_states(rng, 2 * lanes * count, f)).reshape(count, -1)
        operators = draw_unitaries(rng, 1, f)[0], rng.integers(-(2**f), 2**f, (4, 4, 2))
        for u, operands in zip(operators, (typical, extreme), strict=True):
            sent += [("s_axis_u", beat) for beat in packets.operator_reader.encode_packet(u)]
            sent += [("s_axis", beat) for beat in packets.encode_packet("i", operands)]
            expected += packets.encode_packet("o", block.model(operands, u))
    else:
        operands = _draw_typical(packets, rng, count)
        if _has_golden_model(block):  # other blocks leave some extreme results undefined
            operands = np.concatenate([operands, extreme])
        sent = [("s_axis", beat) for beat in packets.encode_packet("i", operands)]
        expected = packets.encode_packet("o", _compute_results(packets, operands))
    beats = packets.beats["o"]
    measured = range(_WARM_UP * beats, (_WARM_UP + _MEASURED) * beats)
    return Traffic(sent, expected, measured, _MEASURED * lanes, 1000 + 4 * latency)


def _wrap(rows: IntArray, numbers: list[Number]) -> IntArray:
    """Return `rows` with each column cut to the bits and the sign of its number."""
    columns = (
        [number.read(value << number.start) for value in column]
        for number, column in zip(numbers, rows.T.tolist(), strict=True)
    )
    return np.column_stack(list(columns))


def _draw_typical(packets: Packets, rng: np.random.Generator, count: int) -> IntArray:
    block = packets.component
    if isinstance(block, WordSolver):
        limit = (1 << block.form.f) // block.form.n
        return rng.integers(-limit, limit, (count, block.form.n**2))
    return _wrap(draw_operands(block, count), packets.numbers["i"])


def _has_golden_model(block: Any) -> bool:
    return isinstance(block, (*TENSOR_BLOCKS.values(), WordSolver, ComplexMultiply))


def _compute_results(packets: Packets, operands: IntArray) -> IntArray:
    """Return the golden model's results. Without such a model, Verilator computes them."""
    block = packets.component
    if isinstance(block, ComplexMultiply):
        a, b, conjugates = np.split(operands, [2, 4], axis=1)
        results = np.where(conjugates, block.model(a, b, True), block.model(a, b, False))
    elif _has_golden_model(block):
        return block.model(operands)
    else:
        with VerilatedCore(ports(block), simulation_verilog(block)) as core:
            results, _ = core.run(operands)
    # The export adds the flag `saturated` to a block that has none.
    return np.pad(results, [(0, 0), (0, len(packets.numbers["o"]) - results.shape[1])])
