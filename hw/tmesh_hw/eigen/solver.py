"""Eigenvalues and eigenvectors of Hermitian matrices by cyclic Jacobi."""

import itertools
from collections.abc import Sequence
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import wiring
from amaranth.lib.memory import Memory

from tmesh.core.golden import jacobi
from tmesh.core.golden.cordic import CordicFormat
from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.eigen.ports import solver_ports
from tmesh_hw.eigen.real_lane import RealLane
from tmesh_hw.eigen.ring import JacobiRing
from tmesh_hw.eigen.schedule import Schedule
from tmesh_hw.eigen.sort import LEVEL, sorted_pairs
from tmesh_hw.numbers import onehot_mux, round_shift
from tmesh_hw.vendor import vendor_of


class HermitianJacobi(wiring.Component):
    """Computes the eigenvalues and eigenvectors of Hermitian matrices, like ``numpy.linalg.eigh``.

    Eigenvalues are ascending, and eigenvectors are columns with an arbitrary phase. Results keep
    the order of the inputs.

    The algorithm is cyclic Jacobi in parallel order: each step zeroes n/2 off-diagonal pairs, and
    n−1 steps visit them all. This cycle repeats for a fixed total of 1, 10 or 49 steps for n = 2, 4
    or 8. With eigenvectors, the total is 1, 12 or 56. With ``i.small``, only the top left 2×2 block
    is solved, in one step.

    In arithmetic version 1, a step of a 4×4 matrix is 11 CORDIC operations, or 35 with
    eigenvectors. Matrices loop through pipelines of up to four CORDIC units, on a fixed schedule.
    All matrices in a pipeline have the same mode: ``i.small``, and whether eigenvectors are
    computed. A matrix of another mode waits at the input until the pipeline is empty.

    Version 2 makes the matrix real first, and allows only n = 2 or 4. A whole 4×4 matrix then takes
    58 operations, or 194 with eigenvectors. Each CORDIC unit works in a separate
    `tmesh_hw.eigen.real_lane.RealLane`.

    The input x is in Q(2, f), with ‖x‖₂ < 2, and only its upper triangle is read. Eigenvalues have
    f+6 fraction bits and are not rounded; eigenvectors are rounded half to even to Q(2, f). If a
    diagonal entry reaches ±3 during the iteration, `saturated` is set and the result is zero. With
    ``i.small``, the unused eigenvalue outputs hold the largest representable number.

    Parameters
    ----------
    f: fraction bits of Q(2, f). n: 2, 4 or 8. cordics: CORDIC units: 1, 2, 4 or 8.
    iterative: one iterative CORDIC, one matrix at a time. vectors: build the eigenvector logic.
    carry: shape of data forwarded with the result. arithmetic: the version, 1 or 2.
    compact: an iterative solver of version 1 gets fewer registers, for the same bits and cycles
       at a lower clock.

    Members
    -------
    i: stream of ``{x: n×n Complex(f+2), small: 1, vectors: 1, carry}``; an iterative solver, or one
       of version 2, skips the eigenvectors when ``vectors`` is low
    o: stream of ``{values: n × signed(f+10), vectors: n×n Complex(f+2), saturated: 1, carry}``,
       without ``vectors`` if the solver was built without the eigenvector logic
    """

    def __init__(
        self,
        *,
        f: int,
        n: int,
        cordics: int,
        iterative: bool = False,
        vectors: bool = False,
        carry: ShapeLike = 0,
        arithmetic: int = 1,
        compact: bool = False,
    ) -> None:
        self.format = CordicFormat(f)
        self.n = check_choice("n", n, jacobi.STEPS)
        self.cordics = check_choice("cordics", cordics, (1, 2, 4, 8))
        if iterative and cordics != 1:
            raise InvalidInput(f"an iterative solver has one cordic, not {cordics!r}")
        self.arithmetic = jacobi.check_arithmetic(arithmetic, self.n)
        self._lanes: Sequence[_Lane | RealLane]
        if self.arithmetic >= 2:
            self._lanes = [
                RealLane(f=f, n=n, iterative=iterative, vectors=vectors, carry=carry)
                for _ in range(cordics)
            ]
        else:
            units = min(cordics, 2 if n == 2 and not vectors else 4)
            compact &= iterative
            rings = [
                JacobiRing(
                    f=f, n=n, units=units, iterative=iterative, vectors=vectors, compact=compact
                )
                for _ in range(cordics // units)
            ]
            self._lanes = [_Lane(ring, carry) for ring in rings]
            for k, ring in enumerate(rings):  # each takes matrices while another one does not
                ring.first = k * ring.timing.schedule.interval // len(rings)
        self.iterative, self.vectors = iterative, vectors
        super().__init__(dict(self._lanes[0].signature.members.items()))

    @property
    def schedule(self) -> Schedule:
        """The timetable of a Jacobi step: which CORDIC unit runs each operation, and when.

        Raises `NotSupported` for ``arithmetic=2``, whose solver runs microcode instead.
        """
        lane = self._lanes[0]
        if isinstance(lane, RealLane):
            raise NotSupported("a solver of version 2 has programs, not the schedule of a step")
        return lane.ring.timing.schedule

    def interval(self, small: bool = False, vectors: bool = False) -> float:
        """Return the clock cycles between two input matrices at full throughput.

        small: only the top left 2×2 block is solved. vectors: eigenvectors are wanted.
        """
        interval = self._lanes[0].interval(small, vectors and self.vectors)
        # There is one input for all lanes.
        return interval if self.iterative else max(1, interval / len(self._lanes))

    def latency(self, small: bool = False, vectors: bool = False) -> int:
        """Return the clock cycles from accepting a matrix to offering its sorted eigenvalues.

        small: only the top left 2×2 block is solved. vectors: eigenvectors are wanted.
        """
        return self._lanes[0].latency(small, vectors and self.vectors)

    def model(self, x: IntArray, vectors: bool = True) -> jacobi.Spectrum:
        """Compute in software the exact eigenvalues that the hardware gives for the matrices `x`.

        `x` holds fixed-point integers, (..., n, n, 2), with real and imaginary parts last. The
        result also has eigenvectors if `vectors` is true and the solver was built with them. To
        model the hardware's 2×2 mode, ``i.small``, pass only each matrix's top left 2×2 block.
        """
        wanted = vectors and self.vectors
        return jacobi.eigh(x, self.format.f, vectors=wanted, arithmetic=self.arithmetic)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        for k, lane in enumerate(self._lanes):
            m.submodules[f"lane{k}"] = lane
        count = len(self._lanes)
        if count == 1:
            wiring.connect(m, wiring.flipped(self.i), self._lanes[0].i)
            wiring.connect(m, self._lanes[0].o, wiring.flipped(self.o))
            return m
        # Commands and results take turns.
        into, out_of = Signal(range(count)), Signal(range(count))
        for turn, port in ((into, self.i), (out_of, self.o)):
            with m.If(port.valid & port.ready):
                m.d.sync += turn.eq(Mux(turn == count - 1, 0, turn + 1))
        for k, lane in enumerate(self._lanes):
            m.d.comb += lane.i.payload.eq(self.i.payload)
            with m.If(into == k):
                m.d.comb += [lane.i.valid.eq(self.i.valid), self.i.ready.eq(lane.i.ready)]
            with m.If(out_of == k):
                m.d.comb += [
                    self.o.payload.eq(lane.o.payload),
                    self.o.valid.eq(lane.o.valid),
                    lane.o.ready.eq(self.o.ready),
                ]
        return m


class _Lane(wiring.Component):
    """One complete eigensolver pipeline: a `JacobiRing`, a sorting network and an output queue.

    The queue has room for every matrix in flight, so the pipeline never stalls.
    """

    def __init__(self, ring: JacobiRing, carry: ShapeLike) -> None:
        self.ring, n, vectors = ring, ring.n, ring.vectors
        self.n, self.format, self.vectors = n, self.ring.format, vectors
        self._carry = carry
        #: One register before the sorting.
        self._sorting = 1 + LEVEL * n
        #: Extra cycles with eigenvectors: the n eigenpairs leave the sorting network one by one,
        #: through three registers and a fourth at the end.
        self._columns = n + 3 if vectors else 0
        behind = (self._sorting + self._columns + 4) // self.ring.timing.schedule.interval
        self._room = self.ring.timing.in_flight + behind + 3
        super().__init__(solver_ports(self.format, n, vectors, carry))

    def interval(self, small: bool, vectors: bool) -> int:
        """Return the cycles between two input matrices at full throughput.

        small: the matrices are 2×2. vectors: their eigenvectors are wanted.
        """
        timing = self.ring.timing
        step = timing.shortest(small, vectors) if timing.iterative else timing.schedule.interval
        return timing.steps(small, vectors) * step

    def latency(self, small: bool, vectors: bool) -> int:
        """Return the clock cycles from accepting a matrix to offering its sorted eigenvalues.

        small: only the top left 2×2 block is solved. vectors: eigenvectors are wanted.
        """
        return self.ring.timing.latency(small, vectors) + self._sorting + self._columns + 2

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.ring = ring = self.ring
        # Nothing enters the ring without a place in the queue, so its writing needs no gates.
        places = Signal(range(self._room + 1), init=self._room)
        enters, leaves, left, room = Signal(), Signal(), Signal(), Signal()
        m.d.sync += room.eq(places > 1)  # one may have entered in this cycle
        m.d.comb += [
            ring.i.valid.eq(self.i.valid & room),
            self.i.ready.eq(ring.i.ready),
            ring.i.payload.x.eq(self.i.payload.x),
            ring.i.payload.small.eq(self.i.payload.small),
            ring.i.payload.vectors.eq(self.i.payload.vectors),
            enters.eq(ring.i.ready),
            leaves.eq(self.o.valid & self.o.ready),
        ]
        m.d.sync += [left.eq(leaves), places.eq(places - enters + left)]

        depth = 1 << self._room.bit_length()
        pairs, arrived, saturated = self._sort_values(m)
        valid = arrived[self._sorting - 1 :]
        carry, o, valids = Value.cast(self.i.payload.carry), self.o.payload, []
        # A queue for each value, with its control: shared control would need wires everywhere.
        if self.vectors:
            pair, arrives = self._serialise_pairs(m, platform, pairs, arrived, saturated)
            valids.append(self._collect(m, depth, pair, arrives))
        else:
            for k, (value, _) in enumerate(pairs):
                ending = _add_pointer(m, depth, valid[0])
                of = o["values"][k]
                valids.append(_add_queue(m, ending, ending, value, Value.cast(of), self.o.ready))
        ending = _add_pointer(m, depth, valid[0])
        leaves_too = self.o.ready & valids[0]
        valids.append(_add_queue(m, ending, ending, saturated, Value.cast(o.saturated), leaves_too))
        if len(carry):
            entering, ending = _add_pointer(m, depth, enters), _add_pointer(m, depth, valid[0])
            _add_queue(m, entering, ending, carry, Value.cast(o.carry), leaves_too)
        m.d.comb += self.o.valid.eq(valids[0])
        return m

    def _sort_values(self, m: Module) -> tuple[list[tuple[Value, Value]], Value, Value]:
        """Add the network that sorts a matrix's eigenvalues after the Jacobi iteration.

        Return three things:

        - The (eigenvalue, position before sorting) pairs, in ascending order.
        - Delayed valid bits: bit k is high k + 1 cycles after the iteration outputs a result.
        - A flag that says whether the iteration overflowed, delayed to match the sorted pairs.
        """
        n, delay, o = self.n, self._sorting, self.ring.o
        largest = (1 << (self.format.width - 1)) - 1
        order = jacobi.order(n)
        unused = [order.index(i) for i in range(2, n)]
        values = []
        for k in range(n):
            value = Signal(signed(self.format.width), name=f"unsorted{k}", reset_less=True)
            small = o.small if k in unused else C(0)
            m.d.sync += value.eq(Mux(o.saturated, 0, Mux(small, largest, o["values"][k])))
            values.append(value)
        pairs = sorted_pairs(m, values)
        valid, saturated = Signal(delay + n), Signal(delay)
        m.d.sync += [
            valid.eq(Cat(self.ring.o_valid, valid)),
            saturated.eq(Cat(o.saturated, saturated)),
        ]
        return pairs, valid, saturated[-1]

    def _serialise_pairs(
        self,
        m: Module,
        platform: Any,
        pairs: list[tuple[Value, Value]],
        arrived: ValueLike,
        saturated: ValueLike,
    ) -> tuple[Signal, Value]:
        """Add logic that outputs a matrix's sorted eigenvalues one per cycle, with eigenvectors.

        Return a register that holds one eigenvalue and its rounded eigenvector, and a bit that is
        high while that register is valid.
        """
        n, f, interval = self.n, self.format.f, self.ring.timing.schedule.interval
        vectors = self.ring.o.vectors
        # The ring's own register may change before the last column is read.
        for level in range(1, -(-(self._sorting + 1 + n) // interval)):
            register = Signal.like(vectors, name=f"vectors{level}", reset_less=True)
            with m.If(arrived[level * interval - 2]):
                m.d.sync += register.eq(vectors)
            vectors = register

        turns = list(arrived[self._sorting - 1 :][:n])
        # One copy of the select per part of a column, to limit fan-out.
        origin = onehot_mux(turns, [position for _, position in pairs])
        origins = zip(
            *(
                vendor_of(platform).duplicate_register(m, bit, 2 * n, name=f"origin{k}_")
                for k, bit in enumerate(origin)
            ),
            strict=True,
        )
        value = Signal(signed(self.format.width), reset_less=True)
        following = Signal.like(value)
        is_zero, is_pair = Signal(2, reset_less=True), Signal(3)
        m.d.sync += [
            value.eq(onehot_mux(turns, [v for v, _ in pairs])),
            following.eq(value),
            is_zero.eq(Cat(saturated, is_zero)),
            is_pair.eq(Cat(Cat(turns).any(), is_pair)),
        ]
        shift, column = self.format.fraction - f, []
        parts = itertools.product(range(n), ("re", "im"))
        for (i, part), bits in zip(parts, origins, strict=True):
            chosen = Signal(signed(self.format.width), name=f"column_{part}{i}", reset_less=True)
            m.d.sync += chosen.eq(Array(vectors[i][j][part] for j in range(n))[Cat(bits)])
            rounded = round_shift(chosen, shift)[: f + 2]
            column.append(rounded & ~is_zero[1].replicate(f + 2))

        whole = Cat(following, *column)
        pair = Signal(len(whole), reset_less=True)
        m.d.sync += pair.eq(whole)
        return pair, is_pair[2]

    def _collect(self, m: Module, depth: int, pair: Value, arrives: ValueLike) -> Value:
        """Add a FIFO that gathers a matrix's eigenvalues and eigenvectors into the output port.

        `pair` holds one eigenvalue and its eigenvector in each cycle in which `arrives` is high.
        The FIFO has room for `depth` matrices. Return a bit that is high when the output port holds
        the complete result of a matrix.
        """
        n, f = self.n, self.format.f
        memory = Memory(
            shape=len(pair), depth=n * depth, init=[], attrs={"ram_style": "distributed"}
        )
        m.submodules.pairs = memory
        write, read = memory.write_port(), memory.read_port(domain="comb")
        entering, ending = (_add_pointer(m, n * depth, arrives) for _ in range(2))
        leaving = Signal(range(n * depth))
        m.d.comb += [
            write.addr.eq(entering),
            write.data.eq(pair),
            write.en.eq(1),
            read.addr.eq(leaving),
        ]
        # One-hot: the next pair to leave the queue. Pair 0 may also load while the result is taken.
        turn, there, waiting = Signal(n, init=1, attrs={"keep": 1}), Signal(), Signal()
        begins = there & self.o.ready
        now = Cat(turn[0] | begins, turn[1:])
        moves = waiting & now.any()
        leaves = leaving + 1
        m.d.sync += [
            leaving.eq(Mux(moves, leaves, leaving)),
            waiting.eq(Mux(moves, ending != leaves[: len(ending)], ending != leaving)),
        ]
        with m.If(moves):
            m.d.sync += [turn.eq(Cat(C(0, 1), now)), there.eq(now[-1])]
        with m.Elif(begins):
            m.d.sync += [turn.eq(1), there.eq(0)]
        o, width = Signal.like(self.o.payload, reset_less=True), self.format.width
        m.d.comb += [self.o.payload[name].eq(o[name]) for name in ("values", "vectors")]
        for k in range(n):
            with m.If(now[k]):
                m.d.sync += o["values"][k].eq(read.data[:width])
                for place, (i, part) in enumerate(itertools.product(range(n), ("re", "im"))):
                    entry = read.data[width:].word_select(place, f + 2)
                    m.d.sync += o.vectors[i][k][part].eq(entry)
        return there


def _add_pointer(m: Module, depth: int, moves: ValueLike) -> Value:
    """Return a queue pointer that advances after each cycle in which `moves` is high."""
    place = Signal(range(depth), attrs={"keep": 1})
    m.d.sync += place.eq(place + moves)
    return place


def _add_queue(
    m: Module,
    entering: ValueLike,
    ending: ValueLike,
    value: ValueLike,
    of: ValueLike,
    ready: ValueLike,
) -> Value:
    """Add a FIFO whose caller controls when words enter it and when they become readable.

    Return a bit that is high while the FIFO's output holds a word.

    value: the input word, which is written to the address `entering` in every cycle.
    entering: the write pointer. The caller advances it to keep the word just written.
    ending: the address after the last readable word. The caller advances it to make one more stored
       word readable.
    of: the signal to drive with the registered output word.
    ready: high when the consumer takes the output word, which removes it from the FIFO.
    """
    # The memory is distributed, because a block memory would be slower. `keep` stops synthesis
    # from merging the control of parallel queues.
    depth = 1 << len(ending)
    memory = Memory(shape=len(value), depth=depth, init=[], attrs={"ram_style": "distributed"})
    m.submodules += memory
    write, read = memory.write_port(), memory.read_port(domain="comb")
    leaving, valid = Signal(range(depth), attrs={"keep": 1}), Signal(attrs={"keep": 1})
    register = Signal.like(of, reset_less=True)
    m.d.comb += [write.addr.eq(entering), write.data.eq(value), write.en.eq(1)]
    m.d.comb += [read.addr.eq(leaving), of.eq(register)]
    with m.If(~valid | ready):
        waiting = ending != leaving
        m.d.sync += [valid.eq(waiting), leaving.eq(leaving + waiting), register.eq(read.data)]
    return valid
