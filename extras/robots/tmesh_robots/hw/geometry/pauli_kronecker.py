"""The Kronecker product of two qubits in the Pauli basis."""

from typing import Any

from amaranth import Module, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import NamedArray
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.geometry.folding import pick
from tmesh_robots.hw.geometry.formats import numbers

#: For each axis, the two others. The partial trace of a swap keeps only their correlations.
OTHER_AXES = ((1, 2), (2, 0), (0, 1))


def joint_layout(f: int, rows: int) -> NamedArray:
    """Return the layout of the exact products uᵢ vⱼ and uⱼ vᵢ, for `rows` of `OTHER_AXES`."""
    return NamedArray(NamedArray(signed(2 * f + 4), 2), rows)


class PauliKronecker(wiring.Component):
    """Computes six correlations of ρ(u) ⊗ ρ(v) in `fold` cycles, with 6/`fold` multipliers.

    Members
    -------
    u, v: vectors in Q(2, f)
    turns: the axes that are due; see `tmesh_robots.hw.geometry.folding`
    joint: their products, `latency` cycles later; see `joint_layout`
    """

    latency = MULTIPLY_LATENCY

    def __init__(self, *, f: int, fold: int) -> None:
        vector, joint = In(numbers(f, 3)), Out(joint_layout(f, 3 // fold))
        super().__init__({"u": vector, "v": vector, "turns": In(fold), "joint": joint})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        for side in range(2):
            u = pick(self.turns, (self.u[axes[side]] for axes in OTHER_AXES))
            v = pick(self.turns, (self.v[axes[1 - side]] for axes in OTHER_AXES))
            for products, *factors in zip(self.joint, u, v, strict=True):
                m.d.comb += products[side].eq(vendor_of(platform).multiply(m, *factors))
        return m
