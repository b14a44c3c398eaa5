"""The gossip step in the Pauli basis, for one axis of two agents."""

from typing import Any

from amaranth import C, Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.geometry.folding import gather, pick
from tmesh_robots.hw.geometry.formats import narrow, numbers
from tmesh_robots.hw.geometry.pauli_kronecker import PauliKronecker
from tmesh_robots.hw.geometry.pauli_partial_trace import PauliPartialTrace
from tmesh_robots.hw.geometry.vector_mac import VectorMac


class PauliStep(wiring.Component):
    """Computes `geometry.golden.pauli_sweeps.step` in `fold` cycles, with 30/`fold` multipliers.

        b̃ = R b,    d = w₀ (b̃ − a) + w₁ (b̃ × a),    a′ = a + d,    b′ = b − Rᵀ d

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    fold: 1 to compute whole vectors, or 3 to compute their components one after another.

    Members
    -------
    a, b, matrix: the two axes, and the rotation R; they must hold for `fold` cycles
    turns: the components that are due; see `tmesh_robots.hw.geometry.folding`
    weights: w₀ and w₁, which must not change while a step is in the pipeline
    new_a, new_b: these components of the results, `latency` cycles later
    overflow: high if a number on their way did not fit Q(2, f), so that the step is invalid
    """

    def __init__(self, *, f: int, fold: int) -> None:
        self._f, self._fold, vector, rows = f, fold, numbers(f, 3), numbers(f, 3 // fold)
        self._gathering = fold if fold > 1 else 0
        self._crossing = self._gathering + PauliKronecker.latency + PauliPartialTrace.latency
        self._returning = self._gathering + VectorMac.latency
        self.latency = 2 * VectorMac.latency + self._crossing + self._returning + 1
        super().__init__(
            {
                "a": In(vector),
                "b": In(vector),
                "matrix": In(numbers(f, 3, 3)),
                "turns": In(fold),
                "weights": In(numbers(f, 2)),
                "new_a": Out(rows),
                "new_b": Out(rows),
                "overflow": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, f, rows = Module(), self._f, range(len(self.new_a))
        m.submodules.turn = turn = VectorMac(f=f, rows=len(rows), signs=(1, 1, 1))
        m.submodules.kronecker = kronecker = PauliKronecker(f=f, fold=self._fold)
        m.submodules.trace = trace = PauliPartialTrace(f=f, rows=len(rows))
        m.submodules.mix = mix = VectorMac(f=f, rows=len(rows), signs=(1, 1))
        m.submodules.turn_back = back = VectorMac(f=f, rows=len(rows), signs=(1, 1, 1))
        # The cycles after the operands at which b̃, b̃ × a, d and Rᵀ d are known.
        turned, returned = turn.latency, self.latency - 1
        crossed, mixed = turned + self._crossing, returned - self._returning
        turns = add_delays(m, self.turns, mixed, reset_less=True)

        def delay(value: Any, cycles: int, like: Any = None) -> Any:
            late = Signal.like(value if like is None else like, name="late")
            m.d.comb += Value.cast(late).eq(vendor_of(platform).delay_line(m, value, cycles))
            return late

        a = delay(Cat(pick(turns[0], self.a)), turned, self.new_a)
        gap = Signal.like(self.new_a)
        gap_overflow = narrow(m, gap, [turn.product[k] - a[k] for k in rows])
        late_gap = delay(gap, crossed - turned)
        columns = pick(turns[0], (Cat(row[k] for row in self.matrix) for k in range(3)))
        m.d.comb += [
            turn.matrix.eq(Cat(pick(turns[0], self.matrix))),
            turn.vector.eq(self.b),
            kronecker.u.eq(gather(m, turns[turned], turn.product)),
            kronecker.v.eq(gather(m, turns[turned], a)),
            kronecker.turns.eq(turns[turned + self._gathering]),
            trace.joint.eq(kronecker.joint),
            *(mix.matrix[k].eq(Cat(late_gap[k], trace.cross[k])) for k in rows),
            mix.vector.eq(self.weights),
            back.matrix.eq(delay(Cat(columns), mixed + self._gathering)),
            back.vector.eq(gather(m, turns[mixed], mix.product)),
        ]

        a, b = delay(a, mixed - turned), delay(Cat(pick(turns[0], self.b)), returned, self.new_b)
        new_a = Signal.like(self.new_a)
        new_b = Signal.like(self.new_b)
        a_overflow = narrow(m, new_a, [a[k] + mix.product[k] for k in rows])
        b_overflow = narrow(m, new_b, [b[k] - back.product[k] for k in rows])
        # Each flag comes late in its cycle, so it passes a register before it joins the others.
        overflow: Any = C(0)
        for flags, wait in (
            ((turn.overflow, gap_overflow), crossed - turned),
            ((trace.overflow,), mixed - crossed),
            ((mix.overflow, a_overflow), returned - mixed),
            ((back.overflow, b_overflow), 0),
        ):
            overflow = delay(overflow | delay(Cat(flags), 1).any(), wait)
        m.d.comb += [
            self.new_a.eq(delay(new_a, self.latency - mixed)),
            self.new_b.eq(delay(new_b, 1)),
            self.overflow.eq(overflow),
        ]
        return m
