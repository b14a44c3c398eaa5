"""Helpers that add pipeline registers to a module."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.hdl import ValueLike

from tmesh_hw.vendor import vendor_of


def add_delays(
    m: Module, value: ValueLike, cycles: int, *, reset_less: bool = False, **attributes: int
) -> list[Any]:
    """Add a shift register to `m`, and return `value` delayed by 0, 1, … `cycles` cycles.

    Further keyword arguments become synthesis attributes of the registers, such as ``keep=1``.
    """
    values = [value]
    for _ in range(cycles):
        register = Signal.like(value, reset_less=reset_less, attrs=attributes)
        m.d.sync += register.eq(values[-1])
        values.append(register)
    return values


def delay_pulse(m: Module, pulse: ValueLike, cycles: int) -> Value:
    """Add a shift register for the bit `pulse`, and return all its `cycles` + 1 taps.

    Bit n of the result is `pulse` delayed by n cycles, so bit 0 is `pulse` itself.
    """
    history = Signal(cycles)
    m.d.sync += history.eq(Cat(pulse, history))
    return Cat(pulse, history)


def hold(m: Module, value: ValueLike, load: ValueLike) -> Signal:
    """Return a register that loads `value` whenever `load` is high."""
    register = Signal.like(value, name="held", reset_less=True)
    with m.If(load):
        m.d.sync += register.eq(value)
    return register


class Pipeline:
    """A helper that builds pipelined arithmetic in a module, with a register after each stage.

    When the design is built for a simulator, the stages get no registers. The method `end` then
    delays the result by the whole latency, which keeps the timing and simulates faster.
    """

    def __init__(self, m: Module, platform: Any) -> None:
        self._m, self._vendor = m, vendor_of(platform)
        self.retimed = self._vendor.retimes

    def stage(self, *statements: Any) -> None:
        """Add the assignments `statements` as one registered pipeline stage.

        In a build for a simulator, the stage is combinational. The method `end`, which finishes the
        pipeline, then delays the result by all stages at once.
        """
        self._m.d["comb" if self.retimed else "sync"] += statements

    def register(self, value: ValueLike) -> Value:
        """Return `value` delayed by one stage."""
        register = Signal(Value.cast(value).shape(), reset_less=True)
        self.stage(register.eq(value))
        return register

    def delay(self, cycles: int, *values: Any) -> list[Any]:
        """Delay each of the signals `values` by `cycles` stages, and return them as a list."""
        if self.retimed:
            return list(values)
        casts = [Value.cast(value) for value in values]
        whole = self._vendor.delay_line(self._m, Cat(casts), cycles)
        parts, start = [], 0
        for cast in casts:
            part = whole[start : start + len(cast)]
            parts.append(part.as_signed() if cast.shape().signed else part)
            start += len(cast)
        return parts

    def multiply(self, a: ValueLike, b: ValueLike) -> Value:
        """Return the product of `a` and `b`, `MULTIPLY_LATENCY` stages later."""
        if self.retimed:
            return self.register(a * b)
        return self._vendor.multiply(self._m, a, b)

    def end(self, result: ValueLike, latency: int) -> Value:
        """Finish the pipeline, and return its output, `result`.

        `latency` must equal the number of stages from the inputs to `result`. In a build for a
        simulator the stages have no registers, so this method delays `result` by `latency` cycles.
        In other builds it adds no delay.
        """
        cycles = latency if self.retimed else 0
        return self._vendor.delay_line(self._m, result, cycles)
