"""The first stage of ALIGN: the weighted sum of Kronecker products, and its partial traces."""

import itertools
from typing import Any

from amaranth import Module, Mux, Signal, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.geometry.formats import numbers
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY


def sums_layout(f: int) -> data.StructLayout:
    """Return the layout of a set's sums: Σ w b aᵀ by rows, unrounded, and the two centroids."""
    joint, point = data.ArrayLayout(signed(3 * f + 4), 9), numbers(f, 3)
    return data.StructLayout({"joint": joint, "centroid_a": point, "centroid_b": point})


class Moments(wiring.Component):
    """Sums w b aᵀ, w a and w b over each set of pairs of points, at one pair in each cycle.

    The sums are exact. A product w b is too wide for a multiplier, so its two halves are multiplied
    by a separately, which makes 24 multipliers. The next set waits until the sums are taken.

    Members
    -------
    i: stream of ``{a, b, weight}`` in Q(2, f). The last pair of a set has its weight complemented,
       and the weights of a set must sum to 1.
    o: stream of each set's sums; see `sums_layout`
    """

    #: Cycles from a set's last pair to its sums.
    latency = 3 + 2 * MULTIPLY_LATENCY

    def __init__(self, *, f: int) -> None:
        self._f, point = f, numbers(f, 3)
        pair = data.StructLayout({"a": point, "b": point, "weight": numbers(f)})
        super().__init__(
            {"i": In(stream.Signature(pair)), "o": Out(stream.Signature(sums_layout(f)))}
        )

    def elaborate(self, platform: Any) -> Module:
        m, f, vendor = Module(), self._f, vendor_of(platform)
        pair, closed = Signal.like(self.i.payload, reset_less=True), Signal()
        takes, weight = self.i.valid & self.i.ready, self.i.payload.weight
        m.d.comb += self.i.ready.eq(~closed)
        m.d.sync += [pair.eq(self.i.payload), pair.weight.eq(Mux(weight < 0, ~weight, weight))]
        # The cycles after a pair's arrival at which its weighted points and products are known.
        weighted, multiplied = 1 + MULTIPLY_LATENCY, self.latency - 1
        valid = delay_pulse(m, takes, multiplied)

        def accumulate(term: Any, width: int, cycle: int) -> Signal:
            total = Signal(signed(width), name="total")
            with m.If(valid[cycle]):
                m.d.sync += total.eq(total + term)
            with m.If(self.o.valid & self.o.ready):
                m.d.sync += total.eq(0)
            return total

        wa, wb = ([vendor.multiply(m, pair.weight, x) for x in point] for point in (pair.a, pair.b))
        sums = self.o.payload
        for centroid, term in zip([*sums.centroid_a, *sums.centroid_b], wa + wb, strict=True):
            mean = round_shift(accumulate(term, 2 * f + 2, weighted), f)
            m.d.comb += centroid.eq(vendor.delay_line(m, mean, 1))
        a = [vendor.delay_line(m, x, MULTIPLY_LATENCY) for x in pair.a]
        for entry, (row, column) in zip(sums.joint, itertools.product(wb, a), strict=True):
            low = vendor.multiply(m, row[: f + 1], column)
            high = vendor.multiply(m, row[f + 1 : 2 * f + 2].as_signed(), column)
            term = vendor.delay_line(m, high.shift_left(f + 1) + low, 1)
            m.d.comb += entry.eq(accumulate(term, len(entry), multiplied))

        ends = delay_pulse(m, takes & (weight < 0), multiplied)
        with m.If(ends[0]):
            m.d.sync += closed.eq(1)
        with m.If(ends[-1]):
            m.d.sync += self.o.valid.eq(1)
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), closed.eq(0)]
        return m
