"""The update of a body after a sweep."""

import operator
from typing import Any

from amaranth import Cat, Module, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.golden.relax import MOMENTUM_BITS, TURN_BITS
from tmesh.core.isa.relax import BIAS, HEADING, HEADING_BITS, PLACE_BITS, Z
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.relax.arithmetic import limit, scale, split_factor
from tmesh_hw.relax.formats import BODY, MOMENTA, POSE, SWEEP, struct

#: The bits that the greatest factor adds to a number.
_GROWTH = 5


class Mover(wiring.Component):
    """Computes `tmesh.core.golden.relax.move_bodies` for one body and lane in each cycle.

    All products have a mantissa of six bits, and lie in LUTs.

    Members
    -------
    i: the body's `pose` and `momenta`, its record `body`, and the `sweep`
    o: the new `pose` and `momenta`, and whether one `saturated`, `latency` cycles later
    """

    latency = 25

    def __init__(self) -> None:
        super().__init__(
            {
                "i": In(struct(pose=POSE, momenta=MOMENTA, body=BODY, sweep=SWEEP)),
                "o": Out(struct(pose=POSE, momenta=MOMENTA, saturated=1)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i, self.o
        flow, overflows = Dataflow(m, platform), []

        def saturate(x: Tap, width: int) -> Tap:
            overflows.append(flow.stage(lambda x: exceeds(x, width), x))
            return flow.register(limit(flow, x, width))

        def multiply(x: Tap, logarithm: Tap) -> Tap:
            return scale(flow, x, split_factor(flow, logarithm), len(x.value) + _GROWTH)

        def shrink(x: Tap, factor: tuple[Tap, Tap]) -> Tap:
            width = len(x.value)
            return flow.stage(operator.sub, x, scale(flow, x, factor, width), shape=signed(width))

        coordinates = flow.enter(*i.pose.place, i.pose.heading, i.pose.bias)
        momenta, mobility = flow.enter(*i.momenta), flow.enter(*i.body.mobility)
        spring, width, step = flow.enter(i.body.spring, i.sweep.row_width, i.sweep.step)
        damping, flattening = (
            split_factor(flow, flow.stage(operator.neg, each))
            for each in flow.enter(i.sweep.minus_damping, i.sweep.minus_flattening)
        )

        held = multiply(coordinates[BIAS], flow.stage(operator.sub, spring, width))
        momenta[BIAS] = saturate(flow.stage(operator.sub, momenta[BIAS], held), MOMENTUM_BITS)
        for n, momentum in enumerate(momenta):
            way = multiply(momentum, flow.stage(operator.add, mobility[n], step))
            if n == HEADING:
                turn = flow.register(limit(flow, way, TURN_BITS))
                coordinates[n] = flow.stage(operator.add, coordinates[n], turn, shape=HEADING_BITS)
            else:
                coordinates[n] = saturate(flow.stage(operator.add, coordinates[n], way), PLACE_BITS)
        coordinates[Z] = shrink(coordinates[Z], flattening)
        momenta = [shrink(momentum, damping) for momentum in momenta]

        saturated = flow.stage(lambda *flags: Cat(flags).any(), *overflows)
        outputs = [*o.pose.place, o.pose.heading, o.pose.bias, *o.momenta, o.saturated]
        flow.leave(self.latency, zip(outputs, [*coordinates, *momenta, saturated], strict=True))
        return m
