"""A lane of the eigensolver of arithmetic 1: a ring, with its sorting and its queues."""

import itertools
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import wiring
from amaranth.lib.memory import Memory

from tmesh.core.tensor.golden import jacobi
from tmesh_hw.eigen.ports import solver_ports
from tmesh_hw.numbers import onehot_mux, round_shift
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.ring.ring import JacobiRing
from tmesh_legacy.hw.ring.sort import LEVEL, sorted_pairs


class RingLane(wiring.Component):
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


def build_lanes(
    *, f: int, n: int, cordics: int, iterative: bool, vectors: bool, carry: ShapeLike, compact: bool
) -> list[RingLane]:
    """Build the lanes of a `tmesh_hw.eigen.HermitianJacobi` with these parameters."""
    units = min(cordics, 2 if n == 2 and not vectors else 4)
    compact &= iterative
    rings = [
        JacobiRing(f=f, n=n, units=units, iterative=iterative, vectors=vectors, compact=compact)
        for _ in range(cordics // units)
    ]
    lanes = [RingLane(ring, carry) for ring in rings]
    for k, ring in enumerate(rings):  # each takes matrices while another one does not
        ring.first = k * ring.timing.schedule.interval // len(rings)
    return lanes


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
