"""The Kronecker product of two qubits, one column in each cycle."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline, delay_pulse, hold
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import MULTIPLY_LATENCY
from tmesh_legacy.hw.sweeps.formats import STEP_CYCLES, column_layout, qubit_layout


class KroneckerColumns(wiring.Component):
    """Computes the Kronecker product a ⊗ b of two 2×2 density matrices, one column per cycle.

    The result is in Q(1, f+1), and equals that of `tmesh.core.tensor.golden.fixed.kron`. An entry
    that does not fit wraps around, and sets its column's overflow flag. The block uses nine
    multipliers.

    The attribute `latency` gives the cycles from an input to its first column. Inputs must be at
    least four cycles apart (the attribute `interval`).

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    i: the matrices ``{a, b}``; each matrix ρ is given as ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁
    o: a column: four complex entries and the overflow flag. `valid` marks column 0, and the other
       three follow in the next cycles.
    """

    #: Cycles of the products, their sums, the rounding, and the order of the rows.
    _ARITHMETIC = MULTIPLY_LATENCY + 3

    latency, interval = 2 + _ARITHMETIC, STEP_CYCLES

    def __init__(self, *, f: int) -> None:
        self.f = f
        qubits = data.StructLayout({"a": qubit_layout(f), "b": qubit_layout(f)})
        super().__init__({"i": In(pulses(qubits)), "o": Out(pulses(column_layout(f)))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, pipeline = self.f, Pipeline(m, platform)
        qubits = hold(m, self.i.payload, self.i.valid)
        column, late_column = Signal(2), Signal(2, reset_less=True)
        m.d.sync += [column.eq(Mux(self.i.valid, 0, column + 1)), late_column.eq(column)]
        a_diagonal, a_re, a_im = self._select_column(m, qubits.a, column[1])
        b_diagonal, b_re, b_im = self._select_column(m, qubits.b, column[0])

        # Entry n belongs into the row n XOR column.
        multiply, register = pipeline.multiply, pipeline.register
        # A column of a qubit has one real and one complex entry, so nine products suffice.
        sums = [
            (multiply(a_diagonal, b_diagonal), None),
            (multiply(a_diagonal, b_re), multiply(a_diagonal, b_im)),
            (multiply(a_re, b_diagonal), multiply(a_im, b_diagonal)),
            (
                multiply(a_re, b_re) - multiply(a_im, b_im),
                multiply(a_re, b_im) + multiply(a_im, b_re),
            ),
        ]
        rounded = [
            [register(round_shift(register(part), f - 1)) for part in entry if part is not None]
            for entry in sums
        ]
        entries = [Cat(part[: f + 2] for part in entry) for entry in rounded]
        overflow = Cat(exceeds(part, f + 2) for entry in rounded for part in entry).any()

        (order,) = pipeline.delay(self._ARITHMETIC - 1, late_column)
        result = Signal(column_layout(f), reset_less=True)
        pipeline.stage(result.overflow.eq(overflow))
        for row in range(4):
            candidates = Array(entries[row ^ column] for column in range(4))
            pipeline.stage(result.entries[row].as_value().eq(candidates[order]))
        m.d.comb += [
            self.o.payload.eq(pipeline.end(result, self._ARITHMETIC)),
            self.o.valid.eq(delay_pulse(m, self.i.valid, self.latency)[-1]),
        ]
        return m

    def _select_column(self, m: Module, qubit: data.View, column: Value) -> list[Value]:
        """Return `column` 0 or 1 of a qubit's density matrix, a cycle later, as three numbers.

        They are the real diagonal entry, and the real and imaginary part of the off-diagonal entry.
        """
        half = 1 << (self.f - 1)
        diagonal, re, im = (
            Signal(signed(self.f + 2), name=name, reset_less=True)
            for name in ("diagonal", "re", "im")
        )
        m.d.sync += [
            diagonal.eq(Mux(column, half - qubit.z, half + qubit.z)),
            re.eq(qubit.re),
            im.eq(Mux(column, qubit.im, -qubit.im)),
        ]
        return [diagonal, re, im]
