"""Rounding and saturation as gates, equal to `tmesh.core.numeric.formats` bit for bit.

Slices and ``Cat`` of signed values are unsigned in Amaranth, so everything here shifts and casts
explicitly; use these functions instead of slicing.
"""

from amaranth import Cat, Const, Mux, Value

from tmesh.support.errors import InvalidInput


def round_shift(value: Value, shift: int) -> Value:
    """Return ``value / 2**shift``, rounded half to even.

    The result is wider than a plain right shift, so rounding up cannot overflow.
    """
    value = Value.cast(value)
    if shift < 0:
        raise InvalidInput(f"shift must not be negative, not {shift!r}")
    if shift == 0:
        return value
    # Add just short of a half, plus the lowest kept bit, so that a tie rounds up only if it is odd.
    odd = value.shift_right(shift)[:1]
    return (value + Const((1 << (shift - 1)) - 1, shift) + odd).shift_right(shift)


def round_at_once(number: Value, shift: int) -> Value:
    """Return what `round_shift` does, with an incrementer on the kept bits for its wide adder."""
    rounds_up = number[shift - 1] & (number[: shift - 1].any() | number[shift])
    return number.shift_right(shift) + rounds_up


def saturate(value: Value, width: int, slack: int = 0) -> tuple[Value, Value]:
    """Clip a signed `value` to ``signed(width)``; returns it with the overflow flag.

    The flag stays low for values at most `slack` beyond the range: see
    `tmesh.core.numeric.saturate`.
    """
    value, terms = _clip(value, width, slack)
    return value, terms.any()


def _clip(value: Value, width: int, slack: int = 0) -> tuple[Value, Value]:
    """Clip a signed `value` to ``signed(width)``; return it with a two-bit overflow signal.

    The value overflowed if either bit is set.

    slack: values at most this far beyond the range are clipped without reporting an overflow. It
       must be 0 or a power of two.
    """
    # A power of two saves an adder.
    if slack & (slack - 1):
        raise InvalidInput(f"slack must be 0 or a power of two, not {slack!r}")
    value = Value.cast(value)
    if not value.shape().signed:
        value = Cat(value, Const(0, 1)).as_signed()
    if len(value) <= width:
        return value, Const(0, 2)
    # Compare the high bits with the sign. Test the low bits for both signs, because selecting by
    # the sign first would fan it out to all of them.
    sign = value[-1]
    away = value[width - 1 : -1] ^ sign.replicate(len(value) - width)
    below = value[max(0, slack.bit_length() - 1) : width - 1]
    far, by_one = away[1:].any(), away[0]
    near = Cat(below.any(), ~below.all()) if slack else Const(0b11, 2)
    fits, value = ~away.any(), Cat(value[: width - 1], sign)
    limit = ~value[-1].replicate(width - 1)
    flags = Cat(far, by_one & Mux(value[-1], near[1], near[0]))
    return Cat(Mux(fits, value[:-1], limit), value[-1]).as_signed(), flags


def exceeds(value: Value, width: int) -> Value:
    """Return a bit that is high if the signed `value` does not fit into `width` bits."""
    high_bits = value[width - 1 :]
    return high_bits.any() & ~high_bits.all()
