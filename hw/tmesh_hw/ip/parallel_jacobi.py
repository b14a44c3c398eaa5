"""`tmesh verilog 'parallel-jacobi n=8'`: the eigensolver with the shortest latency."""

from typing import Any

from amaranth import Cat, Module, Signal

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import bounds, parallel_jacobi
from tmesh.core.tensor.golden.jacobi import Spectrum
from tmesh.core.tensor.golden.parallel_jacobi import STEPS, count_fine_bits
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh_hw.blocks import Queue
from tmesh_hw.eigen.parallel.lane import ParallelLane
from tmesh_hw.eigen.parallel.schedule import StepSchedule
from tmesh_hw.eigen.parallel.store import BlockStore
from tmesh_hw.ip.pace import Pace
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.tensor.sorted_reader import SortedReader


def count_cycles(form: JacobiForm, steps: int, gaps: int = 0) -> Pace:
    """Return the interval and the latency of a `ParallelJacobiBlock` for matrices of `steps`.

    `gaps` counts the idle cycles among the numbers of each matrix.
    """
    schedule = StepSchedule(form)
    first_step = ParallelLane.LOADING + schedule.period - schedule.pivot_turns[0]
    emptied = first_step + steps * schedule.period + len(schedule.matrix_turns)
    reading, lag = SortedReader.count_cycles(form, BlockStore.READ_LATENCY)
    return Pace(max(emptied + 1 + form.n**2 + gaps, reading), emptied + lag + Queue.latency)


class ParallelJacobiBlock(WordSolver):
    """Diagonalises one Hermitian n×n matrix at a time with 48 products a cycle, until it converges.

    Parameters
    ----------
    n: the size, 2 to 8. f: the input's fraction bits, 16 to 20.
    vectors: whether results have eigenvectors.
    """

    family = "parallel-jacobi"
    capacity = BlockStore.SLOTS

    def __init__(self, *, n: int = 4, f: int = 16, vectors: bool = True) -> None:
        count_fine_bits(f)  # `JacobiForm` would name the wider range of `tensor-jacobi`
        form = JacobiForm(n, f, vectors)
        self.schedule = StepSchedule(form)
        self._store = BlockStore(self.schedule)
        self.interval, self.latency = count_cycles(form, max(STEPS[n]))
        self.limits = bounds.PARALLEL_JACOBI[n]
        self.typical_errors = bounds.TYPICAL_PARALLEL_JACOBI[n]
        self.dynamic_range = bounds.PARALLEL_JACOBI_RANGE[f]
        super().__init__(form, SortedReader(store=self._store.layout, lanes=1))

    def solve_matrices(self, x: IntArray) -> Spectrum:
        """Run `parallel_jacobi.eigh` on the matrices `x` (m, n, n, 2)."""
        return parallel_jacobi.eigh(x, self.form.f, vectors=self.form.vectors)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.lane = lane = ParallelLane(self.schedule)
        m.submodules.store = store = self._store
        reader = self._add_reader(m)
        m.d.comb += [
            lane.i.payload.eq(self.i.payload),
            lane.i.valid.eq(self.i.valid & self.i.ready),
            store.leaves.eq(lane.leaves),
            store.block.eq(lane.block),
            store.flags.eq(Cat(lane.saturated, lane.unconverged)),
            store.address.eq(reader.address),
            reader.solved.eq(store.solved),
            reader.words[0].eq(store.word),
        ]
        # The lane cannot stall, so a matrix only enters while a slot is free for its result.
        stored = Signal(range(self.capacity + 1))
        is_busy = Signal()
        fills = lane.i.valid & lane.is_last
        m.d.sync += [
            stored.eq(stored + lane.leaves - reader.finished),
            is_busy.eq(fills | (is_busy & ~lane.emptied)),
            self.i.ready.eq(~fills & ~is_busy & (stored != self.capacity)),
        ]
        return m
