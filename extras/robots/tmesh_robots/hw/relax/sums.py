"""The second stage of RELAX: the sum of f ⊗ (1, a, b) over a link's rows."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.relax.arithmetic import shorten
from tmesh_robots.hw.relax.formats import LEVERS, PULLS, SUMS
from tmesh_robots.hw.relax.residual import RowResidual
from tmesh_robots.relax.golden.relax import LEVER_BITS


class RowSums(wiring.Component):
    """Adds one row's `relax.golden.relax.kronecker`, pull and loss to the sums in each cycle.

    Parameters
    ----------
    compact: whether the four products lie in LUTs, and no other lane shares the rows.

    Members
    -------
    i: ``{pulls: PULLS, levers: LEVERS}``; `levers` comes with the row, and `pulls` as `RowResidual`
       gives them
    o: `SUMS` up to and including that row, at the time `latency`, straight from the adders

    Numerics
    --------
    A lever is a point divided by a power of two. It rounds half up, and saturates at 8 bits without
    a flag. That is the only error: products and sums are exact, and 128 rows cannot overflow.

    Resources
    ---------
    4 multipliers, or 0 if compact.
    """

    latency = RowResidual.latency + MULTIPLY_LATENCY

    def __init__(self, *, compact: bool = False) -> None:
        self._compact = compact
        super().__init__({"i": In(struct(pulls=PULLS, levers=LEVERS)), "o": Out(SUMS)})

    def elaborate(self, platform: Any) -> Module:
        m, pulls, levers = Module(), self.i.pulls, self.i.levers
        flow = Dataflow(m, platform)
        shared = not self._compact
        multiply = flow.multiply_in_luts if self._compact else flow.multiply
        shift, clears, *a = flow.enter(levers.shift, levers.clears, *levers.a, shared=shared)
        turned = flow.enter(*pulls.turned, time=RowResidual.turned_time)
        x, y, z, pull, loss = flow.enter(
            *pulls.force, pulls.pull, pulls.loss, time=RowResidual.latency
        )
        b = [shorten(flow, each, shift, LEVER_BITS) for each in turned]
        factors = (x, a[1]), (y, a[0]), (x, b[1]), (y, b[0])
        taps = [x, y, z, *(multiply(*pair) for pair in factors), pull, loss, clears]
        *terms, clearing = late = [Signal(tap.value.shape(), name="term") for tap in taps]
        flow.drive(self.latency, zip(late, taps, strict=True))

        outputs = [*self.o.force, *self.o.moments, self.o.pull, self.o.loss]
        for output, term in zip(outputs, terms, strict=True):
            earlier = Signal(output.shape(), reset_less=True)
            total = Signal(output.shape())
            m.d.comb += [total.eq(earlier + term), output.eq(total)]
            m.d.sync += earlier.eq(total)
            with m.If(clearing):
                m.d.sync += earlier.eq(0)
        return m
