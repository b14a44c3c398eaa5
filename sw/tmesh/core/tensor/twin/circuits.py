"""The work of `tmesh.core.tensor.golden.joint.apply_gates`, with a whole circuit in one kernel.

A *block* of states passes all gates before the next one starts. The lowest three bits of a number's
address choose its lane, and a gate cannot use those. If it needs one, the kernel exchanges it with
the higher bit whose next use is furthest away. So each bit of an index has a changing *place* in
the address.
"""

import functools
import itertools
import operator

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB, emit_pass
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.joint_states import MAX_QUBITS
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin import tiles
from tmesh.core.tensor.twin.tiles import DESCRIPTION, LANE_BITS, TILES_PER_CALL

#: A block needs a tile for each lane. Small states share a block that fills half of the processor's
#: first cache.
_MIN_BLOCK_BITS = LANE_BITS + 4
_SHARED_BLOCK_BITS = 11
_MAX_BLOCK_BITS = 2 * MAX_QUBITS

_INTEGERS = ir.VectorType(INT64, GROUP)
_FLOATS = ir.VectorType(FLOAT, GROUP)


@prepared
def tabulate_gates(circuit: Circuit) -> tuple[IntArray, FloatArray]:
    """Return the pairs and the operators of a `circuit`, as kernels read them."""
    operators, pairs, _ = circuit.gates
    return np.fromiter(itertools.chain.from_iterable(pairs), np.int64), operators / tiles.ONE


