"""The memory of operators and rotations, which streams U to the MAC entry by entry."""

from typing import Any

from amaranth import Cat, Module, Mux
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import OPERATOR_QUADS, WIDTH
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import Complex
from tmesh_hw.tensor.formats import fetch_layout
from tmesh_hw.tensor.narrow.bursts import SLOTS, register
from tmesh_hw.tensor.narrow.mac import ROWS
from tmesh_hw.tensor.narrow.partial_swap import NarrowSwap
from tmesh_hw.tensor.narrow.pipeline import NarrowPipeline
from tmesh_hw.tensor.timetable import Timetable

#: The cycle of a job in which the first entry of its stored operator is named.
_ADDRESSED = NarrowPipeline.u_lag - 2 - BlockMemory.latency


class NarrowOperators(wiring.Component):
    """Gives each job its U: a stored operator, or the partial swap of a stored rotation.

    A word of its memory is two numbers, such as one entry of an operator.

    Parameters
    ----------
    operators: the capacity; a rotation takes an eighth of an operator's room.
    has_swaps: whether it builds partial swaps.

    Members
    -------
    write: pulses of ``{word, address}``. couplings: see `NarrowSwap`.
    repeats: see `NarrowMac`. rotates: the jobs name rotations. swaps: see `NarrowSwap`. None of
       these may change during a job.
    i: pulses of each job's `fetch_layout`
    u: see `NarrowPipeline`
    """

    def __init__(self, *, operators: int, has_swaps: bool) -> None:
        self._words = 2 * OPERATOR_QUADS * operators
        self._has_swaps = has_swaps
        super().__init__(
            {
                "write": In(pulses(struct(word=Complex(WIDTH), address=range(self._words)))),
                "couplings": In(pulses(Complex(WIDTH))),
                "repeats": In(1),
                "rotates": In(1),
                "swaps": In(1),
                "i": In(pulses(fetch_layout(operators))),
                "u": Out(Complex(WIDTH)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, write = Module(), self.write
        m.submodules.words = words = BlockMemory(width=2 * WIDTH, depth=self._words)
        times = Timetable(m, self.i.valid, _ADDRESSED + 2 * SLOTS)
        quad = times.hold_input(self.i.payload.operand, is_staged=False)
        operator = times.hold(_ADDRESSED - 1, times.hold(SLOTS, quad[3:]))
        first, second = ([4 * row + column for row in rows for column in range(4)] for rows in ROWS)
        entry = times.spell(_ADDRESSED, (1, first), (self.repeats, [0] * SLOTS + second))
        address, u = Cat(entry, operator), words.value

        if self._has_swaps:
            m.submodules.swap = swap = NarrowSwap(rotation_lag=1 + BlockMemory.latency)
            wiring.connect(m, wiring.flipped(self.couplings), swap.couplings)
            fetch = self.i.payload
            m.d.comb += [
                swap.swaps.eq(self.swaps),
                swap.i.payload.weight.eq(fetch.weight),
                swap.i.payload.builds.eq(fetch.builds),
                swap.i.valid.eq(self.i.valid & self.rotates),
                swap.rotation.eq(words.value),
            ]
            halves = Mux(times[1], Cat(1, quad), Cat(0, fetch.operand))
            address, u = Mux(self.rotates, halves, address), Mux(self.rotates, swap.u, u)
        m.d.comb += [
            words.write.address.eq(write.payload.address),
            words.write.value.eq(write.payload.word),
            words.write.valid.eq(write.valid),
            words.address.eq(register(m, address)),
            self.u.eq(register(m, u)),
        ]
        return m
