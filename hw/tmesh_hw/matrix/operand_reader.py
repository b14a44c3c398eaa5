"""The first stage of `TwoBodyDatapath`: it turns a command into three matrices to multiply."""

from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.opcodes import OPCODE_BITS, Opcode
from tmesh_hw.matrix.entries import choose_entry, list_entries
from tmesh_hw.matrix.entrywise_kronecker import EntrywiseKronecker, add_kronecker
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

    An `EntrywiseKronecker` computes the operand x.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    loads: the entries of each operand that are output per cycle: 1, 2 or 4.
    inline: put the logic of `EntrywiseKronecker` into this module. Released circuits need that,
       since a digest of their text names their exports and steers their placement.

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

    def __init__(self, *, f: int, loads: int, inline: bool = True) -> None:
        self.f, self.loads, self._inline = f, loads, inline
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
        chosen = Signal(2)  # whether `choose_entry` began one cycle ago, and two cycles ago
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
        x, mode = self.i.payload.x, (fine, is_square, whole_x)
        if self._inline:
            add_kronecker(m, x, next_beat, mode, chosen[0], self.x)
            return m
        m.submodules.kronecker = kronecker = EntrywiseKronecker(f=self.f, loads=self.loads)
        m.d.comb += [
            kronecker.x.eq(x),
            kronecker.mode.eq(Cat(mode)),
            kronecker.next_beat.eq(next_beat),
            kronecker.reads.eq(busy),
            self.x.eq(kronecker.o),
        ]
        return m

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
            rows = list_entries(e, self.loads)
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
                entry.as_value().eq(choose_entry(m, (u[i][j] for i, j in rows), beat)),
                of_a.as_value().eq(
                    choose_entry(m, (x[i >> 1][j >> 1] for i, j in rows), beat_of_x)
                ),
            ]
            of_identity = Cat(C(0, f), on_diagonal[-1], C(0, f + 3))
            of_a_and_identity = of_a.as_value() & ~is_zero[-1].replicate(2 * f + 4)
            of_operator = Mux(kind_later.right, of_identity, entry.as_value())
            m.d.sync += [
                left.as_value().eq(Mux(kind_later.left, of_identity, entry.as_value())),
                right.as_value().eq(Mux(kind_later.square, of_a_and_identity, of_operator)),
            ]
            m.d.comb += [self.operators.left[e].eq(left), self.operators.right[e].eq(right)]
