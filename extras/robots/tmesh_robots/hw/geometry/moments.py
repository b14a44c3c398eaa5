"""The first stage of ALIGN: the weighted sum of Kronecker products, and its partial traces."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.geometry.folding import pick, split_turns
from tmesh_robots.hw.geometry.formats import numbers


def sums_layout(f: int) -> data.StructLayout:
    """Return the layout of a set's sums: Σ w b aᵀ by rows, unrounded, and the two centroids."""
    joint, point = NamedArray(signed(3 * f + 4), 9), numbers(f, 3)
    return data.StructLayout({"joint": joint, "centroid_a": point, "centroid_b": point})


class Moments(wiring.Component):
    """Sums w b aᵀ, w a and w b over each set of pairs of points, at a pair in `fold`² cycles.

    The sums are exact. A product w b is too wide for a multiplier, so its two halves are multiplied
    by a separately. The next set waits until the sums are taken.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    fold: 1 for all entries of b aᵀ at once, on 24 multipliers, or 3 for one in a cycle, on four.

    Members
    -------
    i: stream of ``{a, b, weight}`` in Q(2, f). The last pair of a set has its weight complemented,
       and the weights of a set must sum to 1.
    o: stream of each set's sums, `latency` cycles after its last pair; see `sums_layout`
    """

    def __init__(self, *, f: int, fold: int) -> None:
        self._f, self._fold, point = f, fold, numbers(f, 3)
        self.latency = 2 + 2 * MULTIPLY_LATENCY + fold**2
        pair = data.StructLayout({"a": point, "b": point, "weight": numbers(f)})
        super().__init__(
            {"i": In(stream.Signature(pair)), "o": Out(stream.Signature(sums_layout(f)))}
        )

    def elaborate(self, platform: Any) -> Module:
        m, f, vendor, sums = Module(), self._f, vendor_of(platform), self.o.payload
        pair = Signal.like(self.i.payload, reset_less=True)
        closed = Signal()
        takes, weight = self.i.valid & self.i.ready, self.i.payload.weight
        age, interval = delay_pulse(m, takes, self.latency - 1), self._fold**2
        m.d.comb += self.i.ready.eq(~closed & ~age[1:interval].any())
        with m.If(~age[1:interval].any()):
            m.d.sync += pair.eq(self.i.payload)
            m.d.sync += pair.weight.eq(Mux(weight < 0, ~weight, weight))
        clears = Signal(init=1)
        m.d.sync += clears.eq(self.o.valid & self.o.ready)

        def accumulate(terms: list[Value], shape: Any, enable: Value) -> Any:
            """Add `terms` to the first totals, which then move behind the others."""
            totals = Signal(shape, name="totals", reset_less=True)
            added = (total + term for total, term in zip(totals, terms, strict=False))
            with m.If(enable):
                kept = (value[: shape.elem_shape.width] for value in added)
                m.d.sync += totals.eq(Cat(*list(totals)[len(terms) :], *kept))
            with m.If(clears):
                m.d.sync += totals.eq(0)
            return totals

        def list_turns(cycle: int) -> tuple[Value, Value]:
            """Return the turns of b's and a's components, `cycle` cycles after a pair's arrival."""
            return split_turns(age[cycle : cycle + interval], self._fold)

        rows, columns = list_turns(1)
        a, b = pick(columns, pair.a), pick(rows, pair.b)
        wa, wb = ([vendor.multiply(m, pair.weight, x) for x in point] for point in (a, b))
        rows, columns = list_turns(1 + MULTIPLY_LATENCY)
        for centroid, terms, due in ((sums.centroid_a, wa, rows), (sums.centroid_b, wb, columns)):
            totals = accumulate(terms, NamedArray(signed(2 * f + 2), 3), due[0])
            for mean, total in zip(centroid, totals, strict=True):
                m.d.comb += mean.eq(vendor.delay_line(m, round_shift(total, f), 1))
        terms, a = [], [vendor.delay_line(m, x, MULTIPLY_LATENCY) for x in a]
        for row, column in itertools.product(wb, a):
            low = vendor.multiply(m, row[: f + 1], column)
            high = vendor.multiply(m, row[f + 1 : 2 * f + 2].as_signed(), column)
            terms.append(vendor.delay_line(m, high.shift_left(f + 1) + low, 1))
        m.d.comb += sums.joint.eq(accumulate(terms, sums.joint.shape(), age[-interval:].any()))

        ends = delay_pulse(m, takes & (weight < 0), self.latency - 1)
        with m.If(ends[0]):
            m.d.sync += closed.eq(1)
        with m.If(ends[-1]):
            m.d.sync += self.o.valid.eq(1)
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), closed.eq(0)]
        return m
