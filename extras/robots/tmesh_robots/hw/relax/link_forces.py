"""From a link's sums to the forces on its bodies."""

import operator
from typing import Any

from amaranth import Module, Mux, Signal, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.relax.arithmetic import limit, log, log_one_plus, scale, split_factor
from tmesh_robots.hw.relax.formats import (
    FORCES,
    FRAME,
    LEVER_SHIFTS,
    LOGARITHM_WIDTH,
    ROW_BITS,
    SUMS,
    WRENCH_WIDTH,
    assign,
)
from tmesh_robots.hw.relax.gradient import LinkGradient
from tmesh_robots.relax.commands import OCTAVE
from tmesh_robots.relax.golden.relax import LOSS_SCALE, SUM_BITS

#: The cycles until a link's factor is known, and those in which it scales the forces.
_WEIGHING, _SCALING = 13, 6


class LinkForces(wiring.Component):
    """Reduces one link's sums in each cycle, and scales them as `golden.relax.weigh_links` says.

    The factor is the link's gain times the Geman–McClure weight 1 / (1 + L/W²)². L is the mean of
    the rows' losses, and W the link width, both scaled to the row width. Obstacles only lengthen
    ranges, so a link with a negative pull has half of W.

    Members
    -------
    i: a lane's `sums`; the other operands of `LinkGradient`; the link's `last_row` and `gain`; and
       `narrowing`, the sweep's row width minus its link width
    o: `FORCES`, `latency` cycles later

    Numerics
    --------
    The factor is a logarithm in 32nds of an octave, and stays below 32. Its operands saturate at 18
    bits without a flag, so the results fit 24 bits. They round half up.

    Measured: the factor is 0.85 to 1.45 times the exact one. All results of a link share it, so its
    error changes no direction.

    Resources
    ---------
    12 multipliers: one for each of the six results, and those of `LinkGradient`.
    """

    latency, narrowing = _WEIGHING + _SCALING, signed(10)

    def __init__(self) -> None:
        operands = struct(
            sums=SUMS,
            frame=FRAME,
            lever_shifts=LEVER_SHIFTS,
            planar=1,
            last_row=ROW_BITS,
            gain=signed(LOGARITHM_WIDTH),
            narrowing=self.narrowing,
        )
        super().__init__({"i": In(operands), "o": Out(FORCES)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.trace = trace = LinkGradient()
        m.d.comb += [*assign(trace.i, self.i.sums), *assign(trace.i, self.i)]
        wrench = Signal.like(trace.o)
        waiting = _WEIGHING - trace.latency
        m.d.comb += wrench.eq(vendor_of(platform).long_delay(m, trace.o, waiting))

        flow = Dataflow(m, platform)
        [pull] = flow.enter(self.i.sums.pull)
        taps = [flow.register(limit(flow, pull, SUM_BITS)), *self._weigh(flow, pull)]
        weighed = [Signal(tap.value.shape(), name="weighed") for tap in taps]
        flow.leave(_WEIGHING, zip(weighed, taps, strict=True))

        flow = Dataflow(m, platform)
        *operands, mantissa, shift = flow.enter(*wrench, *weighed)
        *force, own, other, stretch = (
            scale(flow, each, (mantissa, shift), WRENCH_WIDTH) for each in operands
        )
        first, second = self.o.ends
        outputs = [*first, second[3], self.o.stretch]
        flow.leave(_SCALING, zip(outputs, [*force, own, other, stretch], strict=True))
        m.d.comb += second[:3].eq(first[:3])
        return m

    def _weigh(self, flow: Dataflow, pull: Tap) -> tuple[Tap, Tap]:
        """Return the factor of the link's forces."""
        i = self.i
        loss, last_row, gain, narrowing = flow.enter(i.sums.loss, i.last_row, i.gain, i.narrowing)
        rows = log(flow, flow.stage(lambda x: x + 1, last_row))
        widths = flow.stage(
            lambda x, pull: x.shift_left(1) + Mux(pull[-1], 2 * OCTAVE - LOSS_SCALE, -LOSS_SCALE),
            *(narrowing, pull),
        )
        total = flow.stage(operator.add, log(flow, loss), widths)
        damping = log_one_plus(flow, flow.stage(operator.sub, total, rows, shape=signed(12)))
        return split_factor(flow, flow.stage(lambda x, y: x - y.shift_left(1), gain, damping))
