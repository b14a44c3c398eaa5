"""One lane of the eigensolver: a CORDIC, an adder, and the memories between them."""

import itertools
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden import jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks import BlockMemory, Cordic, Queue
from tmesh_hw.eigen.program import PORTS
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.microcode import PLACES, TASK, compile_microcode
from tmesh_hw.tensor.timetable import copy_bit

FORMAT = CordicFormat(FRACTION)

#: The pairs i < j of eigenvalues. A summary tells for each whether value j is less than value i.
PAIRS = tuple(itertools.combinations(range(4), 2))
SUMMARY = struct(is_less=len(PAIRS), saturated=1)

#: The results that a lane has room for.
SLOTS = 32

#: A lane asks for quads until it has this many. Its queue holds twice as many.
_WANTED_QUADS = 7


class JacobiLane(wiring.Component):
    """Runs the operations of `tmesh.core.tensor.golden.real_jacobi` on many matrices at once.

    In each cycle, a row of microcode picks the operands of the CORDIC and of the adder from the
    *banks*, which hold the input and each output of those two units. Nothing ever stalls. Every
    number but an angle carries a flag, which is set if it depends on an operand out of range.

    Members
    -------
    control: the output of the `JacobiSequencer`
    i: pulses of the quads of packed matrices. is_hungry: the lane has few of them.
    o: stream with the `SUMMARY` of each result. Result n lies in slot n modulo `SLOTS`.
    address: a place in a slot. number: the number there, `READ_LATENCY` cycles later.
    """

    READ_LATENCY = BlockMemory.latency + 2

    def __init__(self) -> None:
        self._microcode = compile_microcode()
        super().__init__(
            {
                "control": In(struct(row=self._microcode.layout, task=TASK, runs=1)),
                "i": In(pulses(QUAD)),
                "is_hungry": Out(1),
                "o": Out(stream.Signature(SUMMARY)),
                "address": In(range(SLOTS * PLACES)),
                "number": Out(FORMAT.width),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        control = add_delays(m, self.control, 1, reset_less=True, keep=1)[-1]
        row = control.row
        ports = {port: Signal(FORMAT.width + 1, name=port, reset_less=True) for port in PORTS}
        entry, entering = self._load_matrices(m, control)
        results = {"input": entry, **_add_cordic(m, row, ports), **_add_adder(m, row, ports)}
        for port, register in ports.items():
            m.d.sync += register.eq(self._fetch_operand(m, row, port, results))
        self._store_results(m, control, ports["a"], entering)
        return m

    def _load_matrices(self, m: Module, control: Any) -> tuple[Value, Value]:
        """Return the next number for the bank `input`, and whether a matrix enters in this pass."""
        m.submodules.waiting = waiting = Queue(QUAD, in_luts=True)
        has_matrix, entering, takes = Signal(), Signal(), Signal()
        quad = Signal(QUAD, reset_less=True, attrs={"keep": 1})
        m.d.sync += [
            waiting.i.valid.eq(self.i.valid),
            quad.eq(self.i.payload),
            self.is_hungry.eq(waiting.level < _WANTED_QUADS),
            has_matrix.eq(Mux(control.task.small, waiting.o.valid, waiting.level >= 4)),
            takes.eq(control.row.take & entering),
        ]
        with m.If(control.row.admit | ~control.runs):
            m.d.sync += entering.eq(has_matrix & control.runs)
        numbers = Signal(QUAD.size, reset_less=True)
        m.d.sync += numbers.eq(
            Mux(copy_bit(m, control.row.take), waiting.o.payload, numbers >> WIDTH)
        )
        m.d.comb += [waiting.i.payload.eq(quad), waiting.o.ready.eq(takes)]
        return numbers[:WIDTH], entering

    def _fetch_operand(self, m: Module, row: Any, port: str, results: dict[str, Value]) -> Value:
        """Add the copies of the banks that `port` reads, and return the word that `row` chooses."""
        fields, words = row.shape().members, {"one": C(1 << FORMAT.fraction, FORMAT.width + 1)}
        for bank, result in results.items():
            if f"{port}_from_{bank}" in fields:
                memory = BlockMemory(
                    width=len(result), depth=self._microcode.depths[bank], dense=True
                )
                m.submodules[f"bank_{bank}_{port}"] = memory
                m.d.comb += [
                    memory.write.address.eq(row[f"write_{bank}_offset"]),
                    memory.write.value.eq(result),
                    memory.write.valid.eq(row[f"write_{bank}"]),
                    memory.address.eq(row[f"{port}_offset"]),
                ]
                words[bank] = memory.value
        if "input" in words:
            entry = words["input"]
            words["input"] = Cat(C(0, FORMAT.fraction - FRACTION), entry, entry[-1].replicate(2))
        selects = [
            row[name] if name in fields else C(0)
            for name in (f"{port}_from_{bank}" for bank in words)
        ]
        inverted = row[f"{port}_inverted"] if f"{port}_inverted" in fields else C(0)
        return onehot_mux(selects, words.values()) ^ inverted.replicate(FORMAT.width)

    def _store_results(self, m: Module, control: Any, word: Value, entering: Value) -> None:
        """Write the results that pass the port `word` into their slots, and sum each one up."""
        row, programs = control.row, self._microcode.programs
        # Bit k says that a matrix entered k passes ago.
        ages = [program.claim // program.interval for program in programs]
        entered, is_due, leaving = Signal(max(ages) + 1), Signal(), Signal()
        with m.If(row.wrap | ~control.runs):
            m.d.sync += entered.eq(Mux(control.runs, Cat(entering, entered), 0))
        m.d.comb += is_due.eq(Array(entered[age] for age in ages)[control.task.as_value()])
        with m.If(row.claim | row.done):
            m.d.sync += leaving.eq(row.claim & is_due)
        ends = delay_pulse(m, row.done & leaving, 2)

        m.submodules.results = results = BlockMemory(width=FORMAT.width, depth=SLOTS * PLACES)
        slot, write = Signal(range(SLOTS)), Signal.like(results.write, reset_less=True)
        m.d.sync += [
            slot.eq(slot + ends[1]),
            write.eq(Cat(row.place, slot, word[:-1], row.store & leaving)),
        ]
        m.d.comb += [
            results.write.eq(write),
            results.address.eq(add_delays(m, self.address, 1, reset_less=True, keep=1)[-1]),
            self.number.eq(add_delays(m, results.value, 1, reset_less=True)[-1]),
        ]

        m.submodules.summaries = summaries = Queue(SUMMARY, depth=SLOTS, in_luts=True)
        wiring.connect(m, summaries.o, wiring.flipped(self.o))
        summary, value = Signal(SUMMARY), write.value.as_signed()
        arrives = add_delays(m, row.value & leaving.replicate(4), 2)
        # The sign of a difference is one carry chain; a comparison would become two.
        earlier = (hold(m, value, arrives[1][i]) for i in range(3))
        is_less = add_delays(m, Cat((value - each) < 0 for each in earlier), 1, reset_less=True)[-1]
        with m.If(arrives[2].any() & add_delays(m, _is_saturated(word), 2, reset_less=True)[-1]):
            m.d.sync += summary.saturated.eq(1)
        for bit, (i, j) in zip(summary.is_less, PAIRS, strict=True):
            with m.If(arrives[2][j]):
                m.d.sync += bit.eq(is_less[i])
        with m.If(ends[2]):
            m.d.sync += summary.eq(0)
        m.d.comb += [summaries.i.payload.eq(summary), summaries.i.valid.eq(ends[2])]


def _is_saturated(word: Value) -> Value:
    """Return a bit that is high if `word` has its flag, or lies outside the solver's range."""
    whole = word[FORMAT.fraction : -1].as_signed()
    outside = [n for n in range(-8, 8) if not -jacobi.RANGE <= n < jacobi.RANGE]
    return word[-1] | whole.matches(*outside)


def _add_cordic(m: Module, row: Any, ports: dict[str, Signal]) -> dict[str, Value]:
    """Add the CORDIC, which rotates by the sum of two angles, and return its three outputs."""
    m.submodules.cordic = cordic = Cordic(f=FRACTION)
    i, o, x, y = cordic.i.payload, cordic.o.payload, ports["x"], ports["y"]
    total = ports["phi"][: len(i.z)].as_signed() + ports["psi"][: len(i.z)].as_signed()
    angle = Signal.like(i.z, reset_less=True)
    m.d.sync += angle.eq(Mux(row.halve_angle, total[1:], total[:-1]))
    m.d.comb += [
        Cat(i.x, i.y, i.z, i.vectoring).eq(Cat(x[:-1], y[:-1], angle, row.vectoring)),
        cordic.o.ready.eq(1),
    ]
    flag = add_delays(m, _is_saturated(x) | _is_saturated(y), cordic.latency, reset_less=True)[-1]
    return {"x": Cat(o.x, flag), "y": Cat(o.y, flag), "z": o.z.as_unsigned()}


def _add_adder(m: Module, row: Any, ports: dict[str, Signal]) -> dict[str, Value]:
    """Add the adder, and return its sum and difference."""
    a, b = ports["a"][:-1].as_signed(), ports["b"][:-1].as_signed()
    flag, results = _is_saturated(ports["a"]) | _is_saturated(ports["b"]), {}
    for name, total in (("sum", a + b), ("difference", a - b)):
        results[name] = Signal(FORMAT.width + 1, name=name, reset_less=True)
        m.d.sync += results[name].eq(Cat(Mux(row.halve, total[1:], total[:-1]), flag))
    return results
