"""Applies a unitary U to a two-qubit state K, and takes both partial traces of U K U†."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import Complex, onehot_mux, round_shift
from tmesh_hw.numbers.pipeline import Pipeline, delay_pulse, hold
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import MULTIPLY_LATENCY
from tmesh_legacy.hw.sweeps.formats import QUBIT, STEP_CYCLES, Term, add_terms, column_layout
from tmesh_legacy.hw.sweeps.scaled_exchange import select_entry, unitary_layout


def traces_layout(f: int) -> data.StructLayout:
    """Return the layout of a two-qubit state's two partial traces, before they are normalised.

    The field `ends` holds one partial trace for each qubit. Each is a Hermitian 2×2 matrix ρ,
    stored as ρ₀₀ − ρ₁₁, Re ρ₀₁ and Im ρ₀₁. The field `weight` is the trace of the whole 4×4 state.
    All these numbers have 2f+1 fraction bits.
    """
    # Room for the sum of 32 products.
    total = signed(2 * (f + 2) + 5)
    reduced = data.StructLayout(dict.fromkeys(QUBIT, total))
    return data.StructLayout({"weight": total, "ends": data.ArrayLayout(reduced, 2), "overflow": 1})


class TracedMac(wiring.Component):
    """Applies a 4×4 unitary U to a two-qubit state K, and outputs both partial traces of U K U†.

    K arrives one column per cycle. From each, 64 multipliers compute the matching column of
    T = U K. Another 24 multipliers accumulate only those entries of T U† that the partial traces
    need. The arithmetic equals that of `tmesh.core.tensor.golden.fixed.operator_mac`, except that
    an entry of T that overflows wraps around instead of saturating.

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    u: U in `unitary_layout`; it applies to the columns that arrive from the next cycle on
    i: a column of K in `column_layout`; `valid` marks column 0, and columns 1 to 3 follow in the
       next three cycles
    o: the partial traces in `traces_layout`, `latency` cycles after column 0; its overflow flag is
       set if U, K or T did not fit
    """

    #: Cycles of a column of T, with its tree of adders and its rounding; and of an outer product.
    _COLUMN, _OUTER = MULTIPLY_LATENCY + 4, MULTIPLY_LATENCY + 3

    latency, interval = _COLUMN + _OUTER + STEP_CYCLES, STEP_CYCLES

    def __init__(self, *, f: int) -> None:
        self.f = f
        super().__init__(
            {
                "u": In(pulses(unitary_layout(f))),
                "i": In(pulses(column_layout(f))),
                "o": Out(pulses(traces_layout(f))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        at = delay_pulse(m, self.i.valid, self.latency)
        u = hold(m, self.u.payload, self.u.valid)
        t, overflow = self._multiply_column(m, platform, u)

        # The outer product needs U later than T does, when the next link may have replaced it.
        wait = self._COLUMN - 2
        late_u = hold(m, u, delay_pulse(m, self.u.valid, wait)[-1])
        u_column = self._select_column(m, late_u, at[wait : wait + STEP_CYCLES])
        shares = self._trace_outer_product(m, platform, t, u_column)

        first = at[self._COLUMN + self._OUTER]
        o = Signal.like(self.o.payload, reset_less=True)
        totals = [o.weight, *(end[name] for end in o.ends for name in QUBIT)]
        for total, share in zip(totals, shares, strict=True):
            m.d.sync += total.eq(Mux(first, 0, total) + share)
        late_overflow = delay_pulse(m, overflow, self._OUTER)[-1]
        m.d.sync += o.overflow.eq(late_overflow | (o.overflow & ~first))
        m.d.comb += [self.o.payload.eq(o), self.o.valid.eq(at[self.latency])]
        return m

    def _multiply_column(self, m: Module, platform: Any, u: data.View) -> tuple[data.View, Value]:
        """Multiply the 4×4 unitary `u` by the complex 4-vector at this block's input.

        Returns the product and an overflow flag, both valid `_COLUMN` cycles later. The flag is
        high if the product does not fit Q(2, f), or if `u` or the vector had already overflowed.
        """
        f, pipeline, k = self.f, Pipeline(m, platform), self.i.payload
        parts = []
        for row in range(4):
            re_terms, im_terms = list[Term](), list[Term]()
            for term in range(4):
                (re_sign, u_re), (im_sign, u_im) = select_entry(u, row, term)
                k_re, k_im = k.entries[term].re, k.entries[term].im
                re_terms.append((re_sign, pipeline.multiply(u_re, k_re)))
                re_terms.append((-im_sign, pipeline.multiply(u_im, k_im)))
                im_terms.append((re_sign, pipeline.multiply(u_re, k_im)))
                im_terms.append((im_sign, pipeline.multiply(u_im, k_re)))
            for terms in (re_terms, im_terms):
                rounded = pipeline.register(round_shift(add_terms(pipeline, terms), f))
                parts.append(pipeline.end(rounded, self._COLUMN))
        t = Signal(data.ArrayLayout(Complex(f + 2), 4))
        m.d.comb += t.eq(Cat(part[: f + 2] for part in parts))
        inherited = delay_pulse(m, k.overflow | u.overflow, self._COLUMN)[-1]
        return t, inherited | Cat(exceeds(part, f + 2) for part in parts).any()

    def _select_column(self, m: Module, u: data.View, turns: Value) -> data.View:
        """Add a multiplexer that picks one column of the 4×4 unitary `u`, and return its output.

        `turns` is the one-hot select signal, with a bit for each column. The latency is two cycles.
        """
        column = Signal(data.ArrayLayout(Complex(self.f + 2), 4), reset_less=True)
        for row in range(4):
            entries = [select_entry(u, row, index) for index in range(4)]
            for name, terms in zip(("re", "im"), zip(*entries, strict=True), strict=True):
                chosen = Signal(signed(self.f + 2), name=f"chosen_{name}{row}", reset_less=True)
                negate = Signal(name=f"negate_{name}{row}", reset_less=True)
                negative = (turn for turn, (sign, _) in zip(turns, terms, strict=True) if sign < 0)
                m.d.sync += [
                    chosen.eq(onehot_mux(turns, (value for _, value in terms))),
                    negate.eq(Cat(negative).any()),
                    column[row][name].eq((chosen ^ negate.replicate(len(chosen))) + negate),
                ]
        return column

    def _trace_outer_product(
        self, m: Module, platform: Any, t: data.View, u: data.View
    ) -> list[Value]:
        """Return the partial traces of the outer product t u† of two complex 4-vectors.

        The result has seven numbers, valid `_OUTER` cycles later. The first is the whole trace.
        Then each qubit's 2×2 partial trace ρ follows, as ρ₀₀ − ρ₁₁, Re ρ₀₁ and Im ρ₀₁.

        The caller passes matching columns of two matrices T and U, and sums the four results to get
        the partial traces of T U†.
        """
        pipeline = Pipeline(m, platform)
        multiply, register = pipeline.multiply, pipeline.register

        def compute_re(row: int, column: int) -> Value:
            return register(multiply(t[row].re, u[column].re) + multiply(t[row].im, u[column].im))

        def compute_im(row: int, column: int) -> Value:
            return register(multiply(t[row].im, u[column].re) - multiply(t[row].re, u[column].im))

        y00, y11, y22, y33 = (compute_re(n, n) for n in range(4))
        upper, lower = register(y00 + y11), register(y22 + y33)
        shares = [upper + lower]
        # In an index of Y, the first qubit counts 2 and the second 1.
        for kept, traced, z in (
            (2, 1, upper - lower),
            (1, 2, register(y00 - y11) + register(y22 - y33)),
        ):
            shares.append(z)
            for compute in (compute_re, compute_im):
                shares.append(register(compute(0, kept) + compute(traced, 3)))
        return [pipeline.end(register(share), self._OUTER) for share in shares]
