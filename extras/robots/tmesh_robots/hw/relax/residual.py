"""The first stage of RELAX: a link's motion times a row's point, and the force that follows."""

import operator
from typing import Any

from amaranth import Cat, Module, Mux, Value, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import MULTIPLIER_WIDTH
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_robots.hw.relax.arithmetic import (
    exp,
    halve,
    limit,
    log,
    log_one_plus,
    round_shift,
    shift_by,
)
from tmesh_robots.hw.relax.formats import (
    FORCE_WIDTH,
    LOGARITHM_WIDTH,
    MOTION,
    NOISE,
    PULLS,
    RANGE_WIDTH,
    ROW,
    ROW_LOSS_WIDTH,
    TURNED_WIDTH,
)
from tmesh_robots.relax.commands import OCTAVE
from tmesh_robots.relax.golden.logarithms import SINE_BITS
from tmesh_robots.relax.golden.relax import LOSS_SCALE, OFFSET_BITS, PULL_SCALE

#: The signed bits of an offset or a range before it is clipped, and of a quartered square.
_UNCLIPPED_WIDTH, _SQUARE_WIDTH = 19, 2 * OFFSET_BITS - 1

#: The bits of the distance's logarithm, and the fraction bits of any logarithm.
_DISTANCE_WIDTH, _LOG_FRACTION = 9, 5

#: The signed bits of a component of the force's direction, and its fraction bits.
_DIRECTION_WIDTH, _DIRECTION_FRACTION = 9, 7

#: The fraction bits of a plane row's normal. Two more than it states make up for the quartering.
_NORMAL_FRACTION = _DIRECTION_FRACTION + 2


