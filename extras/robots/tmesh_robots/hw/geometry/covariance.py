"""The second stage of ALIGN, which removes the product of the centroids."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.numbers import onehot_mux, round_shift
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.geometry.formats import numbers
from tmesh_robots.hw.geometry.moments import sums_layout

#: Cycles from choosing an entry to its rounded value.
_ENTRY_LATENCY = 3 + MULTIPLY_LATENCY


class Covariance(wiring.Component):
    """Turns the sums of `Moments` into a covariance matrix, an entry a cycle on one multiplier.

    Members
    -------
    i: the output stream of `Moments`
    o: stream of ``{entries: 9 × Q(2, f+6), rest: {centroid_a, centroid_b, saturated: 1}}``. The
       flag says that an entry did not fit.
    """

    latency = 1 + 9 + _ENTRY_LATENCY

    def __init__(self, *, f: int) -> None:
        self._format, point = CordicFormat(f), numbers(f, 3)
        rest = data.StructLayout({"centroid_a": point, "centroid_b": point, "saturated": 1})
        result = data.StructLayout({"entries": numbers(self._format.fraction, 9), "rest": rest})
        super().__init__(
            {"i": In(stream.Signature(sums_layout(f))), "o": Out(stream.Signature(result))}
        )

    def elaborate(self, platform: Any) -> Module:
        m, vendor = Module(), vendor_of(platform)
        f, fraction, sums = self._format.f, self._format.fraction, self.i.payload
        result = Signal.like(self.o.payload, reset_less=True)
        busy = Signal()
        # Entry k is chosen k + 1 cycles after the start.
        age = delay_pulse(m, self.i.valid & ~busy, self.latency - 1)
        turns = age[1:10]

        def choose(values: list[Any], cycles: int) -> Any:
            chosen = onehot_mux(turns, [value.as_unsigned() for value in values])
            return vendor.delay_line(m, chosen, cycles).as_signed()

        b = choose([x for x in sums.centroid_b for _ in range(3)], 1)
        a = choose(3 * list(sums.centroid_a), 1)
        joint = choose(list(sums.joint), 1 + MULTIPLY_LATENCY)
        centred = vendor.delay_line(m, joint - vendor.multiply(m, b, a).shift_left(f), 1)
        entry = vendor.delay_line(m, round_shift(centred, 3 * f - fraction), 1)
        with m.If(age[0]):
            m.d.sync += [busy.eq(1), result.rest.eq(Cat(sums.centroid_a, sums.centroid_b))]
        with m.If(age[1 + _ENTRY_LATENCY :].any()):
            m.d.sync += [
                result.entries.eq(Cat(result.entries[1:], entry)),
                result.rest.saturated.eq(result.rest.saturated | exceeds(entry, fraction + 2)),
            ]
        with m.If(age[-1]):
            m.d.sync += self.o.valid.eq(1)
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), busy.eq(0)]
        m.d.comb += [self.i.ready.eq(turns[-1]), self.o.payload.eq(result)]
        return m
