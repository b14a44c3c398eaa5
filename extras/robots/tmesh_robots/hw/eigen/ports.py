"""The stream ports that both implementations of the eigensolver share."""

from amaranth import signed
from amaranth.hdl import ShapeLike
from amaranth.lib import data, stream
from amaranth.lib.wiring import In, Member, Out

from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import matrix


def solver_ports(fmt: CordicFormat, n: int, vectors: bool, carry: ShapeLike) -> dict[str, Member]:
    """Return the eigensolver's port declarations: input stream ``i`` and output stream ``o``.

    ``i`` takes n×n Hermitian matrices, and ``o`` gives their eigenvalues. If `vectors` is true,
    ``o`` also has a field for the eigenvectors. `fmt` sets the widths of the numbers. `carry` is
    the shape of side data that pass unchanged from ``i`` to ``o``.

    `tmesh_hw.eigen.HermitianJacobi` documents each field.
    """
    command = {"x": matrix(n, fmt.f + 2), "small": 1, "vectors": 1, "carry": carry}
    result = {"values": NamedArray(signed(fmt.width), n)}
    if vectors:
        result["vectors"] = matrix(n, fmt.f + 2)
    return {
        "i": In(stream.Signature(data.StructLayout(command))),
        "o": Out(stream.Signature(data.StructLayout({**result, "saturated": 1, "carry": carry}))),
    }
