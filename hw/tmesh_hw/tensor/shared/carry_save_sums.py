"""The MAC's sums of products in carry-save form, for standard cells.

An FPGA has a fast carry chain beside each LUT, so there each sum of two numbers takes a stage. In
an ASIC, a tree of full adders joins many products in one stage, and only the total needs carries.
"""

import operator
from collections.abc import Sequence
from typing import Any, NamedTuple

from amaranth import Cat, Module

from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.tensor.formats import Format
from tmesh_hw.vendor.cells.booth import negate_digits, recode_factor, select_rows
from tmesh_hw.vendor.cells.heaps import BitHeap, compress_heaps, resolve_heaps


class _StoredHeap(NamedTuple):
    """A `heap` whose bits lie in registers, `time` cycles after the pipeline's inputs."""

    heap: BitHeap
    time: int


class CarrySaveSums:
    """Builds the two sums of products of a `TensorMac`, with the bits of its `ChainedSums`.

    If the operands of T come through multiplexers, as with a single lane, they get a further stage.
    Unless it `is_deep`, the products of a sum share one tree and one register. That saves about a
    tenth of the area, at a slower clock.
    """

    #: The cycles from an entry of T to its terms of Y.
    second_stage = 3

    def __init__(self, fmt: Format, *, has_multiplexers: bool, is_deep: bool = True) -> None:
        self._is_deep = is_deep
        self._f = fmt.f
        self._dot_width = fmt.dot_width
        self._term_width = 2 * fmt.width + 1  # a term of Y is a sum of two products
        self._input_stages = int(has_multiplexers)
        #: The cycles from an entry's operands to that entry of T.
        self.first_stage = self._input_stages + 4 + is_deep

    def round_dot(self, m: Module, flow: Dataflow, u: Sequence[Any], x: Sequence[Any]) -> list[Tap]:
        """Return both parts of Σ uₖ xₖ / 2^f, with halves rounded to even. x₀ must be real."""

        def enter(*values: Any) -> list[Tap]:
            return [flow.delay(tap, self._input_stages) for tap in flow.enter(*values)]

        def multiply(factor: Tap, digits: Tap) -> _StoredHeap:
            rows = _select_rows(m, factor, digits)
            return _compress(m, flow, [rows], self._dot_width) if self._is_deep else rows

        a, b, diagonal = enter(u[0].re, u[0].im, x[0].re)
        digits = flow.stage(recode_factor, diagonal)
        re = [multiply(flow.register(a), digits)]
        im = [multiply(flow.register(b), digits)]
        shared = []
        for left, right in zip(u[1:], x[1:], strict=True):
            a, b, xr, xi = enter(left.re, left.im, right.re, right.im)
            minus_xi = flow.wire(negate_digits, flow.stage(recode_factor, xi))
            shared.append(multiply(flow.stage(operator.add, xr, xi), flow.stage(recode_factor, a)))
            re.append(multiply(flow.stage(operator.add, a, b), minus_xi))
            im.append(multiply(flow.stage(operator.sub, b, a), flow.stage(recode_factor, xr)))
        k = _compress(m, flow, shared, self._dot_width)
        parts = []
        for products in re, im:
            heaps = [k, _compress(m, flow, products, self._dot_width)]
            total = _resolve(m, flow, heaps, self._dot_width, addend=1 << self._f - 1)
            parts.append(flow.wire(lambda x: _drop_fraction(x, self._f), total))
        return parts

    def multiply_conjugate(
        self, m: Module, flow: Dataflow, t: Any, u: Any, *, imaginary: bool = False
    ) -> list[Tap]:
        """Return the real part of t u*, and perhaps its `imaginary` part."""
        tr, ti = map(flow.register, flow.enter(t.re, t.im))
        ur, ui = (flow.stage(recode_factor, part) for part in flow.enter(u.re, u.im))
        parts = [[(tr, ur), (ti, ui)]]
        if imaginary:
            parts.append([(ti, ur), (tr, flow.wire(negate_digits, ui))])
        sums = []
        for pairs in parts:
            rows = [_select_rows(m, *pair) for pair in pairs]
            groups = [[each] for each in rows] if self._is_deep else [rows]
            products = [_compress(m, flow, group, self._term_width) for group in groups]
            sums.append(_resolve(m, flow, products, self._term_width))
        return sums


def _select_rows(m: Module, factor: Tap, digits: Tap) -> _StoredHeap:
    """Return the partial products of `factor` and Booth `digits`, without a stage."""
    assert factor.time == digits.time
    return _StoredHeap(select_rows(m, factor.value, digits.value), factor.time)


def _compress(m: Module, flow: Dataflow, addends: list[_StoredHeap], width: int) -> _StoredHeap:
    """Return the sum of simultaneous `addends` after one stage, in carry-save form."""
    (time,) = {addend.time for addend in addends}
    heap = compress_heaps(m, [addend.heap for addend in addends], width)
    stored = flow.register(Tap(heap.bits, time))
    return _StoredHeap(heap._replace(bits=stored.value), stored.time)


def _resolve(
    m: Module, flow: Dataflow, addends: list[_StoredHeap], width: int, addend: int = 0
) -> Tap:
    """Return the sum of simultaneous `addends` and of `addend` after one stage, as a number."""
    (time,) = {each.time for each in addends}
    total = resolve_heaps(m, [each.heap for each in addends], width, addend)
    return flow.register(Tap(total, time))


def _drop_fraction(total: Any, f: int) -> Any:
    """Round a number to which a half was added. A fraction of zero marks a tie, so make it even."""
    lowest = total[f] & total[:f].any()
    return Cat(lowest, total[f + 1 :]).as_signed()
