"""The terms of the von Neumann entropy."""

import functools
import operator

from amaranth import Array, C, Cat, Mux, Value

from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.golden import entropy
from tmesh.core.tensor.golden.entropy import (
    FACTOR,
    LOG_FRACTION,
    MANTISSA,
    PLACE_BITS,
    SEGMENT_BITS,
    SUM_FRACTION,
)
from tmesh_hw.numbers.dataflow import Dataflow, HeldDataflow, Tap
from tmesh_hw.numbers.leading_zeros import count_leading_zeros
from tmesh_hw.numbers.look_up import look_up
from tmesh_hw.tensor.arithmetic import shift_by
from tmesh_hw.tensor.jacobi_lane import FORMAT

#: The cycles from an eigenvalue to its term of the entropy, with a register before it.
TERM_LATENCY = 18


def compute_term(flow: Dataflow, value: Tap) -> Tap:
    """Return −λ ln λ for the eigenvalue λ = `value`, as `entropy.terms` does."""
    fraction = FORMAT.fraction

    def cut(tap: Tap, high: int, bits: int) -> Tap:
        return flow.wire(lambda x: x[high - bits : high], tap)

    # The term is 0 for λ ≤ 0 as for λ ≥ 1. Otherwise λ = (1 + mantissa) · 2^−shift.
    is_inside = flow.stage(lambda x: ~x[fraction:].any() & x[:fraction].any(), value)
    shift = flow.stage(lambda x: count_leading_zeros(Cat(x[:fraction], C(0, 1)))[1], value)
    mantissa = shift_by(flow, cut(value, fraction, fraction), shift, fraction, left=True)
    segment = cut(mantissa, fraction, SEGMENT_BITS)
    start, rise = (_look_up(flow, table, segment) for table in entropy.logarithms())
    place = cut(mantissa, fraction - SEGMENT_BITS, PLACE_BITS)
    above = flow.multiply(rise, place)
    base = flow.stage(operator.sub, _look_up(flow, entropy.doublings(FRACTION), shift), start)
    log = flow.stage(lambda base, above: base - above[PLACE_BITS:], base, above)
    factor = flow.wire(lambda x: Cat(x, C(1, 1)), cut(mantissa, fraction, MANTISSA))
    product = flow.multiply(factor, cut(log, LOG_FRACTION + 4, FACTOR + 4))

    def keep_inside(product: Value, is_inside: Value) -> Value:
        return Mux(is_inside, product[MANTISSA + FACTOR - SUM_FRACTION :], 0)

    scaled = flow.stage(keep_inside, product, is_inside)
    return shift_by(flow, scaled, shift, len(scaled.value), left=False)


def _look_up(flow: Dataflow, table: list[int], index: Tap) -> Tap:
    """Return ``table[index]`` after two stages: a LUT for each 16 entries, then their choice.

    The slower clock of a held dataflow leaves time for both in one stage.
    """
    if isinstance(flow, HeldDataflow):
        return flow.stage(functools.partial(look_up, table), index)

    def read_page(page: list[int], n: Value) -> Value:
        return look_up(page, n[:4])

    starts = range(0, len(table), 16)
    pages = [flow.stage(functools.partial(read_page, table[k : k + 16]), index) for k in starts]
    return flow.stage(lambda n, *pages: Array(pages)[n], flow.wire(lambda n: n[4:], index), *pages)
