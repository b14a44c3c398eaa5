"""A builder of long pipelines, which delays each operand until the others have arrived."""

import dataclasses
import functools
import operator
from collections.abc import Callable, Iterable
from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike, ValueLike

from tmesh.core.numeric import MULTIPLIER_WIDTH
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of


@dataclasses.dataclass(frozen=True, eq=False)
class Tap:
    """A number in a pipeline, `time` cycles after the inputs.

    A `shared` input is the same in many copies of the pipeline. Synthesis merges their delays, and
    only the last register stays with each copy, to limit fan-out.
    """

    value: Value
    time: int
    shared: bool = False


class Dataflow:
    """Builds a pipeline that takes operands in every cycle, and never stalls.

    Inputs `enter`, each `stage` adds a register, and results `leave`. As in `Pipeline`, a build for
    a simulator has no registers between the stages, and delays only the results.
    """

    def __init__(self, m: Module, platform: Any) -> None:
        self._m, self._vendor = m, vendor_of(platform)
        self._delays: dict[Tap, list[Tap]] = {}

    def enter(self, *values: ValueLike, shared: bool = False) -> list[Tap]:
        """Return a tap for each of the pipeline's inputs `values`."""
        return [Tap(Value.cast(value), 0, shared) for value in values]

    def wire(
        self, function: Callable[..., ValueLike], *taps: Tap, shape: ShapeLike | None = None
    ) -> Tap:
        """Apply `function` to the values of `taps`, without a register.

        `shape` truncates a result that is known to fit.
        """
        time = max(tap.time for tap in taps)
        value = Value.cast(function(*(self.delay(tap, time).value for tap in taps)))
        wire = Signal(shape or value.shape(), name="wire")
        self._m.d.comb += wire.eq(value)
        return Tap(wire, time)

    def stage(
        self, function: Callable[..., ValueLike], *taps: Tap, shape: ShapeLike | None = None
    ) -> Tap:
        """Like `wire`, but with a register behind `function`."""
        return self.register(self.wire(function, *taps, shape=shape))

    def register(self, tap: Tap) -> Tap:
        """Return `tap` one cycle later."""
        return self.delay(tap, tap.time + 1)

    def delay(self, tap: Tap, time: int) -> Tap:
        """Return the number of `tap` at the given `time`, which must not be earlier."""
        assert time >= tap.time, f"a number of cycle {tap.time} is needed in cycle {time}"
        if self._vendor.retimes:
            return Tap(tap.value, time)
        copies = self._delays.setdefault(tap, [tap])
        last = max((copy for copy in copies if copy.time <= time), key=operator.attrgetter("time"))
        if last.time == time:
            return last
        if tap.shared:
            value = Signal(tap.value.shape(), name="local", reset_less=True, attrs={"keep": 1})
            self._m.d.sync += value.eq(self._vendor.delay_line(self._m, tap.value, time - 1))
        else:
            value = self._vendor.long_delay(self._m, last.value, time - last.time)
        copies.append(Tap(value, time))
        return copies[-1]

    def leave(self, latency: int, results: Iterable[tuple[Any, Tap]]) -> None:
        """Drive each output signal with its tap, `latency` cycles after the inputs."""
        for output, tap in results:
            value = Signal(Value.cast(output).shape(), name="result")
            self._m.d.comb += value.eq(self.delay(tap, latency).value)
            cycles = latency if self._vendor.retimes else 0
            self._m.d.comb += output.eq(self._vendor.delay_line(self._m, value, cycles))

    def add_subtract(self, a: Tap | int, b: Tap, subtract: Tap, width: int) -> Tap:
        """Return a − b if the bit `subtract` is high, else a + b, as `width` signed bits."""

        def add(b: Value, subtract: Value, a: ValueLike = a) -> Value:
            left, right = Signal(signed(width)), Signal(signed(width))
            self._m.d.comb += [left.eq(a), right.eq(b)]
            return self._vendor.add_subtract(self._m, left, right, subtract)

        return self.stage(add, b, subtract, *([a] if isinstance(a, Tap) else []))

    def multiply(self, a: Tap, b: Tap) -> Tap:
        """Return a · b from a hardware multiplier, or from LUTs if `a` is too wide for one."""
        if len(a.value) > MULTIPLIER_WIDTH:
            return self.multiply_in_luts(a, b)
        multiply = functools.partial(self._vendor.multiply, self._m)
        product = self.wire(operator.mul if self._vendor.retimes else multiply, a, b)
        return Tap(product.value, product.time + MULTIPLY_LATENCY)

    def multiply_in_luts(self, a: Tap, b: Tap) -> Tap:
        """Return the product of a signed `a` and a narrow `b`, without a hardware multiplier.

        A constant recodes `b` into digits of base 4 from −2 to 1 (after Booth 1951). Each bit of a
        partial product then depends on four bits, which fit one LUT.
        """
        count = (len(b.value) + (not b.value.shape().signed) + 1) // 2
        start, width = max(a.time, b.time + 1), len(a.value) + len(b.value)
        if self._vendor.retimes:
            return Tap(self.wire(operator.mul, a, b).value, start + count.bit_length())
        offset = sum(2 << 2 * n for n in range(count - 1))
        digits = self.stage(lambda b: b + offset, b, shape=signed(2 * count + 1))
        terms = [(self.wire(_list_negations, self.delay(digits, start)), 0)]
        terms += [
            (self.wire(functools.partial(_select_multiple, n), a, digits), 2 * n)
            for n in range(count)
        ]
        while len(terms) > 1:
            pairs = zip(terms[::2], terms[1::2], strict=False)
            sums = [self._add_terms(*low, *high, width) for low, high in pairs]
            terms = sums + terms[2 * len(sums) :]
        return terms[0][0]

    def _add_terms(
        self, low: Tap, place: int, high: Tap, high_place: int, width: int
    ) -> tuple[Tap, int]:
        """Add two terms whose lowest bits have the given places, modulo 2^`width`."""
        gap = high_place - place

        def add(low: Value, high: Value) -> Value:
            return Cat(low[:gap], low.shift_right(gap) + high)[: width - place].as_signed()

        return self.stage(add, low, high), place


def _select_multiple(n: int, a: Value, digits: Value) -> Value:
    """Return `a` times digit `n`, less one if that is negative. The highest digit has three bits."""
    digit, twice = digits[2 * n :], a.shift_left(1)
    if len(digit) > 3:
        return Mux(digit[1], Mux(digit[0], a, 0), ~Mux(digit[0], a, twice))
    return Mux(digit[0], a, Mux(digit[1], twice, 0)) ^ digit[2].as_signed()


def _list_negations(digits: Value) -> Value:
    """Return the ones that `_select_multiple` leaves out, each at its digit's place."""
    negative = [*~digits[1:-3:2], digits[-1]]
    return Cat(Cat(bit, C(0, 1)) for bit in negative).as_signed()
