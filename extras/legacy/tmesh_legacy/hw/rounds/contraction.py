"""Computes an agent's new Bloch vector from its own and a partner's, one product per cycle.

The rule for combining the two vectors is a two-qubit operator, stored as a table of coefficients.
"""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.numbers import round_shift, saturate
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of
from tmesh_legacy.resident import pauli

#: Steps of a contraction: 4 rows × 4 components of the own vector × 4 of the other one.
STEPS = 64


class Contraction(wiring.Component):
    """Applies a two-qubit operator to two Bloch vectors, or computes their dot product.

    The operator is a table of coefficients c, as in `tmesh_legacy.resident.pauli`. With a 1
    prepended to each vector, a row of c gives ``Σ_j own[j] Σ_k c[row, j, k] other[k]``. Three rows
    give the new vector's x, y and z, and a fourth gives the weight by which they must be divided.
    One multiplier computes the inner sums over k, and another the outer sums over j.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    own, other: Bloch vectors, 3 × signed(f+2). Hold them until `busy` is low.
    operator: The operator's index in memory. Hold it until `busy` is low.
    second: Compute the new vector of `other` instead of `own`.
    evolving: High to apply the operator, low for the dot product.
    interfering: Add 3 to the dot product, because the command INTERFERE divides by 3 + own·other.
    step: The caller counts this up from 0: 64 steps for an operator, 4 for a dot product.
    valid: The caller drives this high in each cycle in which it presents a `step`.
    address, coefficient: Ports to the operator memory, a `BlockMemory`.
    inner: The latest inner sum, or the dot product.
    outer: The latest outer sum.
    completes: One bit each for x, y and z, high when `outer` holds that component.
    saturates: An inner sum is out of range.
    busy: Another sum will follow.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.f = f = config.f
        vector = data.ArrayLayout(signed(f + 2), 3)
        super().__init__(
            {
                "own": In(vector),
                "other": In(vector),
                "operator": In(range(config.operators)),
                "second": In(1),
                "evolving": In(1),
                "interfering": In(1),
                "step": In(range(STEPS)),
                "valid": In(1),
                "address": Out(range(config.operators << 7)),
                "coefficient": In(signed(f + 2)),
                "inner": Out(signed(2 * f + 7)),
                "outer": Out(signed(2 * f + 8)),
                "completes": Out(3),
                "saturates": Out(1),
                "busy": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        inner, outer = 4 + MULTIPLY_LATENCY, 7 + 2 * MULTIPLY_LATENCY
        tag = data.StructLayout({"k": 2, "j": 2, "row": 2, "valid": 1})
        tags = add_delays(m, Signal(tag, name="tag"), outer - 1)
        m.d.comb += tags[0].eq(Cat(self.step, self.valid))
        # Rows of an operator: x, y, z of the first agent, of the second agent, and their weights.
        row = Mux(tags[0].row == 3, 6 + self.second, tags[0].row + Mux(self.second, 3, 0))
        m.d.comb += self.address.eq(Cat(self.step[:4], row[:3], self.operator))
        self._add_inner_sums(m, platform, tags)
        self._add_outer_sums(m, platform, tags[inner:])
        pending_inner, pending_outer = (
            Cat(stage.valid for stage in stages).any()
            for stages in (tags[: inner - 1], tags[inner - 1 : outer - 1])
        )
        m.d.comb += self.busy.eq(pending_inner | (self.evolving & pending_outer))
        return m

    def _add_inner_sums(self, m: Module, platform: Any, tags: list[Any]) -> None:
        """Add the first of two multiply-accumulators that apply an operator to two Bloch vectors.

        It multiplies four operator coefficients by (1, x, y, z) of the vector `self.other`, one per
        cycle, and sums the products in `self.inner`. If `self.second` is high, it uses the vector
        `self.own` instead.

        `tags` holds the summation indices and the valid bit of each pipeline stage.
        """
        f = self.f
        own, other, left, right = (
            Signal(signed(f + 2), name=name, reset_less=True)
            for name in ("own_component", "other_component", "left", "right")
        )
        # The coefficient comes two cycles after its address.
        with m.If(tags[1].valid):
            m.d.sync += [
                own.eq(Array([1 << f, *self.own])[tags[1].k]),
                other.eq(Array([1 << f, *self.other])[tags[1].k]),
            ]
        # While `evolving` is low, the same multiplier computes the two vectors' dot product.
        with m.If(tags[2].valid):
            m.d.sync += [
                left.eq(Mux(self.evolving, self.coefficient, Mux(tags[2].k == 0, 0, own))),
                right.eq(Mux(self.second, own, other)),
            ]
        product = vendor_of(platform).multiply(m, left, right)
        now = tags[3 + MULTIPLY_LATENCY]
        with m.If(now.valid):
            # The command INTERFERE divides by 3 plus the dot product.
            start = Mux(self.interfering, 3 << (2 * f), 0)
            m.d.sync += self.inner.eq(Mux(now.k == 0, start, self.inner) + product)

    def _add_outer_sums(self, m: Module, platform: Any, tags: list[Any]) -> None:
        """Add the second of two multiply-accumulators that apply an operator to two Bloch vectors.

        The first accumulator multiplies the operator's coefficients by one vector, and gives four
        partial sums for each result. This one multiplies those sums by (1, x, y, z) of the other
        vector, and adds them up in the port `outer`.

        tags: the summation indices and the valid bit in each pipeline stage after the first
        accumulator.
        """
        f = self.f
        complete, rounded_tag, last = tags[0], tags[1], tags[-1]
        rounded = Signal(signed(f + 8), reset_less=True)
        base = Signal(signed(2 * f + 8), reset_less=True)  # of j = 0, whose factor is 1
        own, other, factor, by = (
            Signal(signed(f + 2), name=name, reset_less=True)
            for name in ("own_factor", "other_factor", "factor", "by")
        )
        with m.If(complete.valid & (complete.k == 3)):
            m.d.sync += [
                rounded.eq(round_shift(self.inner, f - 1)),
                own.eq(Array([0, *self.own])[complete.j]),
                other.eq(Array([0, *self.other])[complete.j]),
            ]
            with m.If(complete.j == 0):
                m.d.sync += base.eq(self.inner << 1)
        clipped, beyond = saturate(rounded, f + 2, pauli.SLACK)
        outside, counts = Signal(), Signal()
        m.d.sync += counts.eq(rounded_tag.valid & (rounded_tag.k == 3) & (rounded_tag.j != 0))
        with m.If(rounded_tag.valid):
            m.d.sync += [
                factor.eq(clipped),
                outside.eq(beyond),
                by.eq(Mux(self.second, other, own)),
            ]
        m.d.comb += self.saturates.eq(counts & outside)
        product = vendor_of(platform).multiply(m, factor, by)
        adds = self.evolving & last.valid & (last.k == 3)
        with m.If(adds & (last.j != 0)):
            m.d.sync += self.outer.eq(Mux(last.j == 1, base, self.outer) + product)
        for row, completes in enumerate(self.completes):
            m.d.sync += completes.eq(adds & (last.j == 3) & (last.row == row))
