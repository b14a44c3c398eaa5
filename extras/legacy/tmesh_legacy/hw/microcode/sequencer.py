"""The microcoded engine's datapath: one multiplier, one accumulator, one memory."""

import dataclasses
from typing import Any

from amaranth import Array, Cat, Const, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import word_layout
from tmesh_hw.numbers import round_shift, saturate
from tmesh_legacy.hw.microcode.instruction import (
    DEPTH,
    LAYOUT,
    PAGE,
    Access,
    Flow,
    Operand,
    Operation,
    Register,
)
from tmesh_legacy.hw.microcode.memory import WIDTH, SinglePortMemory
from tmesh_legacy.resident import pauli

#: Bits of the words that the sequencer reads and writes.
LINK = 32

#: Bits of accumulator and divisor, and of a quotient.
ACCUMULATOR, QUOTIENT = 40, 24

#: Operations whose result is that of the adder, or the clipped accumulator.
_ADDING = (
    Operation.SET,
    Operation.ADD,
    Operation.SUBTRACT,
    Operation.NEGATE,
    Operation.ADD_B,
    Operation.SUBTRACT_B,
)
_CLIPPING = (Operation.SATURATE, Operation.SATURATE_SLACK, Operation.CLIP)


@dataclasses.dataclass(frozen=True)
class _State:
    """Signals that several parts of the sequencer share."""

    now: data.View  #: the current instruction
    advance: Signal  #: the instruction executes in this cycle, without waiting
    a: Signal  #: the accumulator
    p: Signal  #: the pointer into the memory
    word: data.View  #: the last input word
    clipped: Signal  #: a value was clipped


