"""The level that WEIGH has last given each link."""

from typing import Any

from amaranth import Module, Mux
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.weigh import SKIPPED
from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.wide_memory import WideMemory
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse

LEVEL = range(SKIPPED + 1)

#: The depth of the queue of the links in flight. Their results must fit the unit's queue too.
_IN_FLIGHT = 16


class LevelMemory(wiring.Component):
    """Remembers the links that are being weighed, and stores each one's level when it returns.

    Parameters
    ----------
    links: the capacity.

    Members
    -------
    started: pulses of ``{address, base}`` for each link that is being weighed
    room: a further link may start. idle: none is in flight.
    added: pulses of the level that each of them adds to its base, in order
    address: the read address. level: the level there, `WideMemory.latency` cycles later.
    """

    def __init__(self, *, links: int) -> None:
        self._links = links
        super().__init__(
            {
                "started": In(pulses(struct(address=range(links), base=range(WEIGHTS)))),
                "room": Out(1),
                "idle": Out(1),
                "added": In(pulses(LEVEL)),
                "address": In(range(links)),
                "level": Out(LEVEL),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.words = memory = WideMemory(width=len(self.level), depth=self._links)
        owed = Queue(self.started.payload.shape(), depth=_IN_FLIGHT, in_luts=True)
        m.submodules.owed = owed
        returns = delay_pulse(m, self.added.valid, 3)
        link = add_delays(m, owed.o.payload, 1, reset_less=True)[-1]
        added = add_delays(m, self.added.payload, 2, reset_less=True)[-1]
        total = add_delays(m, link.base + added, 1, reset_less=True)[-1]
        m.d.sync += self.room.eq(owed.level < _IN_FLIGHT - 3)
        m.d.comb += [
            owed.i.payload.eq(self.started.payload),
            owed.i.valid.eq(self.started.valid),
            owed.o.ready.eq(returns[-1]),
            self.idle.eq(~owed.o.valid),
            memory.write.address.eq(link.address),
            memory.write.value.eq(Mux(total >= SKIPPED, SKIPPED, total)),
            memory.write.valid.eq(returns[-1]),
            memory.address.eq(self.address),
            self.level.eq(memory.value),
        ]
        return m
