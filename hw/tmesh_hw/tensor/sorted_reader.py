"""Reads an eigensolver's results from its lanes, in the order of their eigenvalues."""

import dataclasses
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold


def count_numbers(form: JacobiForm) -> int:
    """Count the numbers of a result: its eigenvalues, perhaps its eigenvectors, and its flags."""
    return form.n + 2 * form.n**2 * form.vectors + 1


@dataclasses.dataclass(frozen=True)
class ResultStore:
    """The layout of a lane's memory, which holds `slots` results, and answers after `latency`.

    A result has a column for each eigenvalue, which lies in line 0. Part p of its eigenvector's
    component i lies in line 2 (i + 1) + p. If the eigenvectors `start_real`, it lies in line
    2 i + p instead, and component 0 in line 1. Each eigenvalue carries the flags.
    """

    form: JacobiForm
    slots: int
    latency: int
    start_real: bool

    @property
    def place(self) -> data.StructLayout:
        """The layout of a number's place in its result."""
        lines = 2 * (self.form.n + (not self.start_real)) if self.form.vectors else 1
        return struct(column=range(self.form.n), line=range(lines))

    @property
    def address(self) -> data.StructLayout:
        """The layout of a number's place and slot."""
        return struct(place=self.place, slot=range(self.slots))

    @property
    def word(self) -> data.StructLayout:
        """The layout of a number, which has four integer bits, and of its flags."""
        return struct(number=4 + self.form.result_fraction, saturated=1, unconverged=1)


