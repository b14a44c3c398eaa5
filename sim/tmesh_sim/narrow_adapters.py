"""Wrappers that give the narrow unit's blocks streams of whole operands, for their benches."""

from collections.abc import Sequence
from typing import Any

from amaranth import Array, Cat, Module, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import WIDTH
from tmesh_hw.blocks import Queue
from tmesh_hw.ip.tensor import TensorJacobiBlock
from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers import matrix
from tmesh_hw.numbers.pipeline import hold
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.microcode import TASK
from tmesh_hw.tensor.narrow.bursts import LEAD, SLOTS
from tmesh_hw.tensor.narrow.jacobi import NarrowJacobi
from tmesh_hw.tensor.narrow.mac import ROWS, Y_SLOTS, NarrowMac
from tmesh_hw.tensor.timetable import Timetable

#: The most bursts in flight.
_CREDITS = 6


class WholeBursts(wiring.Component):
    """Sends each operand's numbers to a `block` as a burst, and collects the `slots` of its result.

    Bursts follow each other as closely as the block allows. Those with a new ``mode`` wait until
    the block is empty.

    Parameters
    ----------
    count: the slots of an operand. It also sets the interval, which is 16 or 32 cycles.
    modes: the names of the block's static inputs.

    Members
    -------
    i: stream of ``{mode, numbers, saturated}``, and of the fields `given`
    o: stream of ``{numbers, saturated}``, and of the block's outputs `shown`
    """

    def __init__(
        self,
        block: Any,
        count: int,
        slots: Sequence[int],
        modes: Sequence[str] = (),
        shown: Sequence[str] = (),
        **given: ShapeLike,
    ) -> None:
        self.block, self._slots, self._shown = block, slots, shown
        self.interval = SLOTS if max(count, max(slots) + 1) <= SLOTS else 2 * SLOTS
        self._mode = Cat(getattr(block, name) for name in modes)
        operand = struct(
            mode=len(self._mode) or 1,
            numbers=NamedArray(block.i.number.shape(), count),
            saturated=1,
            **given,
        )
        result = struct(
            numbers=NamedArray(block.o.number.shape(), len(slots)),
            saturated=1,
            **{name: getattr(block, name).shape() for name in shown},
        )
        super().__init__({"i": In(stream.Signature(operand)), "o": Out(stream.Signature(result))})

    def elaborate(self, platform: Any) -> Module:
        m, block = Module(), self.block
        m.submodules.block = block
        m.submodules.results = results = Queue(self.o.payload.shape(), depth=16)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        starts = self.i.valid & self.i.ready
        times = Timetable(m, starts, 4 * SLOTS)
        owed = Signal(range(_CREDITS + 1))
        mode = Signal.like(self.i.payload.mode)
        m.d.sync += owed.eq(owed + starts - (self.o.valid & self.o.ready))
        with m.If(self.i.valid & (owed == 0) & ~times.during(range(1, 4 * SLOTS)) & ~starts):
            m.d.sync += mode.eq(self.i.payload.mode)
        is_early = times.during(range(1, self.interval))

        # The last numbers of an operand are still sent when the next one starts.
        operand = times.hold(LEAD - 1, hold(m, self.i.payload, starts))
        slot = times.spell(LEAD, (1, range(len(operand.numbers))))
        m.d.comb += [
            self.i.ready.eq((mode == self.i.payload.mode) & (owed < _CREDITS) & ~is_early),
            self._mode.eq(mode),
            block.i.starts.eq(starts),
            block.i.number.eq(Array(Cat(number) for number in operand.numbers)[slot]),
            block.i.saturated.eq(times[LEAD + 3] & operand.saturated),
        ]
        self.send_more(m, times, operand)
        self._collect_result(m, results.i)
        return m

    def send_more(self, m: Module, times: Timetable, operand: Any) -> None:
        """Let a subclass drive the block's further inputs. The `operand` comes in cycle `LEAD`."""

    def _collect_result(self, m: Module, port: Any) -> None:
        burst, end = self.block.o, LEAD + max(self._slots) + 1
        times = Timetable(m, burst.starts, end)
        numbers = times.gather([LEAD + slot for slot in self._slots], burst.number)
        m.d.comb += [
            port.payload.numbers.eq(Cat(numbers)),
            port.payload.saturated.eq(times.accumulate(range(LEAD, end), burst.saturated)),
            port.valid.eq(times[end]),
            *(port.payload[name].eq(getattr(self.block, name)) for name in self._shown),
        ]


class WholeNarrowMac(WholeBursts):
    """A `NarrowMac` that takes U with each X. It gives one product, or if it `repeats` all of Y."""

    def __init__(self, *, repeats: bool) -> None:
        self.repeats = repeats
        slots = [*Y_SLOTS] if repeats else range(SLOTS)
        super().__init__(NarrowMac(), SLOTS, slots, u=matrix(4, WIDTH))

    def send_more(self, m: Module, times: Timetable, operand: Any) -> None:
        u = times.hold(NarrowMac.u_lag - 1, operand.u)
        entries = [
            u[row][column]
            for rows in ROWS[: 1 + self.repeats]
            for row in rows
            for column in range(4)
        ]
        m.d.comb += [
            self.block.repeats.eq(self.repeats),
            self.block.u.eq(times.choose(NarrowMac.u_lag, range(len(entries)), entries)),
        ]


class _QuadSolver(wiring.Component):
    """A `NarrowJacobi` with the members of a `PatientJacobi`."""

    def __init__(self) -> None:
        i = stream.Signature(struct(quad=QUAD, task=TASK))
        super().__init__({"i": In(i), "o": Out(stream.Signature(SOLVED))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = NarrowJacobi()
        wiring.connect(m, block.o, wiring.flipped(self.o))
        place = Signal(2)
        with m.If(self.i.valid & block.idle):
            m.d.sync += block.task.eq(self.i.payload.task)
        takes = block.i.valid & block.i.ready
        m.d.sync += place.eq(place + takes)
        m.d.comb += [
            block.i.payload.eq(Array(self.i.payload.quad)[place]),
            block.i.valid.eq(self.i.valid & (block.task == self.i.payload.task)),
            self.i.ready.eq(takes & place.all()),
        ]
        return m


class WholeNarrowJacobi(TensorJacobiBlock):
    """A `NarrowJacobi` with the ports and the golden model of the exported solver."""

    def __init__(self) -> None:
        super().__init__(lanes=1)
        self._solver = _QuadSolver()
