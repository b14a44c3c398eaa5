"""`tmesh verilog 'tensor-jacobi n=8 f=14'`: the Jacobi eigensolver for a size and a format."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import bounds, sized_jacobi
from tmesh.core.tensor.golden.jacobi import Spectrum
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh.support import checks
from tmesh_hw.blocks import Queue
from tmesh_hw.ip.pace import Pace
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.microcode import JacobiSequencer
from tmesh_hw.tensor.sized_lane import SizedLane, SizedMicrocode, schedule_form
from tmesh_hw.tensor.sorted_reader import SortedReader

#: The cycles from a matrix's last number to the start of its pass in an idle lane, and from the end
#: of that pass to the reader.
_HANDOVER = 3 + JacobiSequencer.latency + 2 + SizedMicrocode.LEAD + 3


def count_cycles(form: JacobiForm, lanes: int) -> Pace:
    """Return the `interval` and the `latency` of a `SizedJacobiBlock`."""
    program = schedule_form(form)
    reading, lag = SortedReader.count_cycles(form, SizedLane.READ_LATENCY)
    interval = max(program.interval / lanes, reading, form.n**2)
    return Pace(interval, _HANDOVER + program.done + lag + Queue.latency)


class SizedJacobiBlock(WordSolver):
    """Computes the eigenvalues and eigenvectors of Hermitian n×n matrices, in a fixed time.

    It has the algorithm, the sequencer and the lanes' datapath of `TensorJacobi`, with microcode
    that is recorded and scheduled for its size and format.

    Parameters
    ----------
    n: the size, 2 to 8. f: the input's fraction bits, 8 to 24.
    vectors: whether results have eigenvectors.
    lanes: 1, 2, 4 or 8. They take the matrices in turn.
    """

    family = "tensor-jacobi"

    def __init__(self, *, n: int = 4, f: int = 16, vectors: bool = True, lanes: int = 1) -> None:
        form = JacobiForm(n, f, vectors)
        self.lanes = checks.choice("lanes", lanes, (1, 2, 4, 8))
        self._microcode = SizedMicrocode(form)
        self.interval, self.latency = count_cycles(form, lanes)
        self.capacity = lanes * self._microcode.slots
        self.limits = bounds.SIZED_JACOBI[n]
        self.typical_errors = bounds.TYPICAL_SIZED_JACOBI[n]
        self.dynamic_range = bounds.SIZED_JACOBI_RANGE[f]
        super().__init__(form, SortedReader(store=self._microcode.store, lanes=lanes))

    def solve_matrices(self, x: IntArray) -> Spectrum:
        """Run `sized_jacobi.eigh` on the matrices `x` (m, n, n, 2)."""
        return sized_jacobi.eigh(x, self.form.f, vectors=self.form.vectors)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.sequencer = sequencer = JacobiSequencer(self._microcode)
        reader = self._add_reader(m)
        control = add_delays(m, sequencer.o, 1, reset_less=True)[-1]
        # A stop takes some cycles to reach the lanes. No matrix may enter a pass that it cuts off.
        keeps_running = delay_pulse(m, sequencer.runs, sequencer.latency).all()
        m.d.sync += control.row.admit.eq(sequencer.o.row.admit & keeps_running)
        lanes = [SizedLane(self._microcode) for _ in range(self.lanes)]
        for number, lane in enumerate(lanes):
            m.submodules[f"lane{number}"] = lane
            m.d.sync += reader.solved[number].eq(lane.solved)
            m.d.comb += [
                lane.control.eq(control),
                lane.address.eq(reader.address),
                reader.words[number].eq(lane.word),
            ]
        enters = self._deal_matrices(m, lanes)

        # `inside` counts a matrix after its last number, so the next one needs a spare slot.
        inside = Signal(range(self.capacity + 1))
        m.d.sync += [
            inside.eq(inside + enters - reader.finished),
            self.i.ready.eq(inside < self.capacity - 1),
            sequencer.runs.eq(inside != 0),
        ]
        return m

    def _deal_matrices(self, m: Module, lanes: list[SizedLane]) -> Value:
        """Write each matrix into a slot of the next lane. Return a pulse after each matrix."""
        entry = Signal.like(lanes[0].i.payload, reset_less=True)
        turn = Signal(len(lanes), init=1)
        index = Signal.like(entry.index)
        slot = Signal.like(entry.slot)
        takes, is_last = self.i.valid & self.i.ready, index == self.form.n**2 - 1
        with m.If(takes):
            m.d.sync += index.eq(Mux(is_last, 0, index + 1))
        with m.If(takes & is_last):
            m.d.sync += [turn.eq(turn.rotate_left(1)), slot.eq(slot + turn[-1])]
        m.d.sync += entry.eq(Cat(index, slot, self.i.payload))
        for lane, is_next in zip(lanes, turn, strict=True):
            m.d.sync += lane.i.valid.eq(takes & is_next)
            m.d.comb += [
                lane.i.payload.eq(entry),
                # The lane must not see the matrix before a stop of the sequencer has reached it.
                lane.filled.eq(delay_pulse(m, takes & is_last & is_next, 3)[-1]),
            ]
        return delay_pulse(m, takes & is_last, 1)[-1]
