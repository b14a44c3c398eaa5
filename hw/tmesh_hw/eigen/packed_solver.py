"""The eigensolver with only a matrix's upper triangle as its input."""

from typing import Any

import numpy as np
from amaranth import Module, signed
from amaranth.hdl import ShapeLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh_hw.eigen.solver import HermitianJacobi


class TriangleJacobi(wiring.Component):
    """An eigensolver for Hermitian n×n matrices that takes only each matrix's upper triangle.

    The input ``i.x`` lists the triangle row by row, as n² real numbers: one for a diagonal entry,
    and two for each other entry. The parameters are those of `HermitianJacobi`.
    """

    def __init__(
        self,
        *,
        f: int,
        n: int,
        cordics: int,
        iterative: bool = False,
        vectors: bool = False,
        carry: ShapeLike = 0,
        arithmetic: int = 1,
    ) -> None:
        self.solver = solver = HermitianJacobi(
            f=f,
            n=n,
            cordics=cordics,
            iterative=iterative,
            vectors=vectors,
            carry=carry,
            arithmetic=arithmetic,
        )
        members = dict(solver.i.payload.shape().members)
        part = signed(solver.format.f + 2)
        members["x"] = data.StructLayout(dict.fromkeys(self._parts(solver.n), part))
        super().__init__(
            {"i": In(stream.Signature(data.StructLayout(members))), "o": Out(solver.o.signature)}
        )

    @property
    def interval(self) -> float:
        """Cycles between matrices at full throughput."""
        return self.solver.interval(vectors=True)

    @property
    def latency(self) -> int:
        """Cycles from accepting one matrix to its result."""
        return self.solver.latency(vectors=True)

    @staticmethod
    def triangle(x: IntArray) -> IntArray:
        """Convert Hermitian matrices (..., n, n, 2) to this block's input format, (..., n²).

        The result lists the upper triangle row by row. A diagonal entry gives its real part, and
        any other entry its real and then its imaginary part.
        """
        n = x.shape[-2]
        row, column = np.triu_indices(n)
        parts = x[..., row, column, :].reshape(*x.shape[:-3], -1)
        return parts[..., np.repeat(row != column, 2) | (np.arange(n * (n + 1)) % 2 == 0)]

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.solver = solver = self.solver
        wiring.connect(m, solver.o, wiring.flipped(self.o))
        i, whole = self.i.payload, solver.i.payload
        m.d.comb += [solver.i.valid.eq(self.i.valid), self.i.ready.eq(solver.i.ready)]
        m.d.comb += [whole[name].eq(i[name]) for name in ("small", "vectors", "carry")]
        for name, (part, row, column) in self._parts(solver.n).items():
            m.d.comb += whole.x[row][column][part].eq(i.x[name])
        return m

    @staticmethod
    def _parts(n: int) -> dict[str, tuple[str, int, int]]:
        """Name the n² real numbers in the upper triangle of a Hermitian n×n matrix.

        Each name maps to (part, row, column). For example, ``im01`` maps to ``("im", 0, 1)``.
        """
        return {
            f"{part}{row}{column}": (part, row, column)
            for row in range(n)
            for column in range(row, n)
            for part in (("re",) if row == column else ("re", "im"))
        }