class RowResidual(wiring.Component):
    """Computes one row's force and loss in each cycle, like `tmesh_robots.relax.golden.relax.mac`.

    The residual z counts the sweep's row width. The force is z times the Cauchy weight
    1 / (1 + z²), and so descends ln(1 + z²). The output `loss` is z² times the same weight.

    Each line shows the numbers that are ready in that cycle, with their bits in brackets::

         0   point b [16], cos and sin [16]              range [15], random error, bias
                │ rotate                                    │ add and clip
         5   turned b [17] ──► RowSums                      │
                │ + shift − a, and clip                     │
         7   offset d [16] ─────────────────────┐        stated range r [18]
                │ square and sum                │           │ square
        11   d²/4 [30] ─────────────────────────│────────┐  │
        12      │ take half the logarithm       │        excess (d² − r²)/4 [31]
        16   log |d| [9] ───────────────────────┤           │ take the logarithm, − tolerance
        18   span |d| + r [17]                  │        ratio
                │ subtract its logarithm from ◄─│───────────┘
        23   log |z| [12]                       │ shift d by the exponent of |d|
        26   damping log(1 + z²) [13]           │
                │ subtract, and exponentiate    │
        29   size [12], loss [11]            direction [9]
                │ multiply ◄────────────────────┘
        33   force [13], pull [13], loss [11] ──► RowSums

    Parameters
    ----------
    compact: whether all products of the force lie in LUTs, and no other lane shares the rows.

    Members
    -------
    i: ``{motion: MOTION, row: ROW, noise: NOISE}``. The motion's `shift` and `bias` follow at
       `shift_time`. A plane row has no bias.
    o: `PULLS`, with `turned` at `turned_time`, and the rest at `latency`

    These are times in a lane's `Dataflow`. Each number passes when it is needed, and saves a delay.

    Numerics
    --------
    Lengths are whole units. A force of 4096 and a loss of 1024 stand for 1, and the row's
    `vagueness` weakens the force. The turned point and the force round half up; squares, logarithms
    and powers round down. The offset and the stated range saturate without a flag.

    Measured for a given offset: the force is within 25 %, and the loss within 30 %. That holds for
    ⅛ ≤ |z| ≤ 8, if the row width and the distance are at least 16 units.

    Resources
    ---------
    9 multipliers, or 7 if compact. Three turn the point b, and four square the offset and the
    range. A plane row uses those four for its normal and its error. The last two give x and y of
    the force.
    """

    shift_time, turned_time, latency = 4, 5, 33
    late_members = ("shift", "bias")

    def __init__(self, *, compact: bool = False) -> None:
        self._compact = compact
        super().__init__({"i": In(struct(motion=MOTION, row=ROW, noise=NOISE)), "o": Out(PULLS)})

    def elaborate(self, platform: Any) -> Module:
        m, row = Module(), self.i.row
        flow = Dataflow(m, platform)
        planar, tolerance, vagueness, *normal = flow.enter(
            row.planar, row.tolerance, row.vagueness, *row.normal, shared=not self._compact
        )
        turned, offset = self._move_point(flow)
        stated = self._state_range(flow, planar)
        # The direction of the force, which for a plane row is its normal.
        along = [
            flow.wire(lambda d, n, planar: Mux(planar, n.shift_left(2), d), d, n, planar)
            for d, n in zip(offset, normal, strict=True)
        ]
        square, excess = _compare(flow, offset, along, stated, planar)

        # |d| − r = (d² − r²) / (|d| + r), and the divisor need not be precise.
        distance = flow.stage(
            lambda x: x.shift_right(1) + OCTAVE, log(flow, square), shape=_DISTANCE_WIDTH
        )
        span = flow.stage(
            lambda d, r: d + r[:RANGE_WIDTH], exp(flow, distance, OFFSET_BITS), stated
        )
        negative = flow.wire(lambda x: x[-1], excess)
        magnitude = flow.wire(
            lambda x: x[:-1], flow.add_subtract(0, excess, negative, _SQUARE_WIDTH)
        )
        ratio = flow.stage(lambda x, y: x - y + 2 * OCTAVE, log(flow, magnitude), tolerance)
        residual = flow.stage(
            lambda ratio, span, planar: ratio - Mux(planar, _NORMAL_FRACTION * OCTAVE, span),
            *(ratio, log(flow, span), planar),
            shape=signed(LOGARITHM_WIDTH),
        )

        fraction = flow.stage(lambda x, planar: Mux(planar, 0, x[:_LOG_FRACTION]), distance, planar)
        size, loss = _weigh(flow, residual, flow.stage(operator.add, vagueness, fraction))
        size = flow.add_subtract(0, size, negative, FORCE_WIDTH - 1)
        exponent = flow.stage(
            lambda x, planar: Mux(planar, _NORMAL_FRACTION, x[_LOG_FRACTION:]), distance, planar
        )
        exponent = flow.delay(exponent, size.time - 4)  # `_direct` takes three cycles
        x, y, z = (_direct(flow, flow.register(each), exponent) for each in along)
        multiply = flow.multiply_in_luts if self._compact else flow.multiply
        force = [multiply(each, size, _DIRECTION_FRACTION) for each in (x, y)]
        force.append(flow.multiply_in_luts(z, size, _DIRECTION_FRACTION))
        length = flow.wire(lambda x, planar: Cat(x, ~planar), fraction, planar)
        pull = flow.multiply_in_luts(size, length, _LOG_FRACTION)
        outputs = [*self.o.force, self.o.pull, self.o.loss]
        flow.drive(self.latency, zip(outputs, [*force, pull, loss], strict=True))
        flow.drive(self.turned_time, zip(self.o.turned, turned, strict=True))
        return m

    def _move_point(self, flow: Dataflow) -> tuple[list[Tap], list[Tap]]:
        """Return x and y of the turned b, and the offset from a to b in the first body's frame."""
        motion, row = self.i.motion, self.i.row
        cos, plus, minus = flow.enter(motion.cos, motion.sin_plus_cos, motion.sin_minus_cos)
        *shift, lift = flow.enter(*motion.shift, time=self.shift_time)
        x, y, both, rise, *a = flow.enter(
            *row.b, row.b_sum, row.rise, *row.a, shared=not self._compact
        )
        common = flow.multiply(cos, both)
        products = (
            flow.stage(operator.sub, common, flow.multiply(plus, y)),
            flow.stage(operator.add, common, flow.multiply(minus, x)),
        )
        turned = [round_shift(flow, each, SINE_BITS, TURNED_WIDTH) for each in products]
        gaps = [flow.stage(operator.sub, *pair) for pair in zip(shift, a, strict=True)]
        terms = zip([*turned, rise], [*gaps, lift], strict=True)
        sums = [flow.stage(operator.add, *pair, shape=signed(_UNCLIPPED_WIDTH)) for pair in terms]
        *level, height = (limit(flow, each, OFFSET_BITS) for each in sums)
        # The square of z is added last.
        return turned, [*level, flow.delay(height, level[0].time + 1)]

    def _state_range(self, flow: Dataflow, planar: Tap) -> Tap:
        """Return the range with its error and without the bias, or a plane row's error."""
        row, noise = self.i.row, self.i.noise
        measured, same, opposite = flow.enter(row.range, *row.errors, shared=not self._compact)
        [bias] = flow.enter(self.i.motion.bias, time=self.shift_time)
        taps = flow.enter(noise.white, noise.constant, noise.noisy)
        white, constant, noisy = (flow.delay(tap, bias.time) for tap in taps)
        error = flow.stage(
            lambda differ, noisy, same, opposite: Mux(noisy, Mux(differ, opposite, same), 0),
            *(flow.wire(operator.xor, white, constant), noisy, same, opposite),
        )
        unbiased = flow.stage(operator.sub, measured, bias)
        total = flow.add_subtract(unbiased, error, white, _UNCLIPPED_WIDTH)

        def clip(x: Value, planar: Value) -> Value:
            limited = Mux(x[RANGE_WIDTH:].any(), (1 << RANGE_WIDTH) - 1, x[:RANGE_WIDTH])
            return Mux(planar, x, Mux(x[-1], 0, limited))

        return flow.stage(clip, total, planar, shape=signed(MULTIPLIER_WIDTH))