class SortedReader(wiring.Component):
    """Sorts a result's eigenvalues by insertion, and then reads the whole result in that order.

    Parameters
    ----------
    store: that of the lanes. lanes: their number.

    Members
    -------
    solved: a pulse for each result of each lane. The lanes are read in turn.
    address: the place and the slot to read in all lanes. words: their answers.
    o: pulses of ``{number, last: 1}``: the ascending eigenvalues, perhaps the matrix of their
       eigenvectors row by row, and a `last` number with the flags. That is 2 for an unconverged
       result, and 1 for a saturated one, whose other numbers are zero.
    room: the receiver can take another `latency` numbers
    finished: a pulse for each slot that is free again
    """

    #: The cycles that the registers of an address and of its word add to the store's latency.
    _REGISTERS = 2

    #: The cycles in which a fetched eigenvalue is compared, ranked and inserted.
    _SORTING = 3

    def __init__(self, *, store: ResultStore, lanes: int) -> None:
        self._store = store
        self._lanes = lanes
        self._n = store.form.n
        self._fetch = store.latency + self._REGISTERS
        self.latency = self._fetch + 1
        width = store.word["number"].width
        super().__init__(
            {
                "solved": In(lanes),
                "address": Out(store.address),
                "words": In(store.word).array(lanes),
                "o": Out(pulses(struct(number=signed(width), last=1))),
                "room": In(1),
                "finished": Out(1),
            }
        )

    @classmethod
    def count_cycles(cls, form: JacobiForm, read_latency: int) -> tuple[int, int]:
        """Return the cycles that a result takes, and those from `solved` to its first number."""
        fetch = read_latency + cls._REGISTERS
        sorting = form.n + fetch + cls._SORTING
        return 1 + sorting + count_numbers(form), 3 + sorting + fetch + 1

    def elaborate(self, platform: Any) -> Module:
        m, n = Module(), self._n
        position = Signal(struct(lane=range(self._lanes), slot=range(self._store.slots)))
        starts = Signal()
        is_busy = Signal()
        reading = Signal()
        has_result = self._count_results(m, starts)
        m.d.comb += starts.eq(has_result & ~is_busy)
        since = delay_pulse(m, starts, n + self._fetch + self._SORTING)
        reads = reading & self.room
        rank, line, is_zero, is_last = self._walk_result(m, reads)
        with m.If(starts):
            m.d.sync += is_busy.eq(1)
        with m.If(since[-1]):
            m.d.sync += reading.eq(1)
        with m.If(reads & is_last):
            m.d.sync += [reading.eq(0), is_busy.eq(0), position.eq(position.as_value() + 1)]

        word = Signal.like(self.words[0], reset_less=True)
        lane = add_delays(m, position.lane, self._fetch - 1, reset_less=True)[-1]
        m.d.sync += word.eq(Array(each.as_value() for each in self.words)[lane])
        columns, saturated = self._sort_values(m, word, since[1 + self._fetch :])
        unsorted = Signal(range(n), reset_less=True)
        m.d.sync += [
            unsorted.eq(Mux(starts, 0, unsorted + 1)),
            self.address.place.column.eq(Mux(reading, Array(columns)[rank], unsorted)),
            self.address.place.line.eq(line),
            self.address.slot.eq(position.slot),
            self.finished.eq(reads & is_last),
        ]

        unconverged = hold(m, word.unconverged, since[1 + self._fetch])
        flags = Mux(is_last, Cat(saturated, unconverged & ~saturated), 0)
        tag = Signal(struct(is_zero=1, last=1, flags=2))
        m.d.comb += tag.eq(Cat(is_zero | is_last | saturated, is_last, flags))
        arrived = add_delays(m, tag, self._fetch, reset_less=True)[-1]
        result = Signal.like(self.o.payload, reset_less=True)
        m.d.sync += [
            result.number.eq(Mux(arrived.is_zero, arrived.flags, word.number)),
            result.last.eq(arrived.last),
        ]
        m.d.comb += [
            self.o.payload.eq(result),
            self.o.valid.eq(delay_pulse(m, reads, self.latency)[-1]),
        ]
        return m

    def _count_results(self, m: Module, starts: Value) -> Value:
        """Return a register that tells whether the lane whose turn it is has a result."""
        counts = [Signal(range(self._store.slots + 1), name="count") for _ in range(self._lanes)]
        turn = Signal(self._lanes, init=1)
        has_result = Signal()
        with m.If(starts):
            m.d.sync += turn.eq(turn.rotate_left(1))
        for count, solved, is_next in zip(counts, self.solved, turn, strict=True):
            m.d.sync += count.eq(count + solved - (starts & is_next))
        m.d.sync += has_result.eq((Cat(count != 0 for count in counts) & turn).any())
        return has_result

    def _walk_result(self, m: Module, advances: Value) -> tuple[Value, Value, Value, Value]:
        """Return the rank of the next number's column, its line, and if it is zero or the last."""
        n, vectors = self._n, self._store.form.vectors
        rank = Signal(range(n))
        row = Signal(range(n))
        is_imaginary = Signal()
        in_vectors = Signal()
        is_last = Signal()
        with m.If(advances):
            with m.If(is_last):
                m.d.sync += is_last.eq(0)
            with m.Elif(in_vectors & ~is_imaginary):
                m.d.sync += is_imaginary.eq(1)
            with m.Elif(rank != n - 1):
                m.d.sync += [rank.eq(rank + 1), is_imaginary.eq(0)]
            with m.Else():
                ends = in_vectors & (row == n - 1) if vectors else 1
                m.d.sync += [
                    rank.eq(0),
                    is_imaginary.eq(0),
                    row.eq(Mux(ends, 0, row + in_vectors)),
                    in_vectors.eq(Mux(ends, 0, 1)),
                    is_last.eq(ends),
                ]
        if not self._store.start_real:
            return rank, Cat(is_imaginary, row + in_vectors), C(0), is_last
        line = Cat(is_imaginary | (in_vectors & (row == 0)), row)
        return rank, line, is_imaginary & (row == 0), is_last

    def _sort_values(self, m: Module, word: Any, since: Value) -> tuple[list[Signal], Value]:
        """Return registers with the columns by ascending eigenvalue, and with the result's flag.

        Bit k of `since` is high while `word` has eigenvalue k. Equal values keep their order.
        """
        n = self._n
        value, *earlier = add_delays(m, word.number.as_signed(), n - 1, reset_less=True)
        # The sign of a difference is one carry chain; a comparison would become two.
        follows = Signal(n - 1, reset_less=True)
        is_present = Signal(n - 1, reset_less=True)
        rank = Signal(range(n), reset_less=True)
        column = Signal(range(n), reset_less=True)
        inserts = Signal()
        saturated = Signal(reset_less=True)
        m.d.sync += [
            follows.eq(Cat(~(value - each)[-1] for each in earlier)),
            is_present.eq(Mux(since[0], 0, Cat(1, is_present))),
            rank.eq(sum(follows & is_present)),
            column.eq(Mux(since[1], 0, column + 1)),
            inserts.eq(since[1 : n + 1].any()),
        ]
        with m.If(since[:n].any()):
            m.d.sync += saturated.eq(word.saturated | (saturated & ~since[0]))
        columns = [Signal(range(n), name=f"column{k}", reset_less=True) for k in range(n)]
        for k, (register, lower) in enumerate(zip(columns, [column, *columns], strict=False)):
            with m.If(inserts & rank.matches(*range(k + 1))):
                m.d.sync += register.eq(Mux(rank == k, column, lower))
        return columns, saturated
