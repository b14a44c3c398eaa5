"""`Timetable`, the control of a block in which every operation takes the same cycles."""

from collections.abc import Iterable, Sequence
from typing import Any

from amaranth import Array, Cat, Module, Signal, Value
from amaranth.hdl import ValueLike

from tmesh_hw.blocks.stream_register import PART
from tmesh_hw.numbers.pipeline import delay_pulse


class Timetable:
    """Builds multiplexers and registers that act in fixed cycles after the pulse `start`.

    That pulse is in cycle 0, and runs down a shift register of `length` cycles. Operations may
    overlap, as long as no two need the same multiplexer or register at once. Each select and enable
    is a register of its own, which the placer can put beside its loads.
    """

    def __init__(self, m: Module, start: ValueLike, length: int) -> None:
        self._m, self._pulses = m, delay_pulse(m, start, length)

    def __getitem__(self, cycle: int) -> Value:
        """Return a bit that is high in `cycle`."""
        return self._pulses[cycle]

    def during(self, cycles: Iterable[int]) -> Value:
        """Return a new register that is high in each of `cycles`, none of which may be 0."""
        return copy_bit(self._m, Cat(self[cycle - 1] for cycle in cycles).any())

    def detect_overrun(self, interval: int) -> Value:
        """Return a register that rises if two pulses are less than `interval` cycles apart.

        It stays high until a reset.
        """
        overrun = Signal()
        with self._m.If(self[0] & self._pulses[1:interval].any()):
            self._m.d.sync += overrun.eq(1)
        return overrun

    def hold(self, cycle: int, value: Any) -> Any:
        """Return a register that loads `value` in `cycle`, and shows it from the next one."""
        return self.gather([cycle], value)[0]

    def hold_input(self, value: Any, *, is_staged: bool) -> Any:
        """Return a register with what `value` is in cycle 0.

        If it `is_staged`, it loads a cycle later from a second register. That costs flip-flops, but
        gives a fast clock time to spread the enable.
        """
        register = Signal.like(value, name="entered", reset_less=True)
        with self._m.If(is_staged or self[0]):
            self._m.d.sync += register.eq(value)
        return self.hold(1, register) if is_staged else register

    def gather(self, cycles: Sequence[int], value: Any) -> list[Any]:
        """Return a register for what `value` is in each of `cycles`.

        They form a shift register. It is complete after the last of the cycles, and stays so until
        the first of them in the next operation.
        """
        registers = [Signal.like(value, name="held", reset_less=True) for _ in cycles]
        for register, source in zip(registers, [*registers[1:], value], strict=True):
            for start in range(0, len(Value.cast(value)), PART):
                bits = slice(start, start + PART)
                with self._m.If(self.during(cycles)):
                    self._m.d.sync += Value.cast(register)[bits].eq(Value.cast(source)[bits])
        return registers

    def choose(self, first: int, indices: Sequence[int], options: Sequence[Any]) -> Any:
        """Return a value that is ``options[indices[k]]`` in the cycle ``first + k``.

        It is a plain wire if all `indices` are equal.
        """
        used = sorted(set(indices))
        if len(used) == 1:
            return options[used[0]]
        select = Cat(
            self.during(
                first + k for k, index in enumerate(indices) if used.index(index) >> bit & 1
            )
            for bit in range((len(used) - 1).bit_length())
        )
        chosen = Signal.like(options[used[0]], name="chosen")
        self._m.d.comb += chosen.eq(Array(Value.cast(options[index]) for index in used)[select])
        return chosen

    def spell(self, first: int, *tables: tuple[ValueLike, Sequence[int]]) -> Value:
        """Return a register that is ``table[k]`` in the cycle ``first + k``, and otherwise zero.

        Each table comes with a bit that enables it, which must be stable a cycle ahead.
        """
        register = Signal(max(max(table) for _, table in tables).bit_length(), name="spelled")
        for place, bit in enumerate(register):
            terms = (
                Cat(self[first + k - 1] for k, n in enumerate(table) if n >> place & 1).any()
                & is_on
                for is_on, table in tables
            )
            self._m.d.sync += bit.eq(Cat(terms).any())
        return register

    def accumulate(self, cycles: Sequence[int], flag: ValueLike) -> Value:
        """Return a register that tells, after the last of `cycles`, if `flag` was high in any."""
        seen = Signal(reset_less=True)
        with self._m.If(self.during(cycles)):
            self._m.d.sync += seen.eq(flag | (seen & ~self[cycles[0]]))
        return seen


def copy_bit(m: Module, bit: ValueLike) -> Value:
    """Return `bit` a cycle later, in a register that synthesis does not merge with its twins."""
    register = Signal(name="copy", reset_less=True, attrs={"keep": 1})
    m.d.sync += register.eq(bit)
    return register


def switch(m: Module, mode: ValueLike, if_set: ValueLike, if_clear: ValueLike) -> Value:
    """Choose between two wide values by the bit `mode`, which must be stable a cycle ahead."""
    first, second = Value.cast(if_set), Value.cast(if_clear)
    parts = (slice(start, start + PART) for start in range(0, len(first), PART))
    return Cat(Array([second[bits], first[bits]])[copy_bit(m, mode)] for bits in parts)