class Sequencer(wiring.Component):
    """The processor of the microcoded engine, which runs one instruction per cycle.

    One instruction can both update the accumulator and jump. The processor fetches the next
    instruction while the current one executes, and has no branch stalls or delay slots. The price
    is that a conditional jump tests the accumulator as it was before the instruction. A test for
    zero uses an even older value, from before the preceding instruction.

    Parameters
    ----------
    f: fraction bits of the number format, 8 to 14.
    program: the encoded instructions, see `tmesh_legacy.hw.microcode.instruction`.
    table: the 16-bit constants that the program can read.
    depth: the size of the data memory, in words.
    operator: the size of one gossip operator in that memory, in words.

    Members
    -------
    i, o: the words of commands and of replies, as streams of ``{data: 32, last: 1}``
    """

    def __init__(
        self, *, f: int, program: list[int], table: list[int], depth: int, operator: int
    ) -> None:
        if not 8 <= f <= WIDTH - 2:
            raise InvalidInput(f"f must be from 8 to {WIDTH - 2}, not {f!r}")
        if depth > 1 << WIDTH:
            raise InvalidInput(f"depth must be at most {1 << WIDTH}, not {depth!r}")
        self.f, self.operator = f, operator
        self._program = Memory(shape=LAYOUT.size, depth=_round_up_depth(len(program)), init=program)
        self._table = Memory(shape=signed(WIDTH), depth=_round_up_depth(len(table)), init=table)
        self._memory = SinglePortMemory(depth=depth)
        word = stream.Signature(word_layout(LINK))
        super().__init__({"i": In(word), "o": Out(word)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        state = _State(
            now=Signal(LAYOUT, name="now"),
            advance=Signal(name="advance"),
            a=Signal(signed(ACCUMULATOR), name="a", reset_less=True),
            p=Signal(range(self._memory.depth), name="p", reset_less=True),
            word=Signal(self.i.payload.shape(), name="word", reset_less=True),
            clipped=Signal(name="clipped"),
        )
        constant = self._access(m, state)
        self._accumulate(m, state, self._product(m, state, constant))
        self._flow(m, state)
        return m

    def _access(self, m: Module, state: "_State") -> Value:
        """Add the processor's data memory, address register and read-only table of constants.

        Returns the value that is read from the table.
        """
        m.submodules.memory = memory = self._memory
        m.submodules.table = self._table
        constant = self._table.read_port()
        access, bits = state.now.access, (PAGE - 1).bit_length()
        page = Cat(state.now.immediate[:bits], Const(-1, len(state.p) - bits))
        direct = (access == Access.READ_AT) | (access == Access.WRITE_AT)
        writes = (access == Access.WRITE_NEXT) | (access == Access.WRITE_AT)
        m.d.comb += [
            memory.address.eq(Mux(direct, page, state.p)),
            memory.write.eq(writes),
            memory.enable.eq((access != Access.NONE) & state.advance),
            memory.data.eq(state.a),
            constant.addr.eq(state.p),
            constant.en.eq((access == Access.READ_NEXT) & state.advance),
        ]
        with m.If(state.advance):
            with m.If((access == Access.READ_NEXT) | (access == Access.WRITE_NEXT)):
                m.d.sync += state.p.eq(state.p + 1)
            with m.Elif(state.now.operation == Operation.POINT):
                m.d.sync += state.p.eq(state.a)
        return Value.cast(constant.data)

    def _product(self, m: Module, state: "_State", constant: ValueLike) -> Value:
        """Add the register file and the multiplier, and return the product.

        The product is registered, so its factors are those that the previous instruction selected.
        """
        now, a = state.now, state.a
        constants = {
            Register.ONE: 1,
            Register.UNIT: 1 << self.f,
            Register.OPERATOR: self.operator,
        }
        registers = [
            Const(constants[r], signed(WIDTH))
            if r in constants
            else Signal(signed(WIDTH), name=f"register_{r.name.lower()}", reset_less=True)
            for r in Register
        ]
        store = state.advance & (now.operation == Operation.STORE)
        for r in Register:
            if r not in constants:
                with m.If(store & (now.register == r)):
                    m.d.sync += registers[r].eq(a)
        sources = {
            Operand.MEMORY: self._memory.q,
            Operand.IMMEDIATE: now.immediate.as_signed(),
            Operand.LOW: state.word.data[:WIDTH],
            Operand.HIGH: state.word.data[WIDTH:],
            Operand.TABLE: constant,
            Operand.POINTER: state.p,
            Operand.UNIT: Const(1 << self.f, WIDTH),
        }
        left, right = (Signal(signed(WIDTH), name=name) for name in ("left", "right"))
        m.d.comb += right.eq(Array(registers)[now.register])
        with m.Switch(now.operand):
            for operand, source in sources.items():
                with m.Case(operand):
                    m.d.comb += left.eq(source)
        # The multiplier needs this register: without it, its logic is not timed. An instruction
        # that can wait never has factors whose product is used.
        product = Signal(signed(2 * WIDTH), reset_less=True)
        m.d.sync += product.eq(left * right)
        return product

    def _accumulate(self, m: Module, state: "_State", product: ValueLike) -> None:
        """Add the accumulator, divisor, quotient and cycle counter, and the operations on them."""
        a, operation = state.a, state.now.operation
        b = Signal(signed(ACCUMULATOR), reset_less=True)
        q, n = Signal(QUOTIENT, reset_less=True), Signal(WIDTH, reset_less=True)
        cycles = Signal(2 * LINK)
        m.d.sync += cycles.eq(cycles + 1)

        def among(*operations: Operation) -> Value:
            return Cat(operation == code for code in operations).any()

        # One adder: to zero, A or −A it adds the product or B, or subtracts them.
        divides = operation == Operation.DIVIDE
        addend = Signal(signed(ACCUMULATOR))
        with m.If(among(Operation.SET, Operation.ADD, Operation.SUBTRACT)):
            m.d.comb += addend.eq(product)
        with m.Elif(among(Operation.ADD_B, Operation.SUBTRACT_B, Operation.DIVIDE)):
            m.d.comb += addend.eq(b)
        subtracts = among(Operation.SUBTRACT, Operation.SUBTRACT_B, Operation.DIVIDE)
        negates = operation == Operation.NEGATE
        base = Mux(operation == Operation.SET, 0, a) ^ negates.replicate(len(a)).as_signed()
        flipped = addend ^ subtracts.replicate(len(a)).as_signed()
        total = Signal(signed(ACCUMULATOR))
        m.d.comb += total.eq(base + flipped + (subtracts | negates))
        enough = ~total[-1]
        shift = self.f + 1
        exact, beyond = saturate(a, WIDTH)
        _, far_beyond = saturate(a, WIDTH, pauli.SLACK)

        with m.If(state.advance):
            with m.If(divides):
                m.d.sync += q.eq(Cat(enough, q))
            with m.Elif(operation == Operation.CLEAR_Q):
                m.d.sync += q.eq(0)
            with m.If(operation == Operation.SET_N):
                m.d.sync += n.eq(self._memory.q)
            with m.Elif(operation == Operation.ROOT):
                m.d.sync += n.eq(n << 2)
            with m.If(operation == Operation.CLEAR_CYCLES):
                m.d.sync += cycles.eq(0)
            with m.Switch(operation):
                for operations, value in {
                    _ADDING: total,
                    (Operation.DOUBLE,): a << 1,
                    (Operation.QUADRUPLE,): a << 2,
                    (Operation.HALVE,): a >> 1,
                    (Operation.FLOOR,): a >> shift,
                    (Operation.ROUND,): round_shift(a, shift),
                    _CLIPPING: exact,
                    (Operation.DIVIDE,): Mux(enough, total, a) << 1,
                    (Operation.ROOT,): (a << 1) | n[-2:],
                    (Operation.FROM_B,): b,
                    (Operation.FROM_Q,): q,
                    (Operation.CYCLES,): cycles[:LINK],
                }.items():
                    with m.Case(*operations):
                        m.d.sync += a.eq(value)
            with m.Switch(operation):
                with m.Case(Operation.ROOT):
                    m.d.sync += b.eq((q << 2) | 1)
                with m.Case(Operation.SET_B):
                    m.d.sync += b.eq(a)
                with m.Case(Operation.CYCLES):
                    m.d.sync += b.eq(cycles[LINK:])

        clips = Mux(operation == Operation.SATURATE_SLACK, far_beyond, beyond)
        with m.If(state.advance):
            with m.If(among(Operation.SATURATE, Operation.SATURATE_SLACK) & clips):
                m.d.sync += state.clipped.eq(1)
            with m.Elif(state.now.flow == Flow.IF_SATURATED):
                m.d.sync += state.clipped.eq(0)

    def _flow(self, m: Module, state: "_State") -> None:
        """Add the program counter, call stack and loop counter, and the packet input and output."""
        now, a, i, o = state.now, state.a, self.i, self.o
        m.submodules.program = self._program
        fetched = self._program.read_port()
        m.d.comb += now.eq(fetched.data)
        address = len(fetched.addr)
        target = now.immediate[:address]
        place, following = Signal(address), Signal(address)
        calls = Signal(DEPTH * address, reset_less=True)
        # Repetitions of a loop that are left.
        remaining = Signal(WIDTH, name="l", reset_less=True)
        #: The first instruction is being read.
        started = Signal()
        #: The memory has been cleared; a reset does not change that.
        warm = Signal(reset_less=True)
        puts = (now.flow == Flow.PUT) | (now.flow == Flow.PUT_LAST)
        high = state.word.data[WIDTH - 1 :]
        # An instruction late, since 40 bits take long to compare.
        zero = Signal(reset_less=True)
        m.d.sync += zero.eq(a == 0)
        m.d.comb += [
            i.ready.eq(started & (now.flow == Flow.GET)),
            o.valid.eq(started & puts),
            o.payload.data.eq(Cat(a[:WIDTH], self._memory.q)),
            o.payload.last.eq(now.flow == Flow.PUT_LAST),
            state.advance.eq(started & Mux(now.flow == Flow.GET, i.valid, Mux(puts, o.ready, 1))),
            following.eq(place + 1),
        ]
        conditions = {
            Flow.JUMP: Const(1, 1),
            Flow.IF_NEGATIVE: a[-1],
            Flow.IF_NOT_NEGATIVE: ~a[-1],
            Flow.IF_ZERO: zero,
            Flow.IF_NOT_ZERO: ~zero,
            Flow.IF_ODD: a[0],
            Flow.IF_LAST: state.word.last,
            Flow.IF_NOT_LAST: ~state.word.last,
            Flow.IF_FITS: high.all() | ~high.any(),
            Flow.IF_SATURATED: state.clipped,
            Flow.IF_WARM: warm,
            Flow.LOOP: remaining != 1,
            Flow.CALL: Const(1, 1),
        }
        taken = Signal()
        with m.Switch(now.flow):
            for flow, condition in conditions.items():
                with m.Case(flow):
                    m.d.comb += taken.eq(condition)
        next_place = Signal(address)
        with m.If(~started):
            m.d.comb += next_place.eq(0)
        with m.Elif(~state.advance):
            m.d.comb += next_place.eq(place)
        with m.Elif(now.flow == Flow.RETURN):
            m.d.comb += next_place.eq(calls[:address])
        with m.Elif(taken):
            m.d.comb += next_place.eq(target)
        with m.Else():
            m.d.comb += next_place.eq(following)
        m.d.comb += [fetched.addr.eq(next_place), fetched.en.eq(1)]
        m.d.sync += [place.eq(next_place), started.eq(1)]
        with m.If(state.advance):
            with m.If(now.operation == Operation.SET_L):
                m.d.sync += remaining.eq(a)
            with m.Elif(now.operation == Operation.REPEAT):
                m.d.sync += remaining.eq(now.immediate)
            with m.Elif(now.flow == Flow.LOOP):
                m.d.sync += remaining.eq(remaining - 1)
            with m.If(now.flow == Flow.CALL):
                m.d.sync += calls.eq(Cat(following, calls))
            with m.Elif(now.flow == Flow.RETURN):
                m.d.sync += calls.eq(calls >> address)
            with m.If(now.flow == Flow.GET):
                m.d.sync += [state.word.eq(i.payload), warm.eq(1)]


def _round_up_depth(length: int) -> int:
    """Return the smallest power of two that is at least `length` and at least 2."""
    return 1 << max(1, (length - 1).bit_length())
