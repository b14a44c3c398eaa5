"""The Jacobi eigensolver, for Hermitian 2×2 and 4×4 matrices."""

import itertools
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray, saturate
from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden import jacobi
from tmesh.core.tensor.golden.quads import unpack_hermitian
from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.layouts import NamedArray, pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.jacobi_lane import FORMAT, PAIRS, SLOTS, SUMMARY, JacobiLane
from tmesh_hw.tensor.microcode import PLACES, TASK, JacobiSequencer, compile_microcode

#: One number of a result. Its `place` is four times its quad, plus its column.
SOLVED = struct(number=signed(FORMAT.width), place=range(PLACES), last=1, saturated=1)

#: The cycles from one result's last number to the next one's first, in which the lanes' handshake
#: crosses the chip.
_GAP = 4


class TensorJacobi(wiring.Component):
    """Computes the eigenvalues and eigenvectors of Hermitian matrices, like ``numpy.linalg.eigh``.

    Phase shifts and plane rotations first make a matrix real and tridiagonal (Givens 1954). Ten or
    eleven Jacobi iterations then diagonalise it, each with two rotations. CORDIC finds and applies
    all angles, so the solver has no multiplier. `tmesh.core.tensor.golden.real_jacobi` has the
    algorithm, and the microcode is recorded from that very function.

    Matrices go to the `JacobiLane`s in turn. One sequencer drives all lanes, and each lane's CORDIC
    starts an operation in nearly every cycle. A finished result waits in its lane until it is read
    out, in the order of its eigenvalues.

    Parameters
    ----------
    lanes: 1, 2, 4 or 8.

    Members
    -------
    task: whether the matrices are 2×2, and whether their eigenvectors are wanted. It may change
       only while `idle`, and at least four cycles before the next quad.
    i: pulses of the quads of packed matrices, at most one in three cycles
    accepts: more quads may come. They must stop within twelve cycles after it falls.
    o: pulses of `SOLVED`: the ascending eigenvalues, then the quads of their eigenvectors. The
       columns beyond a 2×2 matrix are zero.
    room: the next result may start; it then takes one cycle for each number
    idle: no matrix is inside
    overrun: a quad or a task came earlier than these rules allow, so results may be wrong. It stays
       high until a reset.

    Timing
    ------
    Each lane takes a 4×4 matrix every 58 cycles, or every 197 with eigenvectors. The latency is
    about 1,050 and 1,600 cycles. Reading a result takes four cycles more than it has numbers, which
    limits 2×2 matrices to one in 8 or 20 cycles.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.jacobi.eigh`. The input is in
    Q(2,16), with ‖X‖₂ < 2, and results have 22 fraction bits. The manual's page on the eigensolver
    has the measured error. If any number reaches ±3, the result is zero and `saturated` is set.

    Resources
    ---------
    On an ECP5, each lane takes 4,000 LUTs, 3,400 flip-flops and 12 block RAMs, and the microcode
    takes 4 block RAMs.
    """

    def __init__(self, *, lanes: int) -> None:
        self.lanes = check_choice("lanes", lanes, (1, 2, 4, 8))
        super().__init__(
            {
                "task": In(TASK),
                "i": In(pulses(QUAD)),
                "accepts": Out(1),
                "o": Out(pulses(SOLVED)),
                "room": In(1),
                "idle": Out(1, init=1),
                "overrun": Out(1),
            }
        )

    def interval(self, small: bool = False, vectors: bool = False) -> float:
        """Return the cycles between two matrices at full throughput."""
        program = compile_microcode().programs[small + 2 * vectors]
        return max(program.interval / self.lanes, _count_numbers(small, vectors) + _GAP)

    def model(self, matrices: IntArray, vectors: bool) -> jacobi.Spectrum:
        """Return the results for packed `matrices` (..., 4) or (..., 16)."""
        x, _ = saturate(unpack_hermitian(matrices), WIDTH)  # only the unread triangle can clip
        return jacobi.eigh(x, FRACTION, vectors=vectors)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.sequencer = sequencer = JacobiSequencer()
        lanes = [JacobiLane() for _ in range(self.lanes)]
        control = add_delays(m, sequencer.o, 1, reset_less=True)[-1]
        # A stop takes some cycles to reach the lanes. No matrix may enter a pass that it cuts off.
        keeps_running = delay_pulse(m, sequencer.runs, sequencer.latency).all()
        m.d.sync += control.row.admit.eq(sequencer.o.row.admit & keeps_running)
        for number, lane in enumerate(lanes):
            m.submodules[f"lane{number}"] = lane
            m.d.comb += lane.control.eq(control)
        task = add_delays(m, self.task, 1, reset_less=True)[-1]
        enters = self._deal_matrices(m, lanes, task)
        leaves = self._read_results(m, lanes, task)

        # Each lane keeps four slots for the quads that come after `accepts` has fallen.
        inside = Signal(range(self.lanes * SLOTS + 1))
        has_slots = Signal()
        m.d.sync += [
            inside.eq(inside + enters - leaves),
            has_slots.eq(inside < self.lanes * (SLOTS - 4) - 6),
            self.accepts.eq(has_slots & Cat(lane.is_hungry for lane in lanes).any()),
            sequencer.runs.eq(inside != 0),
            self.idle.eq((inside == 0) & ~enters & ~self.i.valid),
        ]
        m.d.comb += sequencer.task.eq(task)
        self._detect_overrun(m, task)
        return m

    def _detect_overrun(self, m: Module, previous_task: Any) -> None:
        """Raise `overrun` if the sender breaks a rule of `i`, `accepts` or `task`."""
        changes = self.task != previous_task
        is_early = delay_pulse(m, self.i.valid, 2)[1:].any() | delay_pulse(m, changes, 3).any()
        is_full = delay_pulse(m, ~self.accepts, 12).all()
        with m.If((self.i.valid & (is_early | is_full)) | (changes & ~self.idle)):
            m.d.sync += self.overrun.eq(1)

    def _deal_matrices(self, m: Module, lanes: list[JacobiLane], task: Any) -> Value:
        """Give each matrix to the next lane. Return a pulse for each matrix."""
        quad = Signal(QUAD, reset_less=True)
        turn = Signal(len(lanes), init=1)
        count = Signal(2)
        ends = Signal()
        m.d.sync += [quad.eq(self.i.payload), ends.eq(self.i.valid & (task.small | count.all()))]
        with m.If(self.i.valid & ~task.small):
            m.d.sync += count.eq(count + 1)
        with m.If(ends):
            m.d.sync += turn.eq(turn.rotate_left(1))
        for lane, is_next in zip(lanes, turn, strict=True):
            m.d.sync += lane.i.valid.eq(self.i.valid & is_next)
            m.d.comb += lane.i.payload.eq(quad)
        return ends

    def _read_results(self, m: Module, lanes: list[JacobiLane], task: Any) -> Value:
        """Read each lane's next result in turn. Return a pulse for each result that has left."""
        position = Signal(struct(lane=range(len(lanes)), slot=range(SLOTS)))
        offers = [add_delays(m, Cat(lane.o.payload, lane.o.valid), 1)[-1] for lane in lanes]
        offer = Signal(struct(summary=SUMMARY, valid=1))
        starts = Signal()
        reading = Signal()
        place = Signal(range(PLACES))
        is_last = Signal()
        penultimate = Signal.like(place)
        recent = delay_pulse(m, starts | reading, _GAP - 2)
        m.d.sync += [
            offer.eq(Array(offers)[position.lane]),
            penultimate.eq(
                Array(_count_numbers(n % 2, n // 2) - 2 for n in range(4))[task.as_value()]
            ),
            starts.eq(offer.valid & self.room & ~recent.any()),
            reading.eq(starts | (reading & ~is_last)),
            place.eq(Mux(reading, place + 1, 0)),
            is_last.eq(reading & (place == penultimate)),
        ]
        for number, lane in enumerate(lanes):
            m.d.sync += lane.o.ready.eq(starts & (position.lane == number))
        with m.If(starts):
            m.d.sync += position.eq(position.as_value() + 1)
        source, summary = hold(m, position, starts), hold(m, offer.summary, starts)

        tag = Signal(struct(place=place.shape(), last=1, saturated=1, lane=position.lane.shape()))
        m.d.comb += tag.eq(Cat(place, is_last, summary.saturated, source.lane))
        tags = add_delays(m, tag, JacobiLane.READ_LATENCY + 2, reset_less=True)
        columns, slot = sort_columns(m, summary.is_less), add_delays(m, source.slot, 1)[-1]
        address = Signal.like(lanes[0].address, reset_less=True)
        wanted = tags[1].place
        m.d.sync += address.eq(Cat(columns[wanted[:2]], wanted[2:], slot))
        m.d.comb += [lane.address.eq(address) for lane in lanes]

        arrived = tags[-1]
        is_kept = Signal()
        result = Signal(SOLVED, reset_less=True)
        number = Array(lane.number for lane in lanes)[arrived.lane]
        m.d.sync += [
            is_kept.eq(~tags[-2].saturated & ~(task.small & tags[-2].place[1])),
            result.eq(Cat(number & is_kept.replicate(FORMAT.width), arrived.as_value())),
        ]
        valid = delay_pulse(m, reading, len(tags))[-1]
        m.d.comb += [self.o.payload.eq(result), self.o.valid.eq(valid)]
        return valid & result.last


def _count_numbers(small: int, vectors: int) -> int:
    """Count the numbers of a result: a quad of eigenvalues, and perhaps those of the vectors."""
    return (16 if small else PLACES) if vectors else 4


def sort_columns(m: Module, is_less: Value) -> Any:
    """Return a register that lists the columns by ascending eigenvalue, from their comparisons."""
    columns = Signal(NamedArray(2, 4), reset_less=True)
    with m.Switch(is_less):
        for order in itertools.permutations(range(4)):
            with m.Case(
                sum((order.index(j) < order.index(i)) << k for k, (i, j) in enumerate(PAIRS))
            ):
                m.d.sync += columns.eq(columns.shape().const(order))
        with m.Default():
            m.d.sync += columns.eq(0)
    return columns
