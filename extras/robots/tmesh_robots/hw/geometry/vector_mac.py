"""The MAC of a Pauli step: a real matrix times a vector."""

from collections.abc import Sequence
from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.geometry.formats import narrow, numbers


class VectorMac(wiring.Component):
    """Multiplies a matrix by a vector in each cycle, like `core.geometry.golden.pauli_sweeps.mac`.

    It has a multiplier for each entry of the matrix, and rounds each sum once.

    Parameters
    ----------
    f: fraction bits of Q(2, f). rows: rows of the matrix.
    signs: for each column, +1 to add its product, or −1 to subtract it.
    headroom: integer bits of the product beyond those of Q(2, f).

    Members
    -------
    matrix, vector: the operands
    product: their product, `latency` cycles later
    overflow: high if the result does not fit `product`, which then holds the low bits
    """

    latency = MULTIPLY_LATENCY + 2

    def __init__(self, *, f: int, rows: int, signs: Sequence[int], headroom: int = 0) -> None:
        self._f, self._signs = f, signs
        super().__init__(
            {
                "matrix": In(numbers(f, rows, len(signs))),
                "vector": In(numbers(f, len(signs))),
                "product": Out(numbers(f + headroom, rows)),
                "overflow": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pipeline, sums = Pipeline(m, platform), []
        for row in self.matrix:
            total: Value | int = 0
            for entry, number, sign in zip(row, self.vector, self._signs, strict=True):
                term = pipeline.multiply(entry, number)
                total = total + term if sign > 0 else total - term
            sums.append(pipeline.register(round_shift(pipeline.register(total), self._f)))
        product = Signal.like(self.product)
        result = Cat(product, narrow(m, product, sums))
        m.d.comb += Cat(self.product, self.overflow).eq(pipeline.end(result, self.latency))
        return m
