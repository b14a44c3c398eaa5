"""The Kronecker product of two qubits in the Pauli basis."""

import itertools
from typing import Any

from amaranth import Module, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.geometry.formats import numbers
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY

#: The correlations that the partial trace of a swap keeps: those of two different axes.
CORRELATIONS = tuple(itertools.permutations(range(3), 2))


def joint_layout(f: int) -> data.StructLayout:
    """Return the layout of the exact products uᵢ vⱼ of `CORRELATIONS`, named like ``u0v1``."""
    return data.StructLayout({f"u{i}v{j}": signed(2 * f + 4) for i, j in CORRELATIONS})


class PauliKronecker(wiring.Component):
    """Computes six correlations of ρ(u) ⊗ ρ(v) in each cycle, with six multipliers.

    Members
    -------
    u, v: vectors in Q(2, f)
    joint: their products, `latency` cycles later; see `joint_layout`
    """

    latency = MULTIPLY_LATENCY

    def __init__(self, *, f: int) -> None:
        vector = In(numbers(f, 3))
        super().__init__({"u": vector, "v": vector, "joint": Out(joint_layout(f))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        for i, j in CORRELATIONS:
            product = vendor_of(platform).multiply(m, self.u[i], self.v[j])
            m.d.comb += self.joint[f"u{i}v{j}"].eq(product)
        return m
