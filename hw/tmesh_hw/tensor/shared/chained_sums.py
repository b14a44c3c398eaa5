"""The MAC's sums of products on an FPGA's multipliers and carry chains."""

import operator
from collections.abc import Iterator, Sequence
from typing import Any

from amaranth import Module

from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.tensor.arithmetic import Addend, add_up, multiply_wide, round_even
from tmesh_hw.tensor.formats import Format


class ChainedSums:
    """Builds the two sums of products of a `TensorMac`, with a stage for each level of adders."""

    #: The cycles from an entry's operands to that entry of T, and from there to its terms of Y.
    first_stage = 11
    second_stage = 5

    def __init__(self, fmt: Format) -> None:
        self._format = fmt

    def round_dot(
        self, m: Module, flow: Dataflow, u: Sequence[Any], x: Sequence[Any]
    ) -> Iterator[Tap]:
        """Yield both parts of Σ uₖ xₖ / 2^f, with halves rounded to even. x₀ must be real."""
        a, b, diagonal = map(flow.register, flow.enter(u[0].re, u[0].im, x[0].re))
        re = [Addend(flow.multiply_exactly(a, diagonal))]
        im = [Addend(flow.multiply_exactly(b, diagonal))]
        shared = []
        for left, right in zip(u[1:], x[1:], strict=True):
            a, b, xr, xi = flow.enter(left.re, left.im, right.re, right.im)
            shared += multiply_wide(flow, flow.stage(operator.add, xr, xi), flow.register(a))
            re += multiply_wide(flow, flow.stage(operator.add, a, b), flow.register(xi), -1)
            im += multiply_wide(flow, flow.stage(operator.sub, b, a), flow.register(xr))
        k = Addend(add_up(flow, shared, self._format.dot_width))
        totals = [add_up(flow, [k, *addends], self._format.dot_width) for addends in (re, im)]
        for total in totals:
            yield round_even(flow, total, self._format.f)

    def multiply_conjugate(
        self, m: Module, flow: Dataflow, t: Any, u: Any, *, imaginary: bool = False
    ) -> list[Tap]:
        """Return the real part of t u*, and perhaps its `imaginary` part."""
        tr, ti, ur, ui = map(flow.register, flow.enter(t.re, t.im, u.re, u.im))
        multiply = flow.multiply_exactly
        parts = [flow.stage(operator.add, multiply(tr, ur), multiply(ti, ui))]
        if imaginary:
            parts.append(flow.stage(operator.sub, multiply(ti, ur), multiply(tr, ui)))
        return parts
