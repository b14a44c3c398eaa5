"""The roundings and logarithms of RELAX as stages of a `Dataflow`.

Each function has the bits of its namesake in `tmesh_robots.relax.golden.logarithms` or
`golden.relax`.
"""

import operator
from collections.abc import Callable

from amaranth import C, Cat, Mux, Value, signed

from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_robots.relax.commands import OCTAVE
from tmesh_robots.relax.golden.logarithms import MAX_SCALE, MIN_SCALE


def limit(flow: Dataflow, x: Tap, width: int) -> Tap:
    """Clip `x` to `width` signed bits, without a register."""
    return flow.wire(lambda x: saturate(x, width)[0], x)


def round_shift(flow: Dataflow, x: Tap, shift: int, width: int) -> Tap:
    """Return x / 2^`shift` with halves rounded up, which must fit `width` signed bits."""
    return flow.stage(lambda x: x.shift_right(shift) + x[shift - 1], x, shape=signed(width))


def halve(x: Value) -> Value:
    """Return x / 2 with halves rounded up, limited to one bit less than `x` has."""
    half = x.shift_right(1)
    return (half + (x[0] & (half != (1 << len(half) - 1) - 1)))[: len(half)].as_signed()


def shift_by(flow: Dataflow, direction: Callable[..., Value], x: Tap, bits: Tap) -> Tap:
    """Shift `x` by a number of `bits` in two stages. `direction` is a shift operator."""
    coarse = flow.stage(lambda x, bits: direction(x, Cat(C(0, 2), bits[2:])), x, bits)
    return flow.stage(lambda x, bits: direction(x, bits[:2]), coarse, bits)


def shorten(flow: Dataflow, x: Tap, shift: Tap, width: int) -> Tap:
    """Return x / 2^`shift`, rounded and limited to `width` signed bits."""
    doubled = shift_by(flow, operator.rshift, flow.wire(lambda x: x.shift_left(1), x), shift)
    return flow.stage(halve, flow.register(limit(flow, doubled, width + 1)))


def rotate(flow: Dataflow, cos: Tap, sin: Tap, x: Tap, y: Tap, bits: int) -> list[Tap]:
    """Turn (x, y) by an angle whose sines have `bits` fraction bits, on four multipliers."""
    turned = (
        flow.stage(operator.sub, flow.multiply(cos, x), flow.multiply(sin, y)),
        flow.stage(operator.add, flow.multiply(sin, x), flow.multiply(cos, y)),
    )
    return [round_shift(flow, each, bits, len(x.value) + 1) for each in turned]


def log(flow: Dataflow, x: Tap) -> Tap:
    """Return 32 log₂ of an unsigned `x` of 17 to 32 bits, after four cycles."""
    # Each step halves the bits that may hold the leading one, and keeps five bits below them.
    window = flow.wire(lambda x: Cat(C(0, 5), x), x, shape=32 + 5)
    for half in (16, 8, 4, 2, 1):

        def narrow(window: Value, half: int = half) -> Value:
            bits, exponent = window[: 2 * half + 5], window[2 * half + 5 :]
            is_high = bits[half + 5 :].any()
            return Cat(Mux(is_high, bits[half:], bits[: half + 5]), is_high, exponent)

        window = (flow.wire if half == 2 else flow.stage)(narrow, window)
    return flow.wire(lambda window: Cat(window[:5], window[6:]), window)


def exp(flow: Dataflow, logarithm: Tap, width: int) -> Tap:
    """Return 2^(logarithm/32), which must fit `width` unsigned bits."""

    def shift(logarithm: Value) -> Value:
        exponent = logarithm[5 : 5 + (width - 1).bit_length()]
        power = (Cat(logarithm[:5], 1) << exponent)[5 : 5 + width]
        return Mux(logarithm < 0, 0, power) if logarithm.shape().signed else power

    return flow.stage(shift, logarithm, shape=width)


def log_one_plus(flow: Dataflow, logarithm: Tap) -> Tap:
    """Return the logarithm of 1 + x, given the signed logarithm of x."""
    width = len(logarithm.value)
    is_positive = flow.wire(lambda x: ~x[-1], logarithm)
    bump = exp(flow, flow.add_subtract(5 * OCTAVE, logarithm, is_positive, width), 6)
    return flow.stage(lambda x, bump: Mux(x[-1], 0, x[:-1]) + bump, logarithm, bump, shape=width)


def split_factor(flow: Dataflow, logarithm: Tap) -> tuple[Tap, Tap]:
    """Return the mantissa and the right shift with which `scale` applies a signed `logarithm`."""
    beyond = flow.stage(lambda x: Cat(x < MIN_SCALE, x > MAX_SCALE), logarithm)

    def clip(x: Value, beyond: Value) -> Value:
        return Mux(beyond[0], MIN_SCALE, Mux(beyond[1], MAX_SCALE, x))

    clipped = flow.stage(clip, logarithm, beyond, shape=10)
    mantissa = flow.wire(lambda x: Cat(x[:5], 1), clipped)
    return mantissa, flow.stage(lambda x: 4 - x[5:], clipped, shape=5)


def scale(flow: Dataflow, x: Tap, factor: tuple[Tap, Tap], width: int) -> Tap:
    """Return `x` times a factor from `split_factor`, which must fit `width` signed bits."""
    mantissa, shift = factor
    doubled = shift_by(flow, operator.rshift, flow.multiply(x, mantissa), shift)
    return round_shift(flow, doubled, 1, width)
