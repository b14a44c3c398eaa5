"""The memory of the links, and the loop that turns them into the steps of a sweep."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.packets import AXES
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.golden.weigh import SKIPPED
from tmesh_hw.blocks.wide_memory import WideMemory
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD, step_layout
from tmesh_hw.tensor.shared.level_memory import LEVEL, LevelMemory

#: `rotates`: the links name rotations. `is_weighed`: each takes its level instead of its weight,
#: and may be skipped. `weighs`: only the last link is listed, and gets a new level. That level
#: includes its weight if it `adds`.
MODE = struct(rotates=1, is_weighed=1, weighs=1, adds=1)


class LinkReader(wiring.Component):
    """Stores links and their levels, and lists their steps from link 0 to a given one, repeatedly.

    A link with a stored operator is one step. A link with a rotation is three: one on the two
    states that it names, and one on each of the two pairs behind them.

    Members
    -------
    write: pulses of ``{quad, address}``, a link as `tmesh.core.tensor.commands` packs it
    mode: see `MODE`. It must not change while any step is unfinished.
    start: pulses of ``{last_link, last_sweep}``, only while `running` is low
    room: a further step may be listed; it takes `latency` cycles
    o: pulses of steps, at most in every other cycle
    running: high from the cycle after `start` until the last step has left
    may_weigh: the next link may `start`, even while `running`. has_weighed: all have their levels.
    added: see `LevelMemory`
    """

    latency = 2 + WideMemory.latency + 1

    def __init__(self, *, config: CoreConfig) -> None:
        self.config, address = config, range(config.tensor_links)
        super().__init__(
            {
                "write": In(pulses(struct(quad=QUAD, address=address))),
                "mode": In(MODE),
                "start": In(pulses(struct(last_link=address, last_sweep=tensor.WIDTH))),
                "room": In(1),
                "o": Out(pulses(step_layout(config.tensor_states, config.tensor_operators))),
                "running": Out(1),
                "may_weigh": Out(1),
                "has_weighed": Out(1),
                "added": In(pulses(LEVEL)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, mode = Module(), self.mode
        names = "first", "second", "operand", "weight"
        limits = map(range, tensor.list_link_limits(self.config))
        written = Signal(data.StructLayout(dict(zip(names, limits, strict=True))), reset_less=True)
        memory = WideMemory(width=len(written.as_value()), depth=self.config.tensor_links)
        m.submodules.words = memory
        m.submodules.levels = levels = LevelMemory(links=self.config.tensor_links)
        wiring.connect(m, wiring.flipped(self.added), levels.added)
        m.d.sync += [written[name].eq(self.write.payload.quad[k]) for k, name in enumerate(names)]
        address, axis, reads, listing, last_link = self._count_steps(m)
        m.d.comb += [
            memory.write.value.eq(written),
            memory.write.address.eq(add_delays(m, self.write.payload.address, 1)[-1]),
            memory.write.valid.eq(add_delays(m, self.write.valid, 1)[-1]),
            memory.address.eq(add_delays(m, address, 1, reset_less=True)[-1]),
            levels.address.eq(memory.address),
        ]

        link, step = (
            data.View(written.shape(), memory.value),
            Signal.like(self.o.payload, reset_less=True),
        )
        axis = add_delays(m, axis, 1 + memory.latency, reset_less=True)[-1]
        weight = Mux(mode.is_weighed, levels.level[:-1], link.weight)
        m.d.sync += [
            step.states[0].eq(link.first + axis),
            step.states[1].eq(link.second + axis),
            step.fetch.eq(Cat(link.operand, weight, mode.rotates & (axis == 0))),
        ]
        on_the_way = delay_pulse(m, reads, self.latency - 1)
        m.d.sync += self.running.eq(self.start.valid | listing | on_the_way.any())
        is_skipped = mode.is_weighed & (levels.level >= SKIPPED)
        m.d.sync += self.o.valid.eq(on_the_way[-2] & ~is_skipped)
        m.d.comb += self.o.payload.eq(step)

        m.d.sync += [
            levels.started.valid.eq(self.o.valid & step.fetch.builds & mode.weighs),
            levels.started.payload.base.eq(Mux(mode.adds, step.fetch.weight, 0)),
        ]
        m.d.comb += [
            levels.started.payload.address.eq(last_link),  # the next start comes later
            self.may_weigh.eq(~listing & levels.room),
            self.has_weighed.eq(levels.idle),
        ]
        return m

    def _count_steps(self, m: Module) -> tuple[Signal, ...]:
        """Return the next step's link and axis, and a pulse that reads it.

        Also return whether steps remain, and the last link.
        """
        bounds = Signal.like(self.start.payload, reset_less=True)
        address, axis = Signal.like(bounds.last_link), Signal(range(AXES))
        listing, reads = Signal(), Signal()
        # Reads are two cycles apart, so the flags are in time.
        ends_link, ends_sweep, ends_all = Signal(), Signal(), Signal()
        # `TensorWeigh` needs three cycles for a step. Slow steps are listed slowly, since the
        # scheduler's queue must take all that are on their way.
        pauses = delay_pulse(m, reads & self.mode.weighs, 1)[-1]
        if self.config.is_narrow:
            pauses |= delay_pulse(m, reads, self.config.tensor_interval // 2 - 2)[1:].any()
        m.d.sync += [
            ends_link.eq(~self.mode.rotates | (axis == AXES - 1)),
            ends_sweep.eq(address == bounds.last_link),
            ends_all.eq(bounds.last_sweep == 0),
            reads.eq(listing & self.room & ~reads & ~pauses),
        ]
        with m.If(reads):
            m.d.sync += axis.eq(Mux(ends_link, 0, axis + 1))
            with m.If(ends_link):
                m.d.sync += address.eq(Mux(ends_sweep, 0, address + 1))
            with m.If(ends_link & ends_sweep):
                m.d.sync += [bounds.last_sweep.eq(bounds.last_sweep - 1), listing.eq(~ends_all)]
        with m.If(self.start.valid):
            m.d.sync += [bounds.eq(self.start.payload), listing.eq(1)]
            m.d.sync += address.eq(Mux(self.mode.weighs, self.start.payload.last_link, 0))
        return address, axis, reads, listing, bounds.last_link
