"""Takes the records of TILES, and starts their tiles one by one."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.tensor.commands import PASS_BITS, TRANSPOSED, Pass, list_run_limits
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.timetable import copy_bit

#: The kind of the present pass, one-hot, and whether it writes its tiles transposed.
MODE = data.StructLayout({**dict.fromkeys(Pass.__members__, 1), "transposes": 1})


class TileSequencer(wiring.Component):
    """Holds one run of tiles, and the record of the next one.

    The runs of one pass follow each other at once. A new pass waits until the last one has written
    all its tiles, so it reads no stale quad, and `mode` is static for everything in flight.

    Members
    -------
    i: pulses of the records' quads; only while `accepts`, and at least five cycles apart
    room: the queue of results can take the notes of further runs
    is_drained: all tiles that started three or more cycles ago are written
    starts: a pulse for each tile, at most one in two steps of the MAC
    tile: ``{address, line, qubit, is_last}`` of that tile, in the four cycles after `starts`
    mode, operator, stride: the pass's `MODE`, its operator, and the distance of a tile's rows
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._period = 2 * config.tensor_interval
        fields = [(name, range(limit)) for name, limit in list_run_limits(config).items()]
        self._layouts = struct(**dict(fields[:4])), struct(**dict(fields[4:]))
        address = range(config.tensor_states)
        super().__init__(
            {
                "i": In(pulses(QUAD)),
                "accepts": Out(1, init=1),
                "idle": Out(1, init=1),
                "room": In(1),
                "is_drained": In(1),
                "starts": Out(1),
                "tile": Out(struct(address=address, line=address, qubit=address, is_last=1)),
                "mode": Out(MODE),
                "operator": Out(range(config.tensor_operators)),
                "stride": Out(address),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        loads = Signal()
        next_pass, next_run, is_waiting = self._receive_records(m, loads)
        present = Signal.like(next_pass)
        with m.If(loads):
            m.d.sync += present.eq(next_pass)
        is_running = self._count_tiles(m, loads, next_run, present.mask)

        matches = add_delays(m, Cat(next_pass[n] == present[n] for n, _ in present.shape()), 1)[-1]
        may_follow = copy_bit(m, matches.all()) | self.is_drained
        m.d.sync += [
            loads.eq(is_waiting & ~loads & ~is_running & self.room & may_follow),
            self.idle.eq(self.accepts & ~is_running & self.is_drained),
        ]
        self._decode_pass(m, present)
        return m

    def _receive_records(self, m: Module, loads: Value) -> tuple[Any, Any, Value]:
        """Return registers for both quads of the next record, and whether it is complete."""
        is_second = Signal()
        is_waiting = Signal()
        completes = self.i.valid & is_second
        with m.If(self.i.valid):
            m.d.sync += is_second.eq(~is_second)
        with m.If(completes | loads):
            m.d.sync += [is_waiting.eq(completes), self.accepts.eq(~completes)]

        next_pass = Signal(self._layouts[0], reset_less=True)
        next_run = Signal(self._layouts[1], reset_less=True)
        # Each register follows the input until its quad has come, so that its enable is early.
        for register, is_open in (next_pass, ~is_second & ~is_waiting), (next_run, is_second):
            with m.If(is_open):
                for (name, _), number in zip(register.shape(), self.i.payload, strict=True):
                    m.d.sync += register[name].eq(number)
        return next_pass, next_run, is_waiting

    def _count_tiles(self, m: Module, loads: Value, next_run: Any, mask: Value) -> Value:
        """Drive `starts` and `tile` for each run. Return whether a run has tiles left."""
        run = Signal.like(next_run, reset_less=True)
        times = delay_pulse(m, self.starts, self._period)
        is_running = Signal()
        is_last = Signal(reset_less=True)
        following = Signal.like(run.first, reset_less=True)
        m.d.sync += [is_last.eq(run.last == 0), following.eq((run.first | ~mask) + 1)]
        with m.If(times[2] & is_last):
            m.d.sync += is_running.eq(0)
        with m.If(times[3]):
            m.d.sync += run.last.eq(run.last - 1)
        with m.If(times[4]):
            m.d.sync += run.first.eq(following & mask | run.first & ~mask)
        with m.If(loads):
            m.d.sync += [run.eq(next_run), is_running.eq(1)]

        is_pausing = Signal()
        with m.If(self.starts | times[self._period - 2]):
            m.d.sync += is_pausing.eq(self.starts)
        m.d.sync += self.starts.eq(is_running & ~self.starts & ~is_pausing)
        m.d.comb += self.tile.eq(Cat(run.first, run.line, run.qubit, is_last))
        return is_running

    def _decode_pass(self, m: Module, present: Any) -> None:
        kind = present.kind[:PASS_BITS]
        is_transposed = (present.kind & TRANSPOSED).any()
        m.d.comb += self.operator.eq(present.operator)
        m.d.sync += [
            *(self.mode[each.name].eq(kind == each) for each in Pass),
            self.mode.transposes.eq(is_transposed | (kind == Pass.TRANSPOSE)),
            *(bit.eq(present.axis == axis) for axis, bit in enumerate(self.stride[::2])),
        ]
