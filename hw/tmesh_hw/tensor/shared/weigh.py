"""*Weigh*: a link's residual, and the level that it adds to the link."""

from typing import Any

import numpy as np
from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.commands import WEIGHTS, WIDTH
from tmesh.core.tensor.golden import weigh
from tmesh.core.tensor.golden.weigh import COMPARED, RESIDUAL_BITS, SKIPPED
from tmesh_hw.layouts import NamedArray, pulses, struct
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.shared.accumulator import SUMS, Accumulator
from tmesh_hw.tensor.timetable import Timetable

#: One of an agent's qubits, the qubit that a link carried to it, and the flags of that step.
COMPARISON = struct(own=QUAD, carried=QUAD, saturated=1, vanished=1)

THRESHOLD = struct(threshold=RESIDUAL_BITS, address=range(WEIGHTS))
WEIGHED = struct(residual=RESIDUAL_BITS, level=range(SKIPPED + 1), saturated=1, vanished=1)

#: The cycles from a qubit until its first difference is chosen, and until its last one is summed.
_CHOSEN = 2
_SUMMED = _CHOSEN + 1 + AXES - 1 + Accumulator.latency


class TensorWeigh(wiring.Component):
    """Sums the squared differences of three pairs of qubits, and counts the thresholds below that.

    It subtracts before it squares, so close qubits get an exact distance. The nine squares pass an
    `Accumulator` one by one, and the eight thresholds one comparator.

    Members
    -------
    thresholds: pulses of `THRESHOLD`, which store one; only while no link is in flight
    i: pulses of `COMPARISON`, three for each link
    o: pulses of `WEIGHED`, one for each link
    sums: the accumulator

    Timing
    ------
    Qubits must be 3 cycles apart, and the last ones of two links 10. The `latency` counts from a
    link's last qubit.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.weigh`, for any operands. Nothing is rounded. A
    difference clips at ±1, and sets `saturated`.

    Resources
    ---------
    On an ECP5, it takes 280 LUTs and 260 flip-flops, without the accumulator.
    """

    interval = 10
    latency = _SUMMED + 1 + WEIGHTS + 1

    def __init__(self) -> None:
        super().__init__(
            {
                "thresholds": In(pulses(THRESHOLD)),
                "i": In(pulses(COMPARISON)),
                "o": Out(pulses(WEIGHED)),
                "sums": Out(SUMS),
            }
        )

    def model(
        self, own: IntArray, carried: IntArray, thresholds: IntArray
    ) -> tuple[IntArray, IntArray, BoolArray]:
        """Return `residual`, `level` and `saturated` for the packed qubits (m, 3, 4) of m links."""
        residuals, saturated = weigh.measure_residuals(own, carried)
        return residuals, weigh.choose_levels(residuals, np.asarray(thresholds), 0), saturated

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i.payload, self.o.payload
        axis = Signal(AXES, init=1)  # one-hot
        with m.If(self.i.valid):
            m.d.sync += axis.eq(axis.rotate_left(1))
        qubits = Timetable(m, self.i.valid, _CHOSEN + AXES)
        links = Timetable(m, self.i.valid & axis[-1], self.latency)
        clipped = self._square_differences(m, qubits, links)

        # A link's flags are complete with its last difference, and then wait for its level.
        complete = _CHOSEN + AXES
        stepped = Mux(self.i.valid, Cat(i.saturated, i.vanished), 0)
        raised = add_delays(m, stepped, complete)[-1] | clipped
        flags = Signal(2)
        m.d.sync += flags.eq(Mux(links[complete], 0, flags | raised))
        flags = links.hold(_SUMMED, links.hold(complete, flags | raised))

        residual = links.hold(_SUMMED, self.sums.total[:RESIDUAL_BITS])
        m.d.comb += [
            o.residual.eq(residual),
            o.level.eq(self._count_thresholds(m, links, residual)),
            Cat(o.saturated, o.vanished).eq(flags),
            self.o.valid.eq(links[self.latency]),
        ]
        return m

    def _square_differences(self, m: Module, qubits: Timetable, links: Timetable) -> Value:
        """Send each qubit's three differences to the accumulator. Return a flag for each."""
        own, carried = self.i.payload.own, self.i.payload.carried
        differences = Signal(NamedArray(signed(WIDTH + 1), AXES), reset_less=True)
        with m.If(self.i.valid):
            for difference, place in zip(differences, COMPARED, strict=True):
                m.d.sync += difference.eq(carried[place] - own[place])

        chosen = Signal.like(differences[0], reset_less=True)
        m.d.sync += chosen.eq(qubits.choose(1, range(AXES), list(differences)))
        with m.If(~qubits.during(range(1, 1 + AXES))):  # between qubits, the sum adds zeros
            m.d.sync += chosen.eq(0)
        factor, clipped = saturate(chosen, WIDTH - 1)
        factor = add_delays(m, factor, 1, reset_less=True)[-1]

        is_open = Signal()
        with m.If(qubits[_CHOSEN] | links[_CHOSEN + AXES - 1]):
            m.d.sync += is_open.eq(qubits[_CHOSEN])
        term = self.sums.term
        m.d.comb += [term.a.eq(factor), term.b.eq(factor), term.continues.eq(is_open)]
        return delay_pulse(m, clipped, 1)[-1]

    def _count_thresholds(self, m: Module, links: Timetable, residual: Value) -> Value:
        """Compare the `residual` with one threshold in each cycle. Return how many it exceeds."""
        m.submodules.thresholds = table = Memory(
            shape=RESIDUAL_BITS, depth=WEIGHTS, init=[], attrs={"ram_style": "distributed"}
        )
        write, read = table.write_port(), table.read_port(domain="comb")
        stored = add_delays(m, self.thresholds.payload, 1, reset_less=True)[-1]
        m.d.sync += [write.en.eq(self.thresholds.valid), read.addr.eq(read.addr + 1)]
        m.d.comb += [write.addr.eq(stored.address), write.data.eq(stored.threshold)]

        # Any eight cycles see all thresholds.
        threshold = add_delays(m, read.data, 1, reset_less=True)[-1]
        exceeds = add_delays(m, residual > threshold, 1, reset_less=True)[-1]
        level = Signal.like(self.o.payload.level, reset_less=True)
        m.d.sync += level.eq(Mux(links[_SUMMED + 1], 0, level + exceeds))
        return level
