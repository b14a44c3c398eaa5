"""Runs WEIGH: pairs the result of each step at full swap with the qubit that it would replace."""

from typing import Any

from amaranth import Cat, Module
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import WIDTH, Notes
from tmesh.core.tensor.golden.weigh import COMPARED
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.tensor.formats import QUAD, STEPPED
from tmesh_hw.tensor.shared.accumulator import SUMS
from tmesh_hw.tensor.shared.level_memory import LEVEL
from tmesh_hw.tensor.shared.weigh import THRESHOLD, TensorWeigh


class Weigher(wiring.Component):
    """Keeps each step's first qubit until the step ends, and hands both to `TensorWeigh`.

    Parameters
    ----------
    in_flight: more than the steps between `own` and `carried`: 4, 8, 16, 32 or 64.

    Members
    -------
    thresholds, sums: those of `TensorWeigh`
    own: pulses of each step's first qubit. carried: pulses of its results.
    level: pulses of the level that each link's residual adds
    o: pulses of a quad for each link: its residual, and two flags where the notes have them
    """

    def __init__(self, *, in_flight: int) -> None:
        self._in_flight = in_flight
        super().__init__(
            {
                "thresholds": In(pulses(THRESHOLD)),
                "own": In(pulses(QUAD)),
                "carried": In(pulses(STEPPED)),
                "level": Out(pulses(LEVEL)),
                "o": Out(pulses(QUAD)),
                "sums": Out(SUMS),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.weigh = weigh = TensorWeigh()
        kept = Queue(len(COMPARED) * WIDTH, depth=self._in_flight, in_luts=True)
        m.submodules.kept = kept
        wiring.connect(m, wiring.flipped(self.thresholds), weigh.thresholds)
        wiring.connect(m, weigh.sums, wiring.flipped(self.sums))

        def select_numbers(qubit: Any) -> Any:
            return Cat(qubit[place] for place in COMPARED)

        def register(value: Any) -> Any:
            return add_delays(m, value, 1, reset_less=True)[-1]

        step, pair, result = self.carried.payload, weigh.i.payload, weigh.o.payload
        m.d.sync += [kept.i.valid.eq(self.own.valid), weigh.i.valid.eq(self.carried.valid)]
        m.d.comb += [
            kept.i.payload.eq(register(select_numbers(self.own.payload))),
            kept.o.ready.eq(weigh.i.valid),
            select_numbers(pair.own).eq(register(kept.o.payload)),
            select_numbers(pair.carried).eq(register(select_numbers(step.states[0]))),
            Cat(pair.saturated, pair.vanished).eq(register(Cat(step.saturated, step.vanished))),
            self.level.payload.eq(result.level),
            self.level.valid.eq(weigh.o.valid),
            Cat(self.o.payload[0], self.o.payload[1]).eq(result.residual),
            self.o.payload[Notes.SATURATED].eq(result.saturated),
            self.o.payload[Notes.VANISHED].eq(result.vanished),
            self.o.valid.eq(weigh.o.valid),
        ]
        return m
