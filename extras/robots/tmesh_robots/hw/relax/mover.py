"""The update of a body after a sweep."""

import operator
from typing import Any

from amaranth import Cat, Module, Mux, Signal, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import struct
from tmesh_hw.numbers import onehot_mux, saturate
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.numbers.rounding import exceeds
from tmesh_robots.hw.relax.arithmetic import limit, scale, split_factor
from tmesh_robots.hw.relax.formats import BODY, MOMENTA, POSE, SWEEP
from tmesh_robots.relax.commands import BIAS, COORDINATES, HEADING, OFF, PLACE_BITS, Z
from tmesh_robots.relax.golden.relax import MOMENTUM_BITS, TURN_BITS

#: The bits that the greatest factor adds to a number.
_GROWTH = 5

_OPERANDS = {"pose": POSE, "momenta": MOMENTA, "body": BODY, "sweep": SWEEP}
_RESULTS = struct(pose=POSE, momenta=MOMENTA, saturated=1)


class Mover(wiring.Component):
    """Computes `tmesh_robots.relax.golden.relax.move_bodies` for one body and lane in each cycle.

    Members
    -------
    i: the body's `pose` and `momenta`, its record `body`, and the `sweep`
    o: the new `pose` and `momenta`, and whether one `saturated`, `latency` cycles later

    Numerics
    --------
    Places and biases have 22 bits, of which 4 are a fraction, and momenta have 24. They saturate
    and set `saturated`. A heading has 20 bits and wraps; its step is limited to an eighth of a
    turn.

    Each factor is a logarithm with a mantissa of six bits, and stays below 32. Derived: it is up to
    6.2 % too large. Products round half up.

    Resources
    ---------
    Twelve products by a mantissa, all in LUTs.
    """

    latency, interval = 20, 1

    def __init__(self) -> None:
        super().__init__({"i": In(struct(**_OPERANDS)), "o": Out(_RESULTS)})

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i, self.o
        flow = Dataflow(m, platform)
        steps = _Steps(flow, i.sweep)
        coordinates, momenta = flow.enter(*_list_coordinates(i.pose)), flow.enter(*i.momenta)
        momenta[BIAS] = steps.pull_back(
            coordinates[BIAS], momenta[BIAS], *flow.enter(i.body.spring)
        )
        for n, mobility in enumerate(flow.enter(*i.body.mobility)):
            way = steps.find_way(momenta[n], mobility)
            if n == HEADING:
                way = flow.register(limit(flow, way, TURN_BITS))
            total = flow.stage(operator.add, coordinates[n], way)
            coordinates[n] = total if n == HEADING else steps.saturate(total, PLACE_BITS)
        coordinates[Z] = steps.shrink(coordinates[Z], steps.split(i.sweep.minus_flattening))
        damping = steps.split(i.sweep.minus_damping)
        momenta = [steps.shrink(momentum, damping) for momentum in momenta]
        outputs = [*_list_coordinates(o.pose), *o.momenta, o.saturated]
        taps = [*coordinates, *momenta, steps.join_overflows()]
        flow.leave(self.latency, zip(outputs, taps, strict=True))
        return m