def run_gates(circuit: Circuit, states: IntArray) -> tuple[IntArray, bool]:
    """Return the joint `states` (m, 4, …, 4) after a `circuit`, and whether any tile saturated."""
    qubits = states.ndim - 1
    all_bits = (states.size - 1).bit_length()
    bits = max(min(all_bits, _SHARED_BLOCK_BITS), _MIN_BLOCK_BITS, 2 * qubits)
    count = len(circuit.matrices)
    gates = qubits, count, *tabulate_gates(circuit)

    numbers = states.flatten()
    scratch = np.empty((1 << bits) + GROUP), np.empty(1 << bits, np.int64)
    size = (1 + TILES_PER_CALL // (count << bits - 4)) << bits
    flags = 0
    for start in range(0, len(numbers), size):
        piece = numbers[start : start + size]
        is_long = len(piece) // 16 * count >= ROWS_PER_JOB
        flags += _run_circuit(*gates, bits, *scratch, len(piece), piece, is_long=is_long)
    return numbers.reshape(states.shape), flags > 0


@EmittedKernel
def _run_circuit(code: Routine, *symbols: Symbol) -> Symbol:
    """Apply the gates to so many `numbers` in place, and count the tiles that saturate."""
    qubits, gates, pairs, operators, bits, memory, addresses, count, numbers = symbols
    circuit = _GateBits(qubits, gates, pairs)
    block = _Block(code, memory, bits)
    flags = code.allocate(INT64)
    flags[0] = 0
    with code.loop(0, count, block.size) as start:
        filled = code.minimum(count - start, block.size)
        block.load(numbers.skip(start), filled)
        with code.loop(0, gates) as gate:
            block.free_lanes(circuit, gate)
            u = tiles.select_row(operators, gate * 32)
            description = block.describe_tiles(circuit, gate)
            operands = u, block.numbers, description
            flags[0] += emit_pass(code, tiles.mix_tiles, block.size >> 4, *operands)
        block.store(numbers.skip(start), filled, addresses)
    return flags[0]


class _GateBits:
    """Emits the search for the bits of an index that the gates need. A set of bits is a mask."""

    def __init__(self, qubits: Symbol, gates: Symbol, pairs: Symbol) -> None:
        self._code = qubits.code
        self._qubits = qubits
        self._gates = gates
        self._pairs = pairs

    def list_bits(self, gate: Symbol) -> list[Symbol]:
        """List the bits of a tile's row and column, highest first."""
        return [
            (self._qubits - self._pairs[gate * 2 + side]) * 2 - n for side in (0, 1) for n in (1, 2)
        ]

    def mask_bits(self, gate: Symbol) -> Symbol:
        """Return the set of `list_bits`."""
        return functools.reduce(operator.or_, map(self._code.shift_one, self.list_bits(gate)))

    def find_idlest(self, bits: Symbol, gate: Symbol) -> Symbol:
        """Return the one of a set of `bits` whose next use from `gate` on is furthest away."""
        code = self._code
        idle = code.allocate(INT64)
        later = code.allocate(INT64)
        idle[0] = bits
        later[0] = gate

        def drop_used() -> Symbol:
            return idle[0] & ~self.mask_bits(code.minimum(later[0], self._gates - 1))

        with code.loop_while(lambda: (later[0] < self._gates) & (drop_used() > 0)):
            idle[0] = drop_used()
            later[0] += 1
        return Symbol(code, code.builder.cttz(idle[0].value, ir.IntType(1)(0)))


class _Block:
    """Emits the work on a block of floats whose index has so many `bits`."""

    def __init__(self, code: Routine, memory: Symbol, bits: Symbol) -> None:
        self._code = code
        self._bits = bits
        self.size = code.shift_one(bits)
        self.numbers = tiles.select_row(memory.align(), 0)
        self._places = code.allocate(INT64, _MAX_BLOCK_BITS)
        #: The bit at each place.
        self._owners = code.allocate(INT64, _MAX_BLOCK_BITS)

    def load(self, numbers: Symbol, count: Symbol) -> None:
        """Fill the block with so many `numbers`, and then with zeros."""
        code = self._code
        with code.loop(0, count, GROUP) as n:
            floats = code.builder.sitofp(numbers.skip(n).view(_INTEGERS)[0].value, _FLOATS)
            self.numbers.skip(n).view(_FLOATS)[0] = Symbol(code, floats)
        with code.loop(count, self.size) as n:
            self.numbers[n] = 0
        with code.loop(0, self._bits) as bit:
            self._put_bit(bit, bit)

    def store(self, numbers: Symbol, count: Symbol, addresses: Symbol) -> None:
        """Write the first `count` of the block's numbers, in the order in which they came."""
        code = self._code
        addresses[0] = 0
        with code.loop(0, self._bits) as bit:
            known = code.shift_one(bit)
            stride = code.shift_one(self._places[bit])
            with code.loop(0, known) as n:
                addresses[known + n] = addresses[n] + stride
        with code.loop(0, count) as n:
            numbers[n] = self.numbers[addresses[n]]

    def free_lanes(self, circuit: _GateBits, gate: Symbol) -> None:
        """Move each bit that the `gate` needs out of the lanes."""
        code = self._code
        for lane in range(LANE_BITS):
            needed = self._owners[lane]
            with code.when((circuit.mask_bits(gate) & code.shift_one(needed)) > 0):
                higher = self.size - 1
                for place in range(LANE_BITS):
                    higher ^= code.shift_one(self._owners[place])
                idle = circuit.find_idlest(higher, gate)
                self._exchange_places(lane, self._places[idle])
                self._put_bit(needed, self._places[idle])
                self._put_bit(idle, lane)

    def describe_tiles(self, circuit: _GateBits, gate: Symbol) -> Symbol:
        """Return the result of `tiles.describe_tiles` for a `gate`."""
        code = self._code
        description = code.allocate(INT64, DESCRIPTION)
        strides = [code.shift_one(self._places[bit]) for bit in circuit.list_bits(gate)]
        for n, offset in enumerate(tiles.list_offsets(strides)):
            description[n] = offset
        remaining = functools.reduce(operator.or_, strides)
        for n in range(16, DESCRIPTION):
            lowest = remaining & -remaining  # a number shares only its lowest 1 with its negative
            description[n] = -lowest
            remaining ^= lowest
        return description

    def _put_bit(self, bit: Symbol, place: Symbol | int) -> None:
        self._places[bit] = place
        self._owners[place] = bit

    def _exchange_places(self, lane: int, higher: Symbol) -> None:
        """Move the numbers, so that two bits of their addresses change places."""
        code = self._code
        stride = code.shift_one(higher)
        lanes = [n - (1 << lane) + GROUP if n >> lane & 1 else n for n in range(GROUP)]
        with code.loop(0, self.size >> 1, GROUP) as n:
            first = self.numbers.skip(n + (n & -stride))
            halves = [x.view(_FLOATS) for x in (first, first.skip(stride))]
            low, high = (half[0].value for half in halves)
            for side, half in enumerate(halves):
                half[0] = Symbol(code, code.shuffle(low, high, (k + (side << lane) for k in lanes)))