def _compare(
    flow: Dataflow, offset: list[Tap], along: list[Tap], stated: Tap, planar: Tap
) -> tuple[Tap, Tap]:
    """Return a quarter of |d|², and of its excess over r². A plane row has n·d and its excess."""

    def multiply(x: Tap, other: Tap) -> Tap:
        return flow.wire(lambda product: product.shift_right(2), flow.multiply(x, other))

    x, y, z = map(multiply, offset, along)
    total = flow.stage(operator.add, flow.stage(operator.add, x, y), z, shape=signed(_SQUARE_WIDTH))
    stated = flow.delay(stated, stated.time + 1)
    unit = 1 << _NORMAL_FRACTION
    factor = flow.wire(lambda r, planar: Mux(planar, unit, r[:RANGE_WIDTH]), stated, planar)
    wanted = multiply(stated, factor)
    excess = flow.stage(operator.sub, total, wanted, shape=signed(_SQUARE_WIDTH))
    return flow.wire(lambda x: x[:-1], total), excess


def _weigh(flow: Dataflow, residual: Tap, weakness: Tap) -> tuple[Tap, Tap]:
    """Return the size of the force, and the loss. The operands are logarithms."""
    damping = log_one_plus(flow, flow.wire(lambda x: x.shift_left(1), residual))
    late = flow.delay(residual, damping.time - 1)
    size = flow.stage(operator.add, late, flow.stage(lambda x: PULL_SCALE - x, weakness))
    loss = flow.stage(lambda x: x.shift_left(1) + LOSS_SCALE, late)
    logarithm = signed(LOGARITHM_WIDTH + 1)
    size, loss = (
        exp(flow, flow.stage(operator.sub, each, damping, shape=logarithm), ROW_LOSS_WIDTH)
        for each in (size, loss)
    )
    return size, loss


def _direct(flow: Dataflow, offset: Tap, exponent: Tap) -> Tap:
    """Return one component of the force's direction."""
    # The shift follows the delay, which thus holds no constant bits.
    late = flow.delay(offset, exponent.time)
    scaled = flow.wire(lambda x: x.shift_left(_DIRECTION_FRACTION + 1), late)
    doubled = shift_by(flow, operator.rshift, scaled, exponent)
    return flow.stage(lambda x: halve(x[: _DIRECTION_WIDTH + 1].as_signed()), doubled)
