"""The conversion of a link's quaternion to its rotation matrix."""

import itertools
from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.geometry.formats import narrow, numbers
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY


class RotationMatrix(wiring.Component):
    """Converts a quaternion in each cycle, like `tmesh.core.golden.pauli_sweeps.to_matrices`.

    Its ten multipliers halve the memory of links, which would otherwise hold matrices.

    Members
    -------
    rotation: the quaternion (w, x, y, z) in Q(2, f)
    matrix: its matrix, `latency` cycles later
    overflow: high if `matrix` does not fit Q(2, f)
    """

    latency = MULTIPLY_LATENCY + 2

    def __init__(self, *, f: int) -> None:
        self._f = f
        super().__init__(
            {"rotation": In(numbers(f, 4)), "matrix": Out(numbers(f, 3, 3)), "overflow": Out(1)}
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pipeline, matrix = Pipeline(m, platform), Signal.like(self.matrix)
        factors = itertools.combinations_with_replacement(self.rotation, 2)
        ww, wx, wy, wz, xx, xy, xz, yy, yz, zz = itertools.starmap(pipeline.multiply, factors)
        rows = [
            [(ww + xx) - (yy + zz), (xy - wz) << 1, (xz + wy) << 1],
            [(xy + wz) << 1, (ww + yy) - (xx + zz), (yz - wx) << 1],
            [(xz - wy) << 1, (yz + wx) << 1, (ww + zz) - (xx + yy)],
        ]
        rounded = [
            pipeline.register(round_shift(pipeline.register(entry), self._f))
            for entry in itertools.chain(*rows)
        ]
        result = Cat(matrix, narrow(m, itertools.chain(*matrix), rounded))
        m.d.comb += Cat(self.matrix, self.overflow).eq(pipeline.end(result, self.latency))
        return m
