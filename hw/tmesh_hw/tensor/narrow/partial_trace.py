"""The partial traces of a two-qubit matrix, on one adder."""

from typing import Any

from amaranth import Module, Mux, signed
from amaranth.lib import wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh_hw.tensor.formats import JOINT_WIDTH
from tmesh_hw.tensor.narrow.bursts import LEAD, SLOTS, bursts, register
from tmesh_hw.tensor.timetable import Timetable

#: A number of a partial trace, which is the sum of two numbers of Y.
TRACE_NUMBER = signed(JOINT_WIDTH + 1)

#: The place in the two packed qubits to which each slot of Y is added.
_TARGETS = (
    *(0, 2, 3, 4),  # Y₀₀, Y₀₂ and Y₀₀
    *(1, 6, 7, 4),  # Y₂₂, Y₀₁ and Y₂₂
    *(0, 6, 7, 5),  # Y₁₁, Y₂₃ and Y₁₁
    *(1, 2, 3, 5),  # Y₃₃, Y₁₃ and Y₃₃
)

#: The cycle in which the first sum is read. Each is then complete, and not yet replaced.
_READ = LEAD + 12


class NarrowPartialTrace(wiring.Component):
    """Reduces Y to the matrices of its two qubits, Tr₂ Y and Tr₁ Y, like a `TensorPartialTrace`.

    Each of their eight numbers is the sum of two slots of Y, and has a word in a small memory.

    Members
    -------
    i: bursts of one product of a `NarrowMac`
    o: bursts of eight slots, with both packed qubits

    Numerics
    --------
    The sums are exact, like those of `tmesh.core.tensor.golden.partial_trace`.
    """

    latency = _READ + 1 - LEAD

    def __init__(self) -> None:
        super().__init__({"i": In(bursts(signed(JOINT_WIDTH))), "o": Out(bursts(TRACE_NUMBER))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = Timetable(m, self.i.starts, _READ + 8)
        m.submodules.sums = sums = Memory(
            shape=TRACE_NUMBER, depth=8, init=[], attrs={"ram_style": "distributed"}
        )
        write = sums.write_port()
        ahead, result = (sums.read_port(domain="comb") for _ in range(2))
        seconds = [int(target in _TARGETS[:slot]) for slot, target in enumerate(_TARGETS)]
        earlier = register(m, Mux(times.spell(LEAD - 1, (1, seconds)), ahead.data, 0))
        saturated = times.accumulate(range(LEAD, LEAD + SLOTS), self.i.saturated)
        m.d.comb += [
            ahead.addr.eq(times.spell(LEAD - 1, (1, _TARGETS))),
            write.addr.eq(register(m, ahead.addr)),
            write.data.eq(earlier + self.i.number),
            write.en.eq(times.spell(LEAD, (1, [1] * SLOTS))),
            result.addr.eq(times.spell(_READ, (1, range(8)))),
            self.o.starts.eq(times[self.latency]),
            self.o.number.eq(register(m, result.data)),
            self.o.saturated.eq(saturated & times[LEAD + SLOTS]),
        ]
        return m
