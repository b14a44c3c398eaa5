"""The memory of operators and rotations, which feeds the MAC with the rows of U."""

from typing import Any

from amaranth import Array, C, Cat, Module, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import OPERATOR_QUADS, WEIGHTS, WIDTH
from tmesh.core.tensor.golden.weigh import FULL_SWAP
from tmesh_hw.blocks.wide_memory import WideMemory
from tmesh_hw.layouts import NamedArray, pulses, struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.tensor.formats import QUAD, ROW, count_rows, fetch_layout
from tmesh_hw.tensor.timetable import Timetable, copy_bit, switch
from tmesh_hw.tensor.wide.partial_swap import PartialSwap
from tmesh_hw.vendor import vendor_of

#: The cycle in which a rotation leaves the memory, and that in which its partial swap is ready.
_FETCHED = 1 + WideMemory.latency
_BUILT = _FETCHED + 1 + PartialSwap.latency


class OperatorMemory(wiring.Component):
    """Stores quads, and gives each step its U: a stored operator, or a rotation's partial swap.

    The quads lie in two or four banks, so that one read gives as many rows as the MAC takes. A
    stored operator is read late, so that it arrives just when a partial swap would. A rotation that
    `PartialSwap` refuses gives U = 0, and its steps vanish.

    Parameters
    ----------
    operators: the capacity; a rotation takes an eighth of an operator's room.
    interval: that of the `TensorMac`.

    Members
    -------
    write: pulses of ``{quad, address}``
    couplings: pulses of quads. Each four in turn hold the couplings of all weights.
    rotates: whether the steps name rotations. It must not change while any is in flight.
    swaps: those steps are full swaps, whatever the couplings are. It must not change either.
    i: pulses of `fetch_layout`
    u: the rows for `TensorMac.u`, from `latency` cycles after `i` on
    """

    latency = _BUILT + 2

    def __init__(self, *, operators: int, interval: int) -> None:
        self._quads, self._interval = operators * OPERATOR_QUADS, interval
        self._rows = count_rows(interval)
        #: Which of an operator's reads each cycle of a step belongs to.
        self._beats = [4 * cycle // (self._rows * interval) for cycle in range(interval)]
        super().__init__(
            {
                "write": In(pulses(struct(quad=QUAD, address=range(self._quads)))),
                "couplings": In(pulses(QUAD)),
                "rotates": In(1),
                "swaps": In(1),
                "i": In(pulses(fetch_layout(operators))),
                "u": Out(NamedArray(ROW, self._rows)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = Timetable(m, self.i.valid, self.latency + self._interval)
        quads, is_crossed = self._read_banks(m, platform, times)
        built, fits = self._build_swap(m, times, quads)
        stored, u = Cat(quads), Signal.like(self.u, reset_less=True)
        options = [
            (~self.rotates & ~is_crossed, stored),
            (~self.rotates & is_crossed, stored.rotate_left(ROW.size)),
            (self.rotates & fits, built),
        ]
        for start in range(0, len(stored), QUAD.size):
            bits = slice(start, start + QUAD.size)
            selects = [copy_bit(m, select) for select, _ in options]
            m.d.sync += u.as_value()[bits].eq(onehot_mux(selects, (x[bits] for _, x in options)))
        m.d.comb += self.u.eq(u)
        return m

    def _read_banks(self, m: Module, platform: Any, times: Timetable) -> tuple[list[Value], Value]:
        """Add the banks. Return their quads, and whether the next two rows change places."""
        count, write = 2 * self._rows, add_delays(m, self.write.payload, 1, reset_less=True)[-1]
        bank_bits, reading = (count - 1).bit_length(), self.latency - 2 - WideMemory.latency
        late = vendor_of(platform).long_delay(m, self.i.payload, reading - 1)
        fetch = times.hold(reading - 1, data.View(self.i.payload.shape(), late))
        beat = times.choose(
            reading, self._beats, [C(n, 3 - bank_bits) for n in range(4)[: 8 // count]]
        )
        # The last two rows are two reads of one bank, or one read of two.
        is_crossed = fetch.exchanges & beat[-1]
        if self._rows == 1:
            beat, is_crossed = beat ^ is_crossed, C(0)
        address = Signal(range(self._quads // count), reset_less=True)
        early = self.i.payload.operand[bank_bits:]
        m.d.sync += address.eq(switch(m, self.rotates, early, Cat(beat, fetch.operand[3:])))

        writes, quads = add_delays(m, self.write.valid, 1)[-1], []
        for number in range(count):
            bank = WideMemory(width=QUAD.size, depth=self._quads // count)
            m.submodules[f"bank{number}"] = bank
            is_written = writes & (write.address[:bank_bits] == number)
            m.d.comb += [
                bank.write.eq(Cat(write.address[bank_bits:], write.quad, is_written)),
                bank.address.eq(address),
            ]
            quads.append(bank.value)
        return quads, add_delays(m, is_crossed, WideMemory.latency)[-1]

    def _build_swap(self, m: Module, times: Timetable, quads: list[Value]) -> tuple[Value, Value]:
        """Return a register with the rows of the partial swap; and, a cycle ahead, its fit."""
        m.submodules.swap = swap = PartialSwap()
        m.submodules.couplings = table = Memory(
            shape=QUAD.size, depth=WEIGHTS // 2, init=[], attrs={"ram_style": "distributed"}
        )
        write, read = table.write_port(), table.read_port(domain="comb")
        quad = add_delays(m, self.couplings.payload, 1, reset_less=True)[-1]
        m.d.sync += [write.en.eq(self.couplings.valid), write.addr.eq(write.addr + write.en)]

        fetch = add_delays(m, self.i.payload, _FETCHED, reset_less=True)[-1]
        link = Signal.like(swap.i.payload, reset_less=True)
        m.d.sync += [
            link.rotation.eq(Array(quads)[fetch.operand[: (len(quads) - 1).bit_length()]]),
            Cat(link.cosine, link.sine).eq(read.data.word_select(fetch.weight[0], 2 * WIDTH)),
            swap.i.valid.eq(times[_FETCHED] & fetch.builds),
        ]
        with m.If(self.swaps):
            m.d.sync += [link.cosine.eq(FULL_SWAP[0]), link.sine.eq(FULL_SWAP[1])]
        m.d.comb += [write.data.eq(quad), read.addr.eq(fetch.weight[1:]), swap.i.payload.eq(link)]

        u, rows = swap.o.payload.u, Signal.like(self.u, reset_less=True)
        for place, row in enumerate(rows):
            m.d.sync += row.eq(times.choose(_BUILT, self._beats, list(u)[place :: self._rows]))
        return rows.as_value(), swap.o.payload.fits
