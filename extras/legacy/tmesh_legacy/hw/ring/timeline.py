"""Delay lines that keep a Jacobi step's intermediate values until later operations need them.

The step is pipelined, and a new matrix enters it every few cycles. A delay line therefore holds a
value for each of several matrices.
"""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib.memory import Memory

from tmesh.support.errors import InvalidInput


class Timeline:
    """Counts the clock cycles of the eigensolver's Jacobi step, and builds the step's delay lines.

    The step is pipelined, and a new matrix may enter every `interval` cycles. A cycle counter wraps
    with that period, and enables the pipeline's registers. By default the counter is one-hot, with
    duplicated bits to limit fan-out. With the option `jumps`, the counter is instead a binary
    signal, `phase`, which the caller may overwrite to skip cycles.
    """

    #: Uses of a bit per copy. Each use enables about 26 registers, so this limits fan-out.
    SHARED = 4

    def __init__(
        self, m: Module, interval: int, intervals: int, *, jumps: bool, first: int = 0
    ) -> None:
        """Add the cycle counter of the eigensolver's pipeline to `m`.

        interval: the counter's period, which is the number of cycles between two matrices.
        intervals: the longest delay that the pipeline needs for a value, in such periods.
        jumps: make the counter a binary signal, `phase`, which the caller may set to skip cycles.
        first: the count after a reset.
        """
        self._m = m
        self.interval = interval
        self._depth = 1 << intervals.bit_length()
        self._memories, self._first = 0, first
        if jumps:
            self.phase = Signal(range(interval))
            self._now = {time: self.phase == time for time in range(interval)}
            m.d.sync += self.phase.eq(Mux(self.phase == interval - 1, 0, self.phase + 1))
        else:
            self._ring = Signal(interval, init=1 << first)
            self._uses = [0] * interval
            self._now = {}
            m.d.sync += self._ring.eq(Cat(self._ring[-1], self._ring[:-1]))
        self._jumps = jumps

    @property
    def end(self) -> Value:
        """A bit that is high in the last cycle of each period of the eigensolver's pipeline.

        A period is the `interval` cycles between two matrices that enter the pipeline.
        """
        return self.at(self.interval - 1)

    def at(self, time: int) -> Value:
        """Return an enable signal for the logic of cycle `time` in the pipelined Jacobi step.

        A new matrix may enter the step every `interval` cycles, so the signal pulses with that
        period. This method may add a register, so do not call it inside an ``m.If``.
        """
        time %= self.interval
        if not self._jumps:
            if self._uses[time] % self.SHARED == 0:
                self._now[time] = copy = Signal(
                    init=time == self._first, name="now", attrs={"keep": 1}
                )
                self._m.d.sync += copy.eq(self._ring[time - 1])
            self._uses[time] += 1
        return self._now[time]

    def word(self, source: ValueLike, time: int, *, reset: bool = False) -> "Word":
        """Create a delay line that keeps a signal's value for later cycles of a Jacobi step.

        The returned `Word` samples `source` in cycle `time` of each step. With `reset`, a reset of
        the circuit clears its registers.
        """
        return Word(self, self._m, source, time, reset=reset)

    def hold(self, source: ValueLike) -> "Word":
        """Return a `Word` without registers, for a signal that stays constant throughout a step."""
        return _HeldWord(self, self._m, source, 0, reset=False)

    def address(self, time: int, back: int) -> Value:
        """Add an address counter for a circular buffer that serves as a delay line; return it.

        The counter increments each time that a matrix can pass cycle `time` of the pipelined Jacobi
        step. Pass `back` = 0 for the buffer's write address, or k for a read address that trails
        the write address by k words.
        """
        # Each memory port gets a separate counter, to limit fan-out.
        counter = Signal(range(self._depth), init=-back % self._depth, attrs={"keep": 1})
        with self._m.If(self.at(time)):
            self._m.d.sync += counter.eq(counter + 1)
        return counter

    def memory(self, source: Value, time: int) -> Memory:
        """Return a circular buffer that records `source` in cycle `time` of each Jacobi step.

        The buffer serves as a long delay line, and the caller adds its read ports.
        """
        memory = Memory(shape=source.shape(), depth=self._depth, init=[])
        self._m.submodules[f"kept{self._memories}"] = memory
        self._memories += 1
        port = memory.write_port()
        # Writing in every cycle saves the logic for a write enable. The address advances right
        # after cycle `time`, so only that cycle's value stays.
        self._m.d.comb += [
            port.addr.eq(self.address(time, 0)),
            port.data.eq(source),
            port.en.eq(1),
        ]
        return memory


class Word:
    """A delay line for one intermediate value of the eigensolver's pipelined Jacobi step.

    It samples the signal `source` in cycle `time` of each step. Its method `at` returns that value
    in a later cycle.
    """

    #: The longest delay, in intervals, for which registers are cheaper than a memory.
    REGISTERS = 3

    def __init__(
        self, timeline: Timeline, m: Module, source: ValueLike, time: int, *, reset: bool
    ) -> None:
        self._timeline, self._m, self.time = timeline, m, time
        self._source = Signal(Value.cast(source).shape())
        m.d.comb += self._source.eq(source)
        self._reset = reset
        self._registers: list[Any] = []
        self._memory: Any = None
        self._taps: dict[int, Any] = {0: self._source}

    def at(self, time: int) -> Value:
        """Return this value delayed to cycle `time` of the same Jacobi step.

        Raises `InvalidInput` if the value is not computed yet in that cycle.
        """
        delay = time - self.time
        if delay < 0:
            raise InvalidInput(f"a value of cycle {self.time} is not there in cycle {time}")
        if delay not in self._taps:
            intervals = -(-delay // self._timeline.interval)
            if intervals <= self.REGISTERS or self._reset:
                self._taps[delay] = self._register(intervals)
            else:
                self._taps[delay] = self._read(delay)
        return self._taps[delay]

    def _register(self, intervals: int) -> Value:
        """Return this value delayed through a shift register of `intervals` stages.

        The register shifts once for each matrix that passes through the eigensolver's pipeline.
        """
        while len(self._registers) < intervals:
            before = self._registers[-1] if self._registers else self._source
            register = Signal.like(before, reset_less=not self._reset)
            with self._m.If(self._timeline.at(self.time)):
                self._m.d.sync += register.eq(before)
            self._registers.append(register)
        return self._registers[intervals - 1]

    def _read(self, delay: int) -> Value:
        """Return this value delayed by `delay` cycles, through a memory with an output register."""
        timeline = self._timeline
        if self._memory is None:
            self._memory = timeline.memory(self._source, self.time)
        port = self._memory.read_port(domain="comb")
        tap = Signal.like(self._source, reset_less=True)
        back = 1 + (delay - 2) // timeline.interval
        self._m.d.comb += port.addr.eq(timeline.address(self.time, back))
        self._m.d.sync += tap.eq(port.data)
        return tap


class _HeldWord(Word):
    def at(self, time: int) -> Value:
        return self._source
