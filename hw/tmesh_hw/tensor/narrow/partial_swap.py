"""Builds a link's operator from its rotation, on two multipliers."""

from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WEIGHTS, WIDTH
from tmesh.core.tensor.golden.weigh import FULL_SWAP
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import Complex
from tmesh_hw.numbers.pipeline import hold
from tmesh_hw.numbers.rounding import round_at_once
from tmesh_hw.tensor.formats import NUMBER
from tmesh_hw.tensor.narrow.bursts import (
    PAIR_LATENCY,
    SLOTS,
    add_pairs,
    register,
)
from tmesh_hw.tensor.narrow.mac import ROWS
from tmesh_hw.tensor.narrow.pipeline import NarrowPipeline
from tmesh_hw.tensor.shared.swap_entries import PRODUCTS, exceeds_limit, list_entries
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of

#: The numbers that make up U, in the order in which they are stored.
_NAMES = ["cos", *(sign.join(pair) for pair in PRODUCTS for sign in "+-")]

#: The cycle of a step in which the numbers of its first entry are read.
_READ = NarrowPipeline.u_lag - 2


class NarrowSwap(wiring.Component):
    """Computes the U of a `PartialSwap`, with one product of the quaternion in each cycle.

    A link's first step builds the 13 numbers that U consists of, and all its steps read them from a
    small memory. That has two banks, so a link is built while the one before is still read.

    Parameters
    ----------
    rotation_lag: the cycles from a step to the first half of its rotation.

    Members
    -------
    couplings: pulses of cos η and sin η, as the parts of one number, for each weight in turn
    swaps: the steps are full swaps, whatever the couplings are. It must not change during a step.
    i: pulses of each step's ``{weight, builds}``
    rotation: w and x of the step's quaternion, and y and z a cycle later
    u: U's entries, a cycle before a `NarrowPipeline` takes them. U is zero if it might overflow.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.partial_swap`.
    """

    def __init__(self, *, rotation_lag: int) -> None:
        self._lag = rotation_lag
        super().__init__(
            {
                "couplings": In(pulses(Complex(WIDTH))),
                "swaps": In(1),
                "i": In(pulses(struct(weight=range(WEIGHTS), builds=1))),
                "rotation": In(Complex(WIDTH)),
                "u": Out(Complex(WIDTH)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, vendor = Module(), vendor_of(platform).name_stages("swap")
        times = Timetable(m, self.i.valid & self.i.payload.builds, _READ)
        cosine, sine = self._look_up_coupling(m, times)
        halves = (times.hold(self._lag + n, self.rotation) for n in range(2))
        quaternion = Array(part for half in halves for part in (half.re, half.im))

        chosen = self._lag + 1
        names = [name for pair in PRODUCTS for name in pair]
        left, right = (
            quaternion[times.spell(chosen, (1, ["wxyz".index(name[side]) for name in names]))]
            for side in range(2)
        )
        begins = times.spell(chosen + MULTIPLY_LATENCY, (1, [1, 0] * len(PRODUCTS)))
        total = add_pairs(m, platform, vendor.multiply(m, left, right), begins, sum_first=True)
        entry = register(m, round_at_once(total, FRACTION))
        rounded = chosen + MULTIPLY_LATENCY + PAIR_LATENCY + 1
        exceeds = times.accumulate([rounded, rounded + 2], exceeds_limit(entry))  # G's diagonal
        fits = times.hold(_READ, times.hold(SLOTS, ~exceeds & ~exceeds_limit(sine)))

        scaled = round_at_once(vendor.multiply(m, entry[:WIDTH].as_signed(), sine), FRACTION)
        stored = rounded + MULTIPLY_LATENCY
        number = register(m, Mux(times[stored - 1], cosine, scaled)[:WIDTH])
        assert stored + len(_NAMES) <= _READ, "the last number is stored too late"
        self._stream_entries(m, times, stored, number, fits)
        return m

    def _look_up_coupling(self, m: Module, times: Timetable) -> tuple[Value, Value]:
        """Return the cosine and the sine of the link that is being built."""
        m.submodules.couplings = table = Memory(
            shape=Complex(WIDTH), depth=WEIGHTS, init=[], attrs={"ram_style": "distributed"}
        )
        write, read = table.write_port(), table.read_port(domain="comb")
        m.d.sync += write.addr.eq(write.addr + write.en)
        m.d.comb += [
            write.en.eq(self.couplings.valid),
            write.data.eq(self.couplings.payload),
            read.addr.eq(hold(m, self.i.payload.weight, times[0])),
        ]
        cosine = Signal(NUMBER, reset_less=True)
        sine = Signal(NUMBER, reset_less=True)
        m.d.sync += [cosine.eq(read.data.re), sine.eq(read.data.im)]
        with m.If(self.swaps):
            m.d.sync += [cosine.eq(FULL_SWAP[0]), sine.eq(FULL_SWAP[1])]
        return cosine, sine

    def _stream_entries(
        self, m: Module, times: Timetable, first: int, number: Value, fits: Value
    ) -> None:
        """Store each `number` from the cycle `first` on, and drive `u` for each step."""
        m.submodules.numbers = numbers = Memory(
            shape=NUMBER, depth=2 * SLOTS, init=[], attrs={"ram_style": "distributed"}
        )
        write, bank = numbers.write_port(), Signal()
        m.d.sync += bank.eq(bank ^ times[1])
        m.d.comb += [
            write.addr.eq(Cat(times.spell(first, (1, range(len(_NAMES)))), bank)),
            write.data.eq(number),
            write.en.eq(times.spell(first, (1, [1] * len(_NAMES)))),
        ]
        steps = Timetable(m, self.i.valid, _READ + SLOTS)
        read_bank = times.hold(_READ - 1, bank)
        entries = list_entries()
        for part in "re", "im":
            signs, names = zip(
                *(entries[i, j, part] for i in ROWS[0] for j in range(4)), strict=True
            )
            read = numbers.read_port(domain="comb")
            place = steps.spell(_READ, (1, [_NAMES.index(name) for name in names]))
            negates = steps.spell(_READ + 1, (1, [int(sign < 0) for sign in signs]))
            flipped = register(m, read.data) ^ negates.replicate(WIDTH)
            m.d.comb += [
                read.addr.eq(Cat(place, C(0, 4 - len(place)), read_bank)),
                self.u[part].eq(Mux(fits, flipped + negates, 0)),
            ]
