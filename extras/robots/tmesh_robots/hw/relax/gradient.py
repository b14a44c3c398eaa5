"""The third stage of RELAX: a link's sums reduce to a force and two torques."""

import operator
from typing import Any

from amaranth import Module, Mux
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_robots.hw.relax.arithmetic import limit, rotate, round_shift, shift_by, shorten
from tmesh_robots.hw.relax.formats import FRAME, LEVER_SHIFTS, SINE_WIDTH, SUMS, vector
from tmesh_robots.relax.golden.logarithms import SINE_BITS
from tmesh_robots.relax.golden.relax import ARM_BITS, SUM_BITS


class LinkGradient(wiring.Component):
    """Computes `tmesh_robots.relax.golden.relax.partial_trace` of one link and lane in each cycle.

    A planar link's first torque is that of `golden.relax.carry_torque`.

    Members
    -------
    i: `force` and `moments` of `SUMS`, the link's `frame` and `lever_shifts`, and whether it is
       `planar`
    o: the force in the map's frame, and its torques about both bodies, `latency` cycles later

    Numerics
    --------
    Forces and torques round half up, and saturate at 18 bits without a flag. A torque is a
    difference of two moments, divided by 128. The sines are rounded to 12 fraction bits.

    Derived: x and y of the force are within ½ plus 0.07 % of its length, and z is exact. A torque
    is within ½, except a planar link's first, which inherits the rounding of its arm.

    Resources
    ---------
    6 multipliers: four turn the force, and two carry the torque.
    """

    latency = 11

    def __init__(self) -> None:
        operands = struct(
            force=SUMS["force"].shape,
            moments=SUMS["moments"].shape,
            frame=FRAME,
            lever_shifts=LEVER_SHIFTS,
            planar=1,
        )
        super().__init__({"i": In(operands), "o": Out(vector(SUM_BITS, 5))})

    def elaborate(self, platform: Any) -> Module:
        m, i, own = Module(), self.i, self.i.frame.own
        flow = Dataflow(m, platform)
        x, y, z = (flow.register(limit(flow, each, SUM_BITS)) for each in flow.enter(*i.force))
        cos, sin = (
            round_shift(flow, each, 2, SINE_WIDTH - 2) for each in flow.enter(own.cos, own.sin)
        )
        moments = flow.enter(*i.moments)
        torques = [
            round_shift(flow, flow.stage(operator.sub, moments[n + 1], moments[n]), 7, 22)
            for n in (0, 2)
        ]
        *level, first, second = (
            flow.register(limit(flow, each, SUM_BITS))
            for each in (*rotate(flow, cos, sin, x, y, SINE_BITS - 2), *torques)
        )
        first = flow.stage(Mux, *flow.enter(i.planar), self._carry(flow, x, y, second), first)
        flow.leave(self.latency, zip(self.o, [*level, z, first, second], strict=True))
        return m

    def _carry(self, flow: Dataflow, x: Tap, y: Tap, torque: Tap) -> Tap:
        """Return the first body's torque, from the force and the second body's `torque`."""
        own, other = flow.enter(*self.i.lever_shifts)
        arm = [shorten(flow, each, own, ARM_BITS) for each in flow.enter(*self.i.frame.translation)]
        moment = flow.stage(operator.sub, flow.multiply(arm[0], y), flow.multiply(arm[1], x))
        moved = shift_by(flow, operator.rshift, shift_by(flow, operator.lshift, torque, other), own)
        # Beyond this width, no moment brings the sum back within its limits.
        width = ARM_BITS + SUM_BITS - 6
        terms = flow.register(limit(flow, moved, width)), round_shift(flow, moment, 7, width)
        return limit(flow, flow.stage(operator.add, *terms), SUM_BITS)
