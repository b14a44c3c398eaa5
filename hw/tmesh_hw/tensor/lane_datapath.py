"""The datapath of an eigensolver's lane: a CORDIC, an adder, and the memories between them."""

import abc
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Member

from tmesh.core.tensor.golden import jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.blocks.cordic import WideCordic
from tmesh_hw.eigen.program import PORTS
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.microcode import TASK, Microcode


class LaneDatapath(wiring.Component, abc.ABC):
    """Runs the operations of `tmesh.core.tensor.golden.real_jacobi` on many matrices at once.

    In each cycle, a row of `microcode` picks the operands of the CORDIC and of the adder from the
    *banks*, which hold the input and each output of those two units. Nothing ever stalls. Every
    number but an angle carries a flag, which is set if it depends on an operand out of range.

    A subclass loads the matrices and stores the results, through its further `ports`.

    Members
    -------
    control: the output of the `JacobiSequencer`
    """

    def __init__(self, microcode: Microcode, ports: dict[str, Member]) -> None:
        self._microcode = microcode
        super().__init__({"control": In(struct(row=microcode.layout, task=TASK, runs=1)), **ports})

    @abc.abstractmethod
    def _load_matrices(self, m: Module, control: Any) -> tuple[Value, Value]:
        """Return the next number for the bank `input`, and whether a matrix enters in this pass."""

    @abc.abstractmethod
    def _store_results(self, m: Module, control: Any, word: Value, entering: Value) -> None:
        """Keep the results that pass the port `word`."""

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        control = add_delays(m, self.control, 1, reset_less=True, keep=1)[-1]
        row, fmt = control.row, self._microcode.format
        ports = {port: Signal(fmt.width + 1, name=port, reset_less=True) for port in PORTS}
        entry, entering = self._load_matrices(m, control)
        results = {
            "input": entry,
            **_add_cordic(m, row, ports, fmt),
            **_add_adder(m, row, ports, fmt),
        }
        for port, register in ports.items():
            m.d.sync += register.eq(self._fetch_operand(m, row, port, results))
        self._store_results(m, control, ports["a"], entering)
        return m

    def _fetch_operand(self, m: Module, row: Any, port: str, results: dict[str, Value]) -> Value:
        """Add the copies of the banks that `port` reads, and return the word that `row` chooses."""
        fmt = self._microcode.format
        fields, words = row.shape().members, {"one": C(1 << fmt.fraction, fmt.width + 1)}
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
            words["input"] = Cat(C(0, fmt.fraction + 2 - len(entry)), entry, entry[-1].replicate(2))
        selects = [
            row[name] if name in fields else C(0)
            for name in (f"{port}_from_{bank}" for bank in words)
        ]
        inverted = row[f"{port}_inverted"] if f"{port}_inverted" in fields else C(0)
        return onehot_mux(selects, words.values()) ^ inverted.replicate(fmt.width)

    def _follow_results(self, m: Module, control: Any, entering: Value) -> tuple[Value, Value]:
        """Return whether a matrix's result is leaving, and three taps of a pulse at its end."""
        row, programs = control.row, self._microcode.programs
        # Bit k says that a matrix entered k passes ago.
        ages = [program.claim // program.interval for program in programs]
        entered = Signal(max(ages) + 1)
        is_due = Signal()
        leaving = Signal()
        with m.If(row.wrap | ~control.runs):
            m.d.sync += entered.eq(Mux(control.runs, Cat(entering, entered), 0))
        m.d.comb += is_due.eq(Array(entered[age] for age in ages)[control.task.as_value()])
        with m.If(row.claim | row.done):
            m.d.sync += leaving.eq(row.claim & is_due)
        ends = delay_pulse(m, row.done & leaving, 2)
        return leaving, ends


def is_saturated(word: Value, fmt: CordicFormat) -> Value:
    """Return a bit that is high if `word` has its flag, or lies outside the solver's range."""
    whole = word[fmt.fraction : -1].as_signed()
    outside = [n for n in range(-8, 8) if not -jacobi.RANGE <= n < jacobi.RANGE]
    return word[-1] | whole.matches(*outside)


def _add_cordic(
    m: Module, row: Any, ports: dict[str, Signal], fmt: CordicFormat
) -> dict[str, Value]:
    """Add the CORDIC, which rotates by the sum of two angles, and return its three outputs."""
    m.submodules.cordic = cordic = WideCordic(f=fmt.f)
    i, o, x, y = cordic.i.payload, cordic.o.payload, ports["x"], ports["y"]
    total = ports["phi"][: len(i.z)].as_signed() + ports["psi"][: len(i.z)].as_signed()
    angle = Signal.like(i.z, reset_less=True)
    halves = row.halve_angle if "halve_angle" in row.shape().members else 0
    m.d.sync += angle.eq(Mux(halves, total[1:], total[:-1]))
    m.d.comb += [
        Cat(i.x, i.y, i.z, i.vectoring).eq(Cat(x[:-1], y[:-1], angle, row.vectoring)),
        cordic.o.ready.eq(1),
    ]
    flag = add_delays(
        m, is_saturated(x, fmt) | is_saturated(y, fmt), cordic.latency, reset_less=True
    )[-1]
    return {"x": Cat(o.x, flag), "y": Cat(o.y, flag), "z": o.z.as_unsigned()}


def _add_adder(
    m: Module, row: Any, ports: dict[str, Signal], fmt: CordicFormat
) -> dict[str, Value]:
    """Add the adder, and return its sum and difference."""
    a, b = ports["a"][:-1].as_signed(), ports["b"][:-1].as_signed()
    flag, results = is_saturated(ports["a"], fmt) | is_saturated(ports["b"], fmt), {}
    for name, total in (("sum", a + b), ("difference", a - b)):
        results[name] = Signal(fmt.width + 1, name=name, reset_less=True)
        m.d.sync += results[name].eq(Cat(Mux(row.halve, total[1:], total[:-1]), flag))
    return results
