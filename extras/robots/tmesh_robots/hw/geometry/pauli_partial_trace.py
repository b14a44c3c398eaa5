"""The partial trace of a partly swapped pair of qubits, in the Pauli basis."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline
from tmesh_robots.hw.geometry.formats import narrow, numbers
from tmesh_robots.hw.geometry.pauli_kronecker import joint_layout


class PauliPartialTrace(wiring.Component):
    """Reduces the correlations of two qubits u and v to `rows` components of u × v in each cycle.

    Members
    -------
    joint: the output of `PauliKronecker`
    cross: the rounded cross product, `latency` cycles later
    overflow: high if `cross` does not fit Q(2, f)
    """

    latency = 2

    def __init__(self, *, f: int, rows: int) -> None:
        self._f, joint = f, In(joint_layout(f, rows))
        super().__init__({"joint": joint, "cross": Out(numbers(f, rows)), "overflow": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pipeline = Pipeline(m, platform)
        cross = Signal.like(self.cross)
        differences = [pipeline.register(first - second) for first, second in self.joint]
        rounded = [pipeline.register(round_shift(each, self._f)) for each in differences]
        result = Cat(cross, narrow(m, cross, rounded))
        m.d.comb += Cat(self.cross, self.overflow).eq(pipeline.end(result, self.latency))
        return m