class FoldedMover(wiring.Component):
    """A `Mover` that takes one coordinate in each cycle, on a third of the products.

    Members
    -------
    i: as for `Mover`, and the one-hot `turn` of each coordinate, in their order. The other operands
       must last for all five turns.
    o: as for `Mover`, `latency` cycles after the last turn

    Numerics
    --------
    The results equal those of `Mover` bit for bit.

    Resources
    ---------
    Four products by a mantissa, all in LUTs.
    """

    latency, interval = 27, COORDINATES

    def __init__(self) -> None:
        super().__init__({"i": In(struct(**_OPERANDS, turn=COORDINATES)), "o": Out(_RESULTS)})

    def elaborate(self, platform: Any) -> Module:
        m, i = Module(), self.i
        flow, turn = Dataflow(m, platform), i.turn
        steps = _Steps(flow, i.sweep)
        coordinate, momentum, mobility = (
            flow.stage(lambda x: x.as_signed(), *flow.enter(onehot_mux(turn, values)[:width]))
            for values, width in (
                (_list_coordinates(i.pose), PLACE_BITS),
                (i.momenta, MOMENTUM_BITS),
                (i.body.mobility, len(i.body.spring)),
            )
        )
        # A factor that is off gives zero, so the other coordinates pass these steps unchanged.
        spring, is_heading = flow.enter(Mux(turn[BIAS], i.body.spring, OFF), turn[HEADING])
        flattening = steps.split(Mux(turn[Z], i.sweep.minus_flattening, -OFF - 1))
        momentum = steps.pull_back(coordinate, momentum, spring)
        way = flow.stage(
            lambda way, is_heading: Mux(is_heading, saturate(way, TURN_BITS)[0], way),
            *(steps.find_way(momentum, mobility), is_heading),
        )
        moved = steps.saturate(flow.stage(operator.add, coordinate, way), PLACE_BITS)
        taps = [
            steps.shrink(moved, flattening),
            steps.shrink(momentum, steps.split(i.sweep.minus_damping)),
            steps.join_overflows(),
        ]
        results = [Signal(tap.value.shape(), name="result") for tap in taps]
        flow.leave(self.latency, zip(results, taps, strict=True))
        coordinates, momenta, overflows = (
            add_delays(m, result, COORDINATES - 1, reset_less=True)[::-1] for result in results
        )
        outputs = [*_list_coordinates(self.o.pose), *self.o.momenta, self.o.saturated]
        values = [*coordinates, *momenta, Cat(overflows).any()]
        m.d.comb += [output.eq(value) for output, value in zip(outputs, values, strict=True)]
        return m


class _Steps:
    """The steps of one coordinate's update as stages of a `flow`, which collect their overflows."""

    def __init__(self, flow: Dataflow, sweep: Any) -> None:
        self._flow, self._overflows = flow, list[Tap]()
        self._width, self._step = flow.enter(sweep.row_width, sweep.step)

    def pull_back(self, bias: Tap, momentum: Tap, spring: Tap) -> Tap:
        """Return the `momentum` of a `bias`, less the force of its `spring`."""
        force = self._multiply(bias, self._flow.stage(operator.sub, spring, self._width))
        return self.saturate(self._flow.stage(operator.sub, momentum, force), MOMENTUM_BITS)

    def find_way(self, momentum: Tap, mobility: Tap) -> Tap:
        """Return how far a coordinate moves."""
        return self._multiply(momentum, self._flow.stage(operator.add, mobility, self._step))

    def split(self, minus_logarithm: Any) -> tuple[Tap, Tap]:
        """Return the factor of `shrink`, from an input with its negated logarithm."""
        flow = self._flow
        return split_factor(flow, flow.stage(operator.neg, *flow.enter(minus_logarithm)))

    def shrink(self, x: Tap, factor: tuple[Tap, Tap]) -> Tap:
        """Return `x` less its share `factor`."""
        flow, width = self._flow, len(x.value)
        return flow.stage(operator.sub, x, scale(flow, x, factor, width), shape=signed(width))

    def saturate(self, x: Tap, width: int) -> Tap:
        """Clip `x` to `width` signed bits."""
        self._overflows.append(self._flow.stage(lambda x: exceeds(x, width), x))
        return self._flow.register(limit(self._flow, x, width))

    def join_overflows(self) -> Tap:
        """Return a bit that is high if `saturate` has clipped any number."""
        return self._flow.stage(lambda *flags: Cat(flags).any(), *self._overflows)

    def _multiply(self, x: Tap, logarithm: Tap) -> Tap:
        return scale(self._flow, x, split_factor(self._flow, logarithm), len(x.value) + _GROWTH)


def _list_coordinates(pose: Any) -> list[Any]:
    return [*pose.place, pose.heading, pose.bias]
