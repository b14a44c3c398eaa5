"""The CORDIC, adder and memory banks of the eigensolver that first makes its matrix real."""

from typing import Any

from amaranth import C, Cat, EnableInserter, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden import jacobi
from tmesh_hw.blocks.cordic import Cordic
from tmesh_hw.eigen.program import BANKS, PORTS
from tmesh_hw.numbers import onehot_mux


class RealDatapath(wiring.Component):
    """The arithmetic of the microcoded eigensolver: a CORDIC, an adder and their memory banks.

    In each enabled cycle, a control word from `tmesh_hw.eigen.program` selects operands from the
    banks and says where results go. Operations on several matrices are interleaved, so overflow is
    tracked for each value. Every computed value except an angle carries a flag, which is set if the
    value depends on an operand out of range.

    Parameters
    ----------
    cordic: the CORDIC unit to use.
    layout: the layout of a control word.
    depths: the number of words in each memory bank, by name.
    fine: whether `entry` has all fraction bits of the CORDIC, instead of f.

    Members
    -------
    tick: clock enable. With an iterative CORDIC, pulse it once per latency of the CORDIC.
    row: the current control word, which is one row of the microcode
    rotation: an offset for all memory addresses. The microcode is a loop, and one new matrix can
       enter in each pass. The caller increments the offset once per pass, so that the matrices do
       not overwrite each other.
    entry: the real or imaginary part of an input matrix's element, to be stored
    stored: the value that is being read out as a result
    saturated: high if `stored` is out of range, or depends on a value that was
    """

    def __init__(
        self,
        *,
        cordic: Cordic,
        layout: data.StructLayout,
        depths: dict[str, int],
        fine: bool = False,
    ) -> None:
        self._cordic, self._format = cordic, cordic.format
        self._fields, self._depths = layout.members, depths
        super().__init__(
            {
                "tick": In(1),
                "row": In(layout),
                "rotation": In(range(max(depths.values()))),
                "entry": In(signed(2 + (cordic.format.fraction if fine else cordic.format.f))),
                "stored": Out(signed(cordic.format.width)),
                "saturated": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        width = self._format.width
        ports = {port: Signal(width + 1, name=f"port_{port}", reset_less=True) for port in PORTS}
        results = {
            "input": self.entry.as_unsigned(),
            **self._add_cordic(m, ports),
            **self._add_adder(m, ports["a"], ports["b"]),
        }
        banks = {
            bank: self._add_bank(m, bank, results[bank])
            for bank in BANKS
            if f"write_{bank}" in self._fields
        }
        for port, register in ports.items():
            if f"{port}_offset" in self._fields:
                self._fetch_operand(m, port, register, banks)
        m.d.comb += [
            self.stored.eq(ports["a"][:width]),
            self.saturated.eq(self._is_saturated(ports["a"])),
        ]
        return m

    def _register(self, m: Module, value: Value, name: str) -> Signal:
        register = Signal(value.shape(), name=name, reset_less=True)
        with m.If(self.tick):
            m.d.sync += register.eq(value)
        return register

    def _get_flag(self, name: str) -> Value:
        """Return bit `name` of the current microcode word, or 0 if the microcode never sets it."""
        return Value.cast(self.row[name]) if name in self._fields else C(0)

    def _is_saturated(self, word: Value) -> Value:
        whole = word[self._format.fraction : -1].as_signed()
        return word[-1] | (whole < -jacobi.RANGE) | (whole >= jacobi.RANGE)

    def _add_cordic(self, m: Module, ports: dict[str, Signal]) -> dict[str, Value]:
        unit, x, y = self._cordic, ports["x"], ports["y"]
        if unit.iterative:
            m.submodules.cordic = unit
            m.d.comb += [unit.i.valid.eq(self.tick), unit.o.ready.eq(self.tick)]
        else:
            m.submodules.cordic = EnableInserter(self.tick)(unit)
            m.d.comb += [unit.i.valid.eq(1), unit.o.ready.eq(1)]
        i, o = unit.i.payload, unit.o.payload
        total = ports["phi"][: len(i.z)].as_signed() + ports["psi"][: len(i.z)].as_signed()
        angle = Mux(self._get_flag("halve_angle"), total[1:], total[:-1])
        m.d.comb += [
            i.x.eq(x[:-1]),
            i.y.eq(y[:-1]),
            i.z.eq(self._register(m, angle, "angle")),
            i.vectoring.eq(self.row.vectoring),
        ]
        saturated = self._is_saturated(x) | self._is_saturated(y)
        for stage in range(1 if unit.iterative else unit.latency):
            saturated = self._register(m, saturated, f"saturated{stage}")
        return {"x": Cat(o.x, saturated), "y": Cat(o.y, saturated), "z": o.z.as_unsigned()}

    def _add_adder(self, m: Module, a: Value, b: Value) -> dict[str, Value]:
        saturated = self._is_saturated(a) | self._is_saturated(b)
        a, b = a[:-1].as_signed(), b[:-1].as_signed()
        results = {}
        for name, total, is_chosen in (("sum", a + b, ~b[-1]), ("difference", a - b, b[-1])):
            value = Mux(self.row.halve, total[1:], total[:-1])
            if "route" in self._fields:
                value = Mux(self.row.route, Mux(is_chosen, a.as_unsigned(), 0), value)
            results[name] = self._register(m, Cat(value, saturated), name)
        return results

    def _add_address(self, m: Module, field: str, words: int) -> Value:
        address = (self.row[field] + self.rotation)[: (words - 1).bit_length()]
        return self._register(m, address, field.replace("offset", "address"))

    def _add_bank(self, m: Module, bank: str, result: Value) -> Memory:
        depth = self._depths[bank]
        m.submodules[f"bank_{bank}"] = memory = Memory(shape=len(result), depth=depth, init=[])
        write = memory.write_port()
        m.d.comb += [
            write.addr.eq(self._add_address(m, f"write_{bank}_offset", depth)),
            write.data.eq(result),
            write.en.eq(self.row[f"write_{bank}"] & self.tick),
        ]
        return memory

    def _fetch_operand(
        self, m: Module, port: str, register: Signal, banks: dict[str, Memory]
    ) -> None:
        """Load `register` with the operand for input `port` of the CORDIC or the adder.

        The control word selects a constant, or a value from one of the memory `banks`.
        """
        fmt = self._format
        words: dict[str, Value] = {"one": C(1 << fmt.fraction, len(register))}
        address = self._add_address(m, f"{port}_offset", max(self._depths.values()))
        for bank, memory in banks.items():
            if f"{port}_from_{bank}" in self._fields:
                read = memory.read_port()
                m.d.comb += [read.addr.eq(address), read.en.eq(self.tick)]
                words[bank] = Value.cast(read.data)
        if "input" in words:
            scaled = words["input"].as_signed() << (fmt.fraction + 2 - len(self.entry))
            words["input"] = Cat(scaled[: fmt.fraction + 2], scaled[-1].replicate(2))
        chosen = onehot_mux([self._get_flag(f"{port}_from_{s}") for s in words], [*words.values()])
        with m.If(self.tick):
            m.d.sync += register.eq(
                chosen ^ self._get_flag(f"{port}_inverted").replicate(fmt.width)
            )
