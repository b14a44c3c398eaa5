"""Runs sweeps: all that lies between the links and the arithmetic of their steps."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.tensor.commands import WEIGHTS, Notes
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.tensor.formats import QUAD, STEPPED, step_layout
from tmesh_hw.tensor.shared.level_memory import LEVEL
from tmesh_hw.tensor.shared.link_reader import MODE, LinkReader
from tmesh_hw.tensor.shared.scheduler import StepScheduler

#: The depth of the scheduler's queue, by the cycles of a step.
_WAITING = {2: 32, 4: 32, 16: 8}


class Sweeper(wiring.Component):
    """Executes the records of SWEEP_OPERATORS and SWEEP_ROTATIONS, and counts their flags.

    A record's sweeps follow each other without a pause. The next record waits until all their steps
    have finished. For WEIGH, it launches the three steps of each ordered link, and stores the level
    that comes back.

    Parameters
    ----------
    config: the core configuration. window: see `StepScheduler`.

    Members
    -------
    write: pulses of ``{quad, address}``, which store a link
    mode: see `tmesh_hw.tensor.shared.link_reader.MODE`
    i: pulses of ``{quad, address}``: a quad of a record, and the last link; only while `idle`
    steps: pulses of the launched steps
    results: pulses of their results. finished: see `StepScheduler`.
    o: pulses of each record's notes
    weigh: pulses of a link to weigh; up to three may follow the fall of `accepts`
    room: the queue of results can take the residuals of further links
    added: pulses of the level that each of them adds. has_weighed: all have their levels.
    """

    def __init__(self, *, config: CoreConfig, window: int) -> None:
        self.config, self._window = config, window
        self._layout = step_layout(config.tensor_states, config.tensor_operators)
        addressed = pulses(struct(quad=QUAD, address=range(config.tensor_links)))
        super().__init__(
            {
                "write": In(addressed),
                "mode": In(MODE),
                "i": In(addressed),
                "idle": Out(1, init=1),
                "steps": Out(pulses(self._layout)),
                "results": In(pulses(STEPPED)),
                "finished": In(1),
                "o": Out(pulses(QUAD)),
                "weigh": In(pulses(range(config.tensor_links))),
                "accepts": Out(1),
                "room": In(1),
                "added": In(pulses(LEVEL)),
                "has_weighed": Out(1, init=1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, interval = Module(), self.config.tensor_interval
        m.submodules.links = links = LinkReader(config=self.config)
        scheduler = StepScheduler(
            layout=self._layout, interval=interval, window=self._window, depth=_WAITING[interval]
        )
        m.submodules.scheduler = scheduler
        wiring.connect(m, wiring.flipped(self.write), links.write)
        wiring.connect(m, links.o, scheduler.i)
        wiring.connect(m, scheduler.o, wiring.flipped(self.steps))
        wiring.connect(m, wiring.flipped(self.added), links.added)
        mode = links.mode
        m.d.sync += [mode.eq(self.mode), scheduler.discards.eq(self.mode.weighs)]
        weighed, weighs = self._queue_links(m, links)
        finished = add_delays(m, self.finished, 1)[-1]
        m.d.comb += [links.room.eq(scheduler.room), scheduler.finished.eq(finished)]

        # A record of couplings has several quads, and is one sweep.
        quads, start = (
            Signal(range(WEIGHTS // 2)),
            Signal.like(links.start.payload, reset_less=True),
        )
        starts = self.i.valid & (~mode.rotates | quads.all())
        m.d.sync += [
            quads.eq(quads + (self.i.valid & mode.rotates)),
            start.last_link.eq(Mux(mode.weighs, weighed, self.i.payload.address)),
            start.last_sweep.eq(
                self.i.payload.quad[0] & ~mode.rotates.replicate(len(start.last_sweep))
            ),
            links.start.valid.eq(starts | weighs),
        ]
        m.d.comb += links.start.payload.eq(start)

        unfinished, has_ended = Signal(range(2 * (self._window + 32))), Signal()
        m.d.sync += [
            unfinished.eq(unfinished + links.o.valid - finished),
            has_ended.eq(~self.idle & ~links.start.valid & ~links.running & (unfinished == 0)),
            self.o.valid.eq(has_ended & ~self.idle),
        ]
        with m.If(starts | has_ended):
            m.d.sync += self.idle.eq(~starts)
        self._count_flags(m, links.start.valid)
        return m

    def _queue_links(self, m: Module, links: LinkReader) -> tuple[Value, Value]:
        """Queue the orders of WEIGH. Return the next link, and a bit that starts it."""
        m.submodules.orders = orders = Queue(self.weigh.payload.shape(), depth=8, in_luts=True)
        order = add_delays(m, self.weigh.payload, 1, reset_less=True)[-1]
        starts = orders.o.valid & links.may_weigh & self.room & ~links.start.valid
        is_busy = orders.i.valid | orders.o.valid | links.start.valid | links.running
        m.d.comb += [
            orders.i.payload.eq(order),
            orders.o.ready.eq(links.start.valid & orders.o.valid),
        ]
        m.d.sync += [
            orders.i.valid.eq(self.weigh.valid),
            self.accepts.eq(orders.level < 2),
            self.has_weighed.eq(~is_busy & links.has_weighed),
        ]
        return orders.o.payload, starts

    def _count_flags(self, m: Module, clears: Signal) -> None:
        """Count, in the notes, the steps that saturate and those that vanish."""
        notes = Signal(QUAD, reset_less=True)
        for name, place in (("saturated", Notes.SATURATED), ("vanished", Notes.VANISHED)):
            flag = add_delays(m, self.results.valid & self.results.payload[name], 2)[-1]
            m.d.sync += notes[place].eq(notes[place] + flag)
        with m.If(clears):
            m.d.sync += notes.eq(0)
        m.d.comb += self.o.payload.eq(notes)
