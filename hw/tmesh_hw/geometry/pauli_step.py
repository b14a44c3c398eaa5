"""The gossip step of arithmetic 3, for one axis of two agents."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.geometry.formats import narrow, numbers
from tmesh_hw.geometry.pauli_kronecker import PauliKronecker
from tmesh_hw.geometry.pauli_partial_trace import PauliPartialTrace
from tmesh_hw.geometry.vector_mac import VectorMac
from tmesh_hw.vendor import vendor_of

#: The cycles after the operands at which b̃, b̃ × a, d and Rᵀ d are known.
_TURNED = VectorMac.latency
_CROSSED = _TURNED + PauliKronecker.latency + PauliPartialTrace.latency
_MIXED = _CROSSED + VectorMac.latency
_RETURNED = _MIXED + VectorMac.latency


class PauliStep(wiring.Component):
    """Computes one `tmesh.core.golden.pauli_sweeps.step` in each cycle, with 30 multipliers.

        b̃ = R b,    d = w₀ (b̃ − a) + w₁ (b̃ × a),    a′ = a + d,    b′ = b − Rᵀ d

    Members
    -------
    a, b, matrix: the two axes, and the rotation R
    weights: w₀ and w₁, which must not change while a step is in the pipeline
    new_a, new_b: the results, `latency` cycles later
    overflow: high if a number of that step did not fit Q(2, f), so that the results are invalid
    """

    latency = _RETURNED + 1

    def __init__(self, *, f: int) -> None:
        self._f, vector = f, numbers(f, 3)
        super().__init__(
            {
                "a": In(vector),
                "b": In(vector),
                "matrix": In(numbers(f, 3, 3)),
                "weights": In(numbers(f, 2)),
                "new_a": Out(vector),
                "new_b": Out(vector),
                "overflow": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, f = Module(), self._f
        m.submodules.turn = turn = VectorMac(f=f, rows=3, signs=(1, 1, 1))
        m.submodules.kronecker = kronecker = PauliKronecker(f=f)
        m.submodules.trace = trace = PauliPartialTrace(f=f)
        m.submodules.mix = mix = VectorMac(f=f, rows=3, signs=(1, 1))
        m.submodules.turn_back = back = VectorMac(f=f, rows=3, signs=(1, 1, 1))

        def delay(value: Any, cycles: int) -> Any:
            late = Signal.like(value, name="late")
            m.d.comb += Value.cast(late).eq(vendor_of(platform).delay_line(m, value, cycles))
            return late

        a, gap = delay(self.a, _TURNED), Signal.like(self.a)
        overflow = turn.overflow | narrow(m, gap, [turn.product[k] - a[k] for k in range(3)])
        late_gap, matrix = delay(gap, _CROSSED - _TURNED), delay(self.matrix, _MIXED)
        m.d.comb += [
            turn.matrix.eq(self.matrix),
            turn.vector.eq(self.b),
            kronecker.u.eq(turn.product),
            kronecker.v.eq(a),
            trace.joint.eq(kronecker.joint),
            *(mix.matrix[k].eq(Cat(late_gap[k], trace.cross[k])) for k in range(3)),
            mix.vector.eq(self.weights),
            *(back.matrix[i][j].eq(matrix[j][i]) for i in range(3) for j in range(3)),
            back.vector.eq(mix.product),
        ]
        overflow = delay(overflow, _CROSSED - _TURNED) | trace.overflow
        overflow = delay(overflow, _MIXED - _CROSSED) | mix.overflow

        a, b = delay(a, _MIXED - _TURNED), delay(self.b, _RETURNED)
        new_a, new_b = Signal.like(self.a), Signal.like(self.b)
        overflow |= narrow(m, new_a, [a[k] + mix.product[k] for k in range(3)])
        overflow = delay(overflow, _RETURNED - _MIXED) | back.overflow
        overflow |= narrow(m, new_b, [b[k] - back.product[k] for k in range(3)])
        m.d.comb += [
            self.new_a.eq(delay(new_a, self.latency - _MIXED)),
            self.new_b.eq(delay(new_b, 1)),
            self.overflow.eq(delay(overflow, 1)),
        ]
        return m
