"""How a link's second body lies in the frame of its first."""

import operator
from typing import Any

from amaranth import Module, Mux, Signal, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_robots.hw.relax.arithmetic import limit, rotate, round_shift
from tmesh_robots.hw.relax.formats import END, MOTION, TURN, vector
from tmesh_robots.hw.relax.sine_table import SineTable
from tmesh_robots.relax.commands import FRACTION_BITS, PLACE_BITS
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS, SINE_BITS
from tmesh_robots.relax.golden.relax import SHIFT_BITS

#: The cycles of a rotation.
_TURNING = 5


class MotionPipeline(wiring.Component):
    """Computes `tmesh_robots.relax.golden.relax.relate_bodies` for one link and lane in each cycle.

    Members
    -------
    i: the link's two `ends`, the `biases` of its radios, and whether it is `planar`
    o: `latency` cycles later, its `motion`, and `own`, the `TURN` of its first body. The motion of
       a planar link has no bias.

    Numerics
    --------
    Headings are truncated to 14 bits. The difference of the places and the sum of the biases round
    half up to whole units. They saturate at 17 and 18 bits, without a flag.

    Derived: each coordinate of the shift is within 1.3 units plus 0.06 % of its length.

    Resources
    ---------
    4 multipliers turn the shift, and two `SineTable` take 4 block RAMs.
    """

    latency = SineTable.latency + _TURNING

    def __init__(self) -> None:
        link = struct(ends=NamedArray(END, 2), biases=vector(PLACE_BITS, 2), planar=1)
        super().__init__({"i": In(link), "o": Out(struct(motion=MOTION, own=TURN))})

    def elaborate(self, platform: Any) -> Module:
        m, motion = Module(), self.o.motion
        m.submodules.own = own = SineTable()
        m.submodules.between = between = SineTable()
        first, second = (end.heading[-ANGLE_BITS:] for end in self.i.ends)
        difference = Signal(ANGLE_BITS, reset_less=True)
        m.d.sync += difference.eq(second - first)
        m.d.comb += [own.i.eq(first), between.i.eq(difference)]

        flow = Dataflow(m, platform)
        taps = self._combine(flow)
        combined = [Signal(tap.value.shape(), name="combined") for tap in taps]
        flow.leave(own.latency, zip(combined, taps, strict=True))

        flow = Dataflow(m, platform)
        cos, sin, x, y, z, bias = flow.enter(own.o.cos, own.o.sin, *combined)
        y, x = rotate(flow, cos, sin, y, x, SINE_BITS)  # swapped, it turns back
        outputs = [*motion.shift, motion.bias, self.o.own.cos, self.o.own.sin]
        flow.leave(_TURNING, zip(outputs, [x, y, z, bias, cos, sin], strict=True))

        flow = Dataflow(m, platform)
        cos, sin = flow.enter(between.o.cos, between.o.sin)
        taps = [cos, flow.stage(operator.add, sin, cos), flow.stage(operator.sub, sin, cos)]
        outputs = [motion.cos, motion.sin_plus_cos, motion.sin_minus_cos]
        flow.leave(_TURNING - 1, zip(outputs, taps, strict=True))
        return m

    def _combine(self, flow: Dataflow) -> list[Tap]:
        """Return the difference of both places, and the sum of both biases, in whole units."""

        def to_units(x: Tap, width: int) -> Tap:
            rounded = round_shift(flow, x, FRACTION_BITS, PLACE_BITS - FRACTION_BITS + 2)
            return flow.register(limit(flow, rounded, width))

        first, second = (flow.enter(*end.place) for end in self.i.ends)
        apart = [flow.stage(operator.sub, b, a) for a, b in zip(first, second, strict=True)]
        width = len(self.o.motion.bias)
        bias = to_units(flow.stage(operator.add, *flow.enter(*self.i.biases)), width)
        [planar] = flow.enter(self.i.planar)
        bias = flow.stage(lambda x, off: Mux(off, 0, x), bias, planar, shape=signed(width))
        return [*(to_units(each, SHIFT_BITS) for each in apart), bias]
