"""The partial trace of a partly swapped pair of qubits, in the Pauli basis."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.geometry.formats import narrow, numbers
from tmesh_hw.geometry.pauli_kronecker import joint_layout
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline


class PauliPartialTrace(wiring.Component):
    """Reduces the correlations of two qubits u and v to u × v, in each cycle.

    Members
    -------
    joint: the output of `PauliKronecker`
    cross: the rounded cross product, `latency` cycles later
    overflow: high if `cross` does not fit Q(2, f)
    """

    latency = 2

    def __init__(self, *, f: int) -> None:
        self._f = f
        super().__init__(
            {"joint": In(joint_layout(f)), "cross": Out(numbers(f, 3)), "overflow": Out(1)}
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pipeline, cross = Pipeline(m, platform), Signal.like(self.cross)
        differences = [
            pipeline.register(self.joint[f"u{i}v{j}"] - self.joint[f"u{j}v{i}"])
            for i, j in ((1, 2), (2, 0), (0, 1))
        ]
        rounded = [pipeline.register(round_shift(each, self._f)) for each in differences]
        result = Cat(cross, narrow(m, cross, rounded))
        m.d.comb += Cat(self.cross, self.overflow).eq(pipeline.end(result, self.latency))
        return m
