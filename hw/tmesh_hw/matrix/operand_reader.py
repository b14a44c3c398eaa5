"""The first stage of `TwoBodyDatapath`: it turns a command into three matrices to multiply."""

from collections.abc import Iterable
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.opcodes import OPCODE_BITS, Opcode
from tmesh_hw.blocks import RoundedProduct
from tmesh_hw.numbers import Complex, matrix

#: The last operation on a result: `joint` rounds the matrix, and `traces` its partial traces.
#: Without a flag, the partial traces are normalised.
RESULT_KIND = data.StructLayout({"joint": 1, "traces": 1})


def command_layout(f: int) -> data.StructLayout:
    """Return the layout of a matrix command: an opcode, a 4×4 operator `u` and a 4×4 operand `x`.

    The matrices' entries are complex numbers in Q(2, f).
    """
    return data.StructLayout({"opcode": OPCODE_BITS, "u": matrix(4, f + 2), "x": matrix(4, f + 2)})


class OperandReader(wiring.Component):
    """Turns a matrix command into the three operands of the multiply-accumulate unit (MAC).

    The MAC computes ``left @ x @ right.conj().T``. A command holds a 4×4 operator U, and either a
    4×4 matrix X or two 2×2 states a and b. The operands depend on the opcode::

        opcode          left   x       right
        EVOLVE, JOINT   U      a ⊗ b   U
        SQUARE          I      a ⊗ 0   a ⊗ I      0 stands for |0⟩⟨0|
        KRON            I      a ⊗ b   I
        CONJUGATE       U      X       U
        PARTIAL_TRACE   I      X       I

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    loads: the entries of each operand that are output per cycle: 1, 2 or 4.

    Members
    -------
    i: stream of ``{opcode, u: 4×4, x: 4×4 Complex(f+2)}``; a is ``x[:2, :2]``, and b is
       ``x[2:, 2:]``. This block reads a command in place, over several cycles, and raises
       ``i.ready`` only in the last of them.
    room: an input that is high when the MAC can begin another product
    begin: an output that tells the MAC, an `EntrywiseMac`, to begin a product
    operators: the output of the operands ``left`` and ``right``, row by row
    x: the output of the operand ``x``, column by column
    """

    def __init__(self, *, f: int, loads: int) -> None:
        self.f, self.loads = f, loads
        entries = data.ArrayLayout(Complex(f + 2), loads)
        super().__init__(
            {
                "i": In(stream.Signature(command_layout(f))),
                "room": In(1),
                "begin": Out(data.StructLayout({"hermitian": 1, "carry": RESULT_KIND, "valid": 1})),
                "operators": Out(
                    data.StructLayout({"left": entries, "right": entries, "valid": 1})
                ),
                "x": Out(data.StructLayout({"x": entries, "saturated": 1, "valid": 1})),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        opcode, beats = self.i.payload.opcode, 16 // self.loads

        def is_one_of(*opcodes: Opcode) -> Value:
            return Cat(opcode == code for code in opcodes).any()

        whole_x = is_one_of(Opcode.CONJUGATE, Opcode.PARTIAL_TRACE)
        is_square = is_one_of(Opcode.SQUARE)
        no_operator = is_one_of(Opcode.KRON, Opcode.PARTIAL_TRACE)
        busy, last = Signal(), Signal()
        # Two equal counters, to limit fan-out.
        beat, beat_of_x = (
            Signal(range(beats), name=name, attrs={"keep": 1}) for name in ("beat", "beat_of_x")
        )
        next_beat = Signal.like(beat, attrs={})
        m.d.comb += [
            self.begin.valid.eq(self.i.valid & ~busy & self.room),
            self.begin.hermitian.eq(~is_one_of(Opcode.KRON)),
            self.begin.carry.joint.eq(is_one_of(Opcode.KRON, Opcode.JOINT, Opcode.CONJUGATE)),
            self.begin.carry.traces.eq(is_one_of(Opcode.PARTIAL_TRACE)),
            self.i.ready.eq(last),
            next_beat.eq(Mux(busy, beat + 1, 0)),
        ]
        chosen = Signal(2)  # whether `_choose` began one cycle ago, and two cycles ago
        m.d.sync += [
            busy.eq(self.begin.valid | (busy & ~last)),
            beat.eq(next_beat),
            beat_of_x.eq(next_beat),
            last.eq(busy & (next_beat == beats - 1)),
            chosen.eq(Cat(busy, chosen)),
            self.operators.valid.eq(chosen[-1]),
        ]
        self._add_operators(m, beat, beat_of_x, is_square, no_operator)
        # The product of a result that is only rounded has the format of a command's matrices.
        fine = ~(is_one_of(Opcode.KRON, Opcode.JOINT) | whole_x)
        self._add_products(m, next_beat, whole_x, is_square, fine, chosen[0])
        return m

    def _rows(self, place: int) -> list[tuple[int, int]]:
        """Return the (row, column) of each matrix entry that passes through port number `place`.

        A 4×4 matrix is sent row by row through `loads` parallel ports, so the list has one entry
        per cycle.
        """
        return [divmod(n, 4) for n in range(place, 16, self.loads)]

    def _add_operators(
        self,
        m: Module,
        beat: ValueLike,
        beat_of_x: ValueLike,
        is_square: ValueLike,
        no_operator: ValueLike,
    ) -> None:
        """Output the outer factors L and R of the 4×4 matrix product L X R†, row by row.

        Normally, both are the operator of the current command. If `no_operator` is high, both are
        the identity I. If `is_square` is high, the command squares a 2×2 state a; then L is I and R
        is a ⊗ I.

        `beat` and `beat_of_x` are two copies of the counter that selects the entries to output.
        """
        f, u, x = self.f, self.i.payload.u, self.i.payload.x
        kind = Signal(data.StructLayout({"square": 1, "left": 1, "right": 1}))
        kind_later = Signal.like(kind)
        m.d.sync += [
            kind.square.eq(is_square),
            kind.left.eq(no_operator | is_square),
            kind.right.eq(no_operator),
            kind_later.eq(kind),
        ]
        for e in range(self.loads):
            rows = self._rows(e)
            entry, of_a, left, right = (
                Signal(Complex(f + 2), name=f"{name}{e}", reset_less=True)
                for name in ("entry", "of_a", "left", "right")
            )
            on_diagonal = Signal(2, name=f"on_diagonal{e}")
            # a ⊗ I has zeros where the row and the column of I differ.
            is_zero = Signal(2, name=f"is_zero{e}")
            m.d.sync += [
                on_diagonal.eq(Cat(Array(int(i == j) for i, j in rows)[beat], on_diagonal)),
                is_zero.eq(Cat(Array((i ^ j) & 1 for i, j in rows)[beat], is_zero)),
                entry.as_value().eq(_choose(m, (u[i][j] for i, j in rows), beat)),
                of_a.as_value().eq(_choose(m, (x[i >> 1][j >> 1] for i, j in rows), beat_of_x)),
            ]
            of_identity = Cat(C(0, f), on_diagonal[-1], C(0, f + 3))
            of_a_and_identity = of_a.as_value() & ~is_zero[-1].replicate(2 * f + 4)
            of_operator = Mux(kind_later.right, of_identity, entry.as_value())
            m.d.sync += [
                left.as_value().eq(Mux(kind_later.left, of_identity, entry.as_value())),
                right.as_value().eq(Mux(kind_later.square, of_a_and_identity, of_operator)),
            ]
            m.d.comb += [self.operators.left[e].eq(left), self.operators.right[e].eq(right)]

    def _add_products(
        self,
        m: Module,
        next_beat: ValueLike,
        whole_x: ValueLike,
        is_square: ValueLike,
        fine: ValueLike,
        valid: ValueLike,
    ) -> None:
        """Output the middle factor X of the 4×4 matrix product L X R†, column by column.

        Normally, X is a ⊗ b, the Kronecker product of the current command's two 2×2 states. If
        `is_square` is high, |0⟩⟨0| replaces b. If `whole_x` is high, the command holds X itself.

        If `fine` is high, X is rounded to Q(1, f+1) instead of Q(2, f). `next_beat` is the counter
        that selects the entries, and `valid` is high when these reach the multipliers.
        """
        f, x = self.f, self.i.payload.x
        fine_now, fine_later, saturated = Signal(), Signal(), []
        m.d.sync += [fine_now.eq(fine), fine_later.eq(fine_now)]
        for e in range(self.loads):
            m.submodules[f"product{e}"] = product = RoundedProduct(f=f)
            columns = [(i, j) for j, i in self._rows(e)]
            at_a = Signal(4, name=f"at_a{e}", attrs={"keep": 1})
            at_b = Signal(2, name=f"at_b{e}", attrs={"keep": 1})
            is_constant, is_one = Signal(name=f"is_constant{e}"), Signal(name=f"is_one{e}")
            next_x = Array(4 * i + j for i, j in columns)[next_beat]
            next_a = Array(4 * (i >> 1) + (j >> 1) for i, j in columns)[next_beat]
            next_b = Array(2 * (i & 1) + (j & 1) for i, j in columns)[next_beat]
            m.d.sync += [
                at_a.eq(Mux(whole_x, next_x, next_a)),
                at_b.eq(next_b),
                is_constant.eq(whole_x | is_square),
                is_one.eq(whole_x | (is_square & (next_b == 0))),
            ]
            b = Array(x[2 + i][2 + j].as_value() for i in (0, 1) for j in (0, 1))[at_b]
            factor = Signal(Complex(f + 2), name=f"factor{e}", reset_less=True)
            # With `whole_x`, the factor is 1, so the multiplier passes X's entry unchanged.
            m.d.sync += factor.as_value().eq((b & ~is_constant.replicate(len(b))) | (is_one << f))
            into = product.i.payload
            entries = (x[i][j] for i in range(4) for j in range(4))
            m.d.comb += [
                into.a.as_value().eq(_choose(m, entries, at_a)),
                into.b.eq(factor),
                into.fine.eq(fine_later),
                product.i.valid.eq(valid),
                product.o.ready.eq(1),
                self.x.x[e].eq(product.o.payload.p),
                self.x.valid.eq(product.o.valid),
            ]
            saturated.append(product.o.payload.saturated)
        m.d.comb += self.x.saturated.eq(Cat(saturated).any())


def _choose(m: Module, entries: Iterable[Any], number: Value) -> Value:
    """Return ``entries[number]`` a cycle later, from two levels of multiplexers."""
    values = [entry.as_value() for entry in entries]
    fours = [values[n : n + 4] for n in range(0, len(values), 4)]
    chosen = [Signal(len(values[0]), name="chosen", reset_less=True) for _ in fours]
    which = Signal(max(1, (len(fours) - 1).bit_length()), reset_less=True)
    m.d.sync += [
        which.eq(number[2:]),
        *(
            register.eq(Array(four)[number[:2]])
            for register, four in zip(chosen, fours, strict=True)
        ),
    ]
    return Array(chosen)[which]
