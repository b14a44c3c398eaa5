"""*Purify*: makes an agent's three qubits a frame again."""

from typing import Any

import numpy as np
from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.commands import WIDTH
from tmesh.core.tensor.golden import purify
from tmesh.core.tensor.golden.purify import HALF, SEGMENT_BITS, UNIT, UNIT_BITS
from tmesh_hw.blocks.block_memory import BlockMemory
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.tensor.arithmetic import clip_number, round_even
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.shared.accumulator import SUMS
from tmesh_hw.tensor.shared.purify_program import AGE_BITS, LEAD, REGISTER_BITS, ROW, build_program


class TensorPurify(wiring.Component):
    """Scales three Bloch vectors, adds to each the cross product of the others, and scales again.

    That takes 67 products. `purify_program` puts one of them into every cycle of
    an `Accumulator`, by working on five agents at once. The block runs freely, and asks for an
    agent in each period.

    Members
    -------
    asks: a pulse in each period
    i: pulses of an agent's three packed qubits. They must come `lead`, `lead` + 3 and `lead` + 6
       cycles after `asks`, or not at all.
    saturated: pulses of each agent's overflow flag, which come before its qubits
    o: pulses of the new qubits, each `latency` cycles after the old one
    sums: the accumulator

    Timing
    ------
    The interval is 67 cycles an agent. Ignore `asks` for three cycles after a reset, since the
    registers behind the program's ROM are not reset.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.purify.purify`, for any operands.

    Resources
    ---------
    On an ECP5, it takes 370 LUTs, 530 flip-flops and 6 block RAMs, without the accumulator.
    """

    lead = LEAD
    interval = len(build_program().rows)
    latency = build_program().latency + AXES + 1

    def __init__(self) -> None:
        super().__init__(
            {
                "asks": Out(1),
                "i": In(pulses(QUAD)),
                "saturated": Out(pulses(1)),
                "o": Out(pulses(QUAD)),
                "sums": Out(SUMS),
            }
        )

    def model(self, qubits: IntArray) -> tuple[IntArray, BoolArray]:
        """Return the new qubits and `saturated` for the packed `qubits` (n, 3, 4)."""
        return purify.purify(qubits)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        row = _read_program(m)
        result, clipped = self._round_total(m, platform)
        a, b = _connect_registers(m, row, Mux(row.loads, self._unpack_qubits(m), result))
        self._issue_terms(m, platform, row, a, b, hold(m, result[:-1], row.looks_up))

        # Bit k tells whether an agent came k periods ago.
        program = build_program()
        is_present = Signal(program.emitted_age + 1)
        has_come = delay_pulse(m, self.i.valid, 1)[-1] & delay_pulse(m, row.asks, LEAD + 1)[-1]
        with m.If(has_come):
            m.d.sync += is_present[0].eq(1)
        with m.If(row.ends):
            m.d.sync += is_present.eq(is_present << 1)
        m.d.sync += [
            self.saturated.valid.eq(row.checks & is_present[program.checked_age]),
            self.saturated.payload.eq(clipped),
        ]
        m.d.comb += self.asks.eq(row.asks)

        begins = row.emits & ~delay_pulse(m, row.emits, 1)[-1]
        self._pack_qubits(m, result, begins & is_present[program.emitted_age])
        return m

    def _unpack_qubits(self, m: Module) -> Value:
        """Return the three components of each qubit of `i`, one in each cycle."""
        top, bottom, re, im = self.i.payload
        # The difference has a register of its own, so that no multiplexer follows its adder.
        z = add_delays(m, (top - bottom)[1 : WIDTH + 1], 1, reset_less=True)[-1]
        parts = add_delays(m, Cat(re, im), 1, reset_less=True)[-1]
        is_first = delay_pulse(m, self.i.valid, 1)[-1]
        following = Signal(WIDTH, reset_less=True)
        last = add_delays(m, parts[WIDTH:], 1, reset_less=True)[-1]
        m.d.sync += following.eq(Mux(is_first, parts[:WIDTH], last))
        return Mux(is_first, z, following)

    def _round_total(self, m: Module, platform: Any) -> tuple[Value, Value]:
        """Return the accumulator's total in steps of `UNIT`, and whether it clipped."""
        flow = Dataflow(m, platform, "round")
        (total,) = flow.enter(self.sums.total)
        outputs = Signal(NUMBER), Signal()
        taps = clip_number(flow, round_even(flow, total, UNIT_BITS))
        flow.leave(3, zip(outputs, taps, strict=True))
        return outputs

    def _issue_terms(
        self, m: Module, platform: Any, row: Any, a: Value, b: Value, norm: Value
    ) -> None:
        """Send each row's factors to the accumulator: two registers, or parts of a gain."""
        start, slope = _look_up_gain(m, norm[SEGMENT_BITS:])
        place = norm[:SEGMENT_BITS].shift_left(UNIT_BITS - SEGMENT_BITS)
        first = Signal(NUMBER, reset_less=True)
        second = Signal(NUMBER, reset_less=True)
        m.d.sync += [
            first.eq(Mux(row.takes_start, start, Mux(row.takes_slope, slope, a))),
            second.eq(Mux(row.takes_unit, UNIT, Mux(row.takes_slope, place, b))),
        ]
        flow, term = Dataflow(m, platform, "factor"), self.sums.term
        factor, other, negates, continues = flow.enter(first, second, row.negates, row.continues)
        factor = flow.add_subtract(0, factor, negates, WIDTH)
        flow.leave(1, [(term.a, factor), (term.b, other), (term.continues, continues)])

    def _pack_qubits(self, m: Module, result: Value, begins: Value) -> None:
        """Send the nine results from `begins` on as three qubits."""
        _, im, re, z = add_delays(m, result, AXES, reset_less=True)
        qubit = Signal(QUAD, reset_less=True)
        m.d.sync += qubit.eq(Cat((HALF + z)[:WIDTH], (HALF - z)[:WIDTH], re, im))
        m.d.sync += self.o.valid.eq(delay_pulse(m, begins, AXES * AXES)[AXES::AXES].any())
        m.d.comb += self.o.payload.eq(qubit)


