"""The engine's performance counters, of cycles and saturations."""

from collections.abc import Sequence
from typing import Any

from amaranth import Module, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import INTEGER, Counter
from tmesh_hw.numbers.onehot_mux import onehot_mux


class Counters(wiring.Component):
    """The engine's 64-bit performance counters.

    Parameters
    ----------
    counted: the counters that have a register. All others read as 0.

    Members
    -------
    events: whether each counter counts this cycle, by the counter's name
    reset: sets all counters to 0
    number: selects the counter to read
    count: the selected counter's value, two cycles later
    """

    def __init__(self, counted: Sequence[Counter]) -> None:
        self.counted = counted
        events = data.StructLayout({counter.name: 1 for counter in counted})
        super().__init__(
            {
                "events": In(events),
                "reset": In(1),
                "number": In(INTEGER),
                "count": Out(2 * INTEGER),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        reset = Signal(init=1)
        counts, chosen = [], []
        m.d.sync += reset.eq(self.reset)
        for counter in self.counted:
            name = counter.name.lower()
            count = Signal(2 * INTEGER, name=name, reset_less=True)
            # Two registers before a wide sum, since the events are far from it.
            step, late = (Signal(name=f"{name}_{part}") for part in ("step", "late"))
            m.d.sync += [
                step.eq(self.events[counter.name]),
                late.eq(step),
                count.eq(count + late),
            ]
            with m.If(reset):
                m.d.sync += count.eq(0)
            turn = Signal(name=f"chosen_{name}", attrs={"keep": 1})
            m.d.sync += turn.eq(self.number[:3] == counter)
            counts.append(count)
            chosen.append(turn)
        value = Signal.like(self.count, name="value", reset_less=True)
        m.d.sync += value.eq(onehot_mux(chosen, counts))
        m.d.comb += self.count.eq(value)
        return m
