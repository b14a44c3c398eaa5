"""The engine's memory for operators that act on a pair of qubits, stored as coefficients."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh_hw.blocks import BlockMemory

#: Coefficients of an operator that the lanes take: all but the weights.
COEFFICIENTS = 6 * packets.ROW_LENGTH


class Operators(wiring.Component):
    """The engine's memory for the operators that it applies to pairs of states.

    An operator is stored as a table that turns two Bloch vectors into two new ones. The table has
    eight rows of 16 coefficients. Six rows give x, y and z of the new vectors. The other two give
    the weights by which those vectors are divided.

    This block either stores one row, or copies an operator to the gossip lanes, at one coefficient
    per cycle. At other times `Rounds`, the unit that executes the command UPDATE, may read single
    coefficients.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    argument: the number of the operator to copy; to store a row, 8 × operator + row
    row: the coefficients to store, 16 × signed(f+2)
    stores, loads: requests to store a row, or to copy an operator; hold the request until `last`
    last: high in the last cycle of a request
    holds: the lanes already have the operator `argument`; this output is one cycle late
    form: the coefficients for the lanes, ``{value: signed(f+2), valid: 1}``
    shared: high while the `Rounds` unit reads the memory, at the input `address`
    coefficient: the value at `address`, `BlockMemory.latency` cycles later
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        coefficient = signed(config.f + 2)
        super().__init__(
            {
                "argument": In(packets.INTEGER),
                "row": In(data.ArrayLayout(coefficient, packets.ROW_LENGTH)),
                "stores": In(1),
                "loads": In(1),
                "last": Out(1),
                "holds": Out(1),
                "form": Out(data.StructLayout({"value": coefficient, "valid": 1})),
                "shared": In(1),
                "address": In(range(config.operators << 7)),
                "coefficient": Out(coefficient),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        count = Signal(range(COEFFICIENTS))
        m.submodules.memory = memory = BlockMemory(
            width=self.config.f + 2, depth=self.config.operators << 7
        )
        m.d.comb += [
            memory.address.eq(Mux(self.shared, self.address, Cat(count[:7], self.argument))),
            self.coefficient.eq(memory.value),
        ]
        # The engine's control is far away, so `last` comes from a register.
        before = [_reaches(count, length - 2) for length in (COEFFICIENTS, packets.ROW_LENGTH)]
        counts = (self.stores | self.loads) & ~self.last
        m.d.sync += [
            count.eq(Mux(counts, count + 1, 0)),
            self.last.eq(counts & Mux(self.loads, *before)),
        ]
        loaded, known = Signal(range(max(2, self.config.operators))), Signal()
        m.d.sync += self.holds.eq(known & (loaded == self.argument))
        with m.If(self.stores):
            m.d.sync += known.eq(0)
        with m.If(self.loads & self.last):
            m.d.sync += [loaded.eq(self.argument), known.eq(1)]
        # Coefficients arrive `BlockMemory.latency` cycles after their address.
        asked = Signal(BlockMemory.latency)
        m.d.sync += asked.eq(Cat(self.loads, asked))
        m.d.comb += [self.form.valid.eq(asked[-1]), self.form.value.eq(memory.value)]
        self._store(m, memory.write, count)
        return m

    def _store(self, m: Module, memory: data.View, count: ValueLike) -> None:
        """Add the logic that copies the input `self.row` to the write port `memory`.

        The input holds 16 coefficients, one row of the table that represents an operator. One
        coefficient is written per cycle, and `count` is its index in the row.
        """
        write, chosen = Signal.like(memory), Signal(2)
        column, late = Signal(4), Signal(4)
        # The multiplexer that selects the coefficient takes two cycles.
        quarters = [Signal.like(self.row[0], name=f"quarter{n}", reset_less=True) for n in range(4)]
        m.d.sync += [
            chosen.eq(Cat(self.stores, chosen)),
            write.valid.eq(chosen[1]),
            column.eq(count),
            late.eq(column),
            write.address.eq(Cat(late, self.argument)),
            *(
                quarter.eq(Array(self.row[4 * n + k] for k in range(4))[column[:2]])
                for n, quarter in enumerate(quarters)
            ),
            write.value.eq(Array(quarters)[late[2:]]),
        ]
        m.d.comb += memory.eq(write)


def _reaches(count: ValueLike, last: int) -> Value:
    """Return a bit that goes high when the up-counter `count` first reaches the constant `last`.

    To save logic, it tests only the bits that are 1 in `last`. It may therefore also be high for
    larger counts.
    """
    return Cat(count[n] for n in range(last.bit_length()) if last >> n & 1).all()