def _read_program(m: Module) -> Any:
    """Return a register with the program's rows in turn."""
    table = [ROW.const(fields).as_value().value for fields in build_program().rows]
    m.submodules.program = program = BlockMemory(width=ROW.size, depth=len(table), table=table)
    address = Signal(range(len(table)))
    is_last = Signal()
    m.d.sync += [
        is_last.eq(address == len(table) - 2),
        address.eq(Mux(is_last, 0, address + 1)),
    ]
    m.d.comb += program.address.eq(address)
    return ROW(add_delays(m, program.value, 1, reset_less=True)[-1])


def _connect_registers(m: Module, row: Any, stored: Value) -> list[Value]:
    """Add the agents' registers, once for each factor. Return both factors of a row."""
    periods = Signal(AGE_BITS)
    with m.If(row.ends):
        m.d.sync += periods.eq(periods + 1)

    def locate(register: Value, age: Value) -> Value:
        return Cat(register, (periods - age)[:AGE_BITS])

    write = Cat(locate(row.target, row.write_age), stored[:WIDTH], row.stores)
    write = add_delays(m, write, 1, reset_less=True)[-1]
    factors = []
    for side in "a", "b":
        registers = BlockMemory(width=WIDTH, depth=1 << REGISTER_BITS + AGE_BITS)
        m.submodules[f"registers_{side}"] = registers
        address = add_delays(m, locate(row[side], row.read_age), 1, reset_less=True)[-1]
        m.d.comb += [registers.write.eq(write), registers.address.eq(address)]
        factors.append(add_delays(m, registers.value, 1, reset_less=True)[-1])
    return factors


def _look_up_gain(m: Module, segment: Value) -> tuple[Value, Value]:
    """Return the gain at the start of a `segment`, and its change up to the next one."""
    gains = purify.tabulate_gains()
    table = (gains[:-1] | np.diff(gains) % (1 << WIDTH) << WIDTH).tolist()
    m.submodules.gains = memory = BlockMemory(width=2 * WIDTH, depth=len(table), table=table)
    m.d.comb += memory.address.eq(segment)
    entry = add_delays(m, memory.value, 1, reset_less=True)[-1]
    return entry[:WIDTH], entry[WIDTH:]
