"""The work of `tmesh.core.tensor.golden.joint.apply_gates`, with a whole circuit in one kernel.

The lowest three bits of a number's index choose its lane. If a gate needs one of them, the kernel
exchanges it with a higher bit before the gate, and back after it.
"""

import functools
import itertools

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import allocate_aligned
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.joint import Gates
from tmesh.core.tensor.tuned import tiles
from tmesh.core.tensor.tuned.tiles import DESCRIPTION, LANE_BITS, TILES_PER_CALL

#: A *block* of states passes all gates before the next one starts. It needs a tile for each lane.
#: Small states share a block that fills half of the processor's first cache.
_MIN_BLOCK_BITS = LANE_BITS + 4
_SHARED_BLOCK_BITS = 11


def run_gates(gates: Gates, states: IntArray) -> tuple[IntArray, bool]:
    """Return the joint `states` (m, 4, …, 4) after `gates`, and whether any tile saturated."""
    qubits = states.ndim - 1
    all_bits = (states.size - 1).bit_length()
    bits = max(min(all_bits, _SHARED_BLOCK_BITS), _MIN_BLOCK_BITS, 2 * qubits)
    # The states of one block take the lowest bits, so that few gates need an exchange.
    width = 1 << bits - 2 * qubits
    padded = np.zeros((-(-len(states) // width) * width, 4**qubits), dtype=np.int64)
    padded[: len(states)] = states.reshape(len(states), -1)
    columns = padded.reshape(-1, width, 4**qubits).swapaxes(1, 2)
    blocks = allocate_aligned(columns.shape, np.float64)
    blocks[:] = columns

    steps = _tabulate_steps(qubits, bits).take([qubits * i + j for i, j in gates.pairs], axis=0)
    circuit = len(steps), steps, gates.operators / tiles.ONE
    tiles_per_block = len(steps) << bits - 4
    size = 1 + TILES_PER_CALL // tiles_per_block
    flags = 0
    for start in range(0, len(blocks), size):
        piece = blocks[start : start + size]
        is_long = len(piece) * tiles_per_block >= ROWS_PER_JOB
        flags += _run_circuit(*circuit, len(piece), 1 << bits, piece, is_long=is_long)
    columns[:] = blocks
    return padded[: len(states)].reshape(states.shape), flags > 0


@functools.cache
def _tabulate_steps(qubits: int, bits: int) -> IntArray:
    """Describe the tiles of each pair of `qubits`, in a block with so many `bits` of the index.

    Each row ends with the value of the bit that replaces each of the lanes' bits, or with 0.
    """
    steps = np.zeros((qubits, qubits, DESCRIPTION + LANE_BITS), dtype=np.int64)
    for pair in itertools.permutations(range(qubits), 2):
        needed = [bits - 2 * qubit - n for qubit in pair for n in (1, 2)]
        free = (bit for bit in range(LANE_BITS, bits) if bit not in needed)
        moved = {bit: next(free) for bit in needed if bit < LANE_BITS}
        steps[pair][:DESCRIPTION] = tiles.describe_tiles([moved.get(bit, bit) for bit in needed])
        for bit, replacement in moved.items():
            steps[pair][DESCRIPTION + bit] = 1 << replacement
    return steps.reshape(qubits * qubits, -1)


@EmittedKernel
def _run_circuit(code: Routine, *symbols: Symbol) -> Symbol:
    gates, steps, operators, count, size, blocks = symbols
    flags = code.allocate(INT64)
    flags[0] = 0
    with code.loop(0, count) as number, code.loop(0, gates) as gate:
        block = tiles.select_row(blocks, number * size)
        u = tiles.select_row(operators, gate * 32)
        step = steps.skip(gate * (DESCRIPTION + LANE_BITS))
        _exchange_bits(code, block, size, step.skip(DESCRIPTION))
        flags[0] += tiles.emit_pass(code, tiles.mix_tiles, size >> 4, u, block, step)
        _exchange_bits(code, block, size, step.skip(DESCRIPTION))
    return flags[0]


def _exchange_bits(code: Routine, block: Symbol, size: Symbol, strides: Symbol) -> None:
    """Exchange each of the lanes' bits with the bit of its stride, unless that is 0."""
    for bit in range(LANE_BITS):
        stride = strides[bit]
        lanes = [n - (1 << bit) + GROUP if n >> bit & 1 else n for n in range(GROUP)]
        with code.when(stride > 0), code.loop(0, size >> 1, GROUP) as n:
            first = block.skip(n + (n & stride * -1))
            halves = [x.view(ir.VectorType(FLOAT, GROUP)) for x in (first, first.skip(stride))]
            low, high = (half[0].value for half in halves)
            for side, half in enumerate(halves):
                half[0] = Symbol(code, code.shuffle(low, high, (k + (side << bit) for k in lanes)))
