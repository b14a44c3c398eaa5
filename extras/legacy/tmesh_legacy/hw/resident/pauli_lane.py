"""The lane: a pipeline that combines two Bloch vectors into a new one in each cycle."""

from collections.abc import Iterable
from typing import Any

import numpy as np
from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray
from tmesh_hw.blocks.checks import check_fraction
from tmesh_hw.numbers import clip, round_shift
from tmesh_hw.numbers.pipeline import Pipeline
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of
from tmesh_legacy.resident import pauli


class PauliLane(wiring.Component):
    """Computes an agent's new Bloch vector from its old one and a partner's, once per cycle.

    A two-qubit operator acts on the vectors `own` and `other`. With a 1 prepended to each, the
    result is ``r = einsum("ijk,j,k->i", c, own, other)``. If rounding makes r longer than 1, the
    lane shrinks it to |r| ≤ 1 + 2 LSB. The operator's coefficients c come from
    `tmesh_legacy.resident.pauli.transfer`, and that module defines formats and rounding.

    The lane stores one operator: 48 coefficients for the first agent of a pair, and 48 for the
    second. To replace them, send 96 inputs with `load` set while the pipeline is empty. Those
    inputs produce no result.

    The lane never stalls, so the caller must take every result. It uses 48 multipliers: 45 for the
    operator, and 3 for the result's length.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    long_wires: add pipeline registers, for designs that fill an FPGA.

    Members
    -------
    i: stream of ``{own: 3 × signed(f+2), other: 3 × signed(f+2), second: 1, value: signed(f+2),
       load: 1}``. `second` selects the second agent's coefficients. `load` shifts `value` in as the
       last coefficient.
    o: stream of ``{r: 3 × signed(f+2), saturated: 1}``. `saturated` means that r or an intermediate
       sum overflowed and was clipped.
    """

    #: Copies of the `load` register, which enables all coefficients.
    COPIES = 24

    def __init__(self, *, f: int, long_wires: bool = False) -> None:
        self.f, self.long_wires = check_fraction(f, pauli.SLACK), long_wires
        vector = data.ArrayLayout(signed(f + 2), 3)
        coefficient = {"value": signed(f + 2), "load": 1}
        operands = {"own": vector, "other": vector, "second": 1, **coefficient}
        result = {"r": vector, "saturated": 1}
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(operands), always_ready=True)),
                "o": Out(stream.Signature(data.StructLayout(result), always_ready=True)),
            }
        )

    #: Cycles between events.
    interval = 1

    @property
    def latency(self) -> int:
        """The cycles from the input of two Bloch vectors to the output of the combined vector."""
        return self.latency_of(self.long_wires)

    @staticmethod
    def latency_of(long_wires: bool) -> int:
        """Return a lane's latency in cycles, from a pair of Bloch vectors to their result.

        long_wires: the lane has the extra pipeline registers for designs that fill an FPGA.
        """
        product = MULTIPLY_LATENCY + 2 * long_wires
        # Register the operands; multiply, add, round and clip for each vector; limit the length.
        return 2 + 2 * (product + 5) + product + 8

    def model(self, c: IntArray, own: IntArray, other: IntArray) -> tuple[IntArray, BoolArray]:
        """Combine the Bloch vectors `own` and `other` (m, 3), with exactly the hardware's rounding.

        `c` (3, 4, 4) holds the integer coefficients of the two-qubit operator to apply. Returns the
        new values of `own` (m, 3), and an overflow flag for each.
        """
        forms, r, t = (x.astype(np.float64) for x in (c, own.T, other.T))
        result, saturated = pauli.evolve(forms, r, t, self.f)
        return result.T.astype(np.int64), saturated

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, i = self.f, Signal.like(self.i.payload, reset_less=True)
        m.d.sync += i.eq(self.i.payload)
        valid = Signal(self.latency)
        m.d.sync += valid.eq(Cat(self.i.valid & ~self.i.payload.load, valid))
        m.d.comb += self.o.valid.eq(valid[-1])
        p = Pipeline(m, platform)
        forms = self._forms(m, i.value, platform)

        # M_ij = c_ij0 + Σ_k c_ijk t_k, M_i0 as late as needed.
        latency = MULTIPLY_LATENCY + 2 * self.long_wires
        until = latency + 3
        # Whether the second form is wanted, cycle by cycle.
        wanted = [i.second if p.retimed else self.i.payload.second]
        for _ in range(until + latency):
            wanted.append(p.register(wanted[-1]))
        late = p.delay(until, *i.other)
        others = [*self._copies(p, late, 1), *self._copies(p, i.other, 3)]
        owns = self._copies(p, p.delay(latency + 5, *i.own), 3)
        flags, whole, fine = [], [], []
        for n in range(3):
            for j in range(4):
                entering = until if j == 0 else 0
                second, later = (Signal(attrs={"keep": 1}) for _ in range(2))
                p.stage(second.eq(wanted[entering]), later.eq(wanted[entering + latency]))
                first = 16 * n + 4 * j
                constant, *c = (
                    p.register(
                        Mux(later if k == 0 else second, forms[48 + first + k], forms[first + k])
                    )
                    for k in range(4)
                )
                x, y, z = (self._product(p, a, b) for a, b in zip(c, others[j], strict=True))
                total = _sum(p, x, y, z, constant.shift_left(f))
                if j == 0:
                    whole.append(total)
                else:
                    rounded = p.register(round_shift(total, f - 1))
                    value, flag = clip(rounded, f + 2, pauli.SLACK, p.register)
                    fine.append(p.register(value))
                    flags.append(p.register(flag))
        # r_i = M_i0 + Σ_j M_ij r_j.
        results = []
        for n in range(3):
            x, y, z = (self._product(p, fine[3 * n + j], owns[n][j]) for j in range(3))
            rounded = p.register(round_shift(_sum(p, x, y, z, whole[n].shift_left(1)), f + 1))
            value, flag = clip(rounded, f + 2, kept=p.register)
            results.append(p.register(value))
            flags.append(p.register(flag))
        (early,) = p.delay(latency + 5, Cat(*flags[:9]).any())
        self._renormalise(m, p, results, p.register(early | Cat(*flags[9:]).any()))
        return m

    def _forms(self, m: Module, value: ValueLike, platform: Any) -> list[Value]:
        """Add the shift register that stores the lane's two-qubit operator; return its 96 numbers.

        The first 48 are the coefficients that update the first agent of a pair, and the others
        update the second. Each input with the flag ``load`` shifts `value` in.
        """
        # Each coefficient is a separate signal, because one wide signal is slow to simulate.
        forms = [
            Signal(signed(self.f + 2), name=f"form{n}", reset_less=True) for n in range(2 * 48)
        ]
        part, loads = len(forms) // self.COPIES, self.i.valid & self.i.payload.load
        vendor = vendor_of(platform)
        each_load = vendor.duplicate_register(m, loads, self.COPIES, name="load")
        for n, load in enumerate(each_load):
            with m.If(load):
                following = [*forms, value][part * n + 1 : part * (n + 1) + 1]
                m.d.sync += [a.eq(b) for a, b in zip(forms[part * n :], following, strict=False)]
        return forms

    def _renormalise(self, m: Module, p: Pipeline, r: list[Any], saturated: ValueLike) -> None:
        """Add the lane's last stages, which shrink its result, the Bloch vector `r`, if |r| > 1.

        To avoid dividing by |r|, they multiply r by 1 − e. The excess length e ≈ |r| − 1 is capped
        at 15 LSB. The shrunk vector and the overflow flag `saturated` drive the lane's output.
        """
        f, latency = self.f, MULTIPLY_LATENCY + 2 * self.long_wires
        one = 1 << (2 * f)
        a, b, c = (self._product(p, x, x) for x in r)
        excess = _sum(p, a, b, c, C(-one + (1 << f), signed(2 * f + 4))).shift_right(f + 1)
        # Clamp the excess between 0 and its maximum, which is all ones.
        bits = pauli.LONGEST.bit_length()
        beyond, negative, low = map(p.register, (excess[bits:-1].any(), excess[-1], excess[:bits]))
        kept = low | beyond.replicate(bits)
        r = p.delay(latency + 4, *r)
        # Multiply each component by the 4-bit excess: two partial sums, then their total. Each
        # partial sum has separate registers for its two bits.
        partial = []
        for x in r:
            sums = []
            for pair in ((0, 1), (2, 3)):
                longer = Signal(2, attrs={"keep": 1}, reset_less=True)
                p.stage(longer.eq(kept.bit_select(pair[0], 2) & ~negative.replicate(2)))
                sums.append(
                    p.register(sum(Mux(longer[n], x.shift_left(b), 0) for n, b in enumerate(pair)))
                )
            partial.append(sums)
        corrections = [p.register(round_shift(p.register(a + b), f)) for a, b in partial]
        r = p.delay(3, *r)
        r = [p.register(x - correction) for x, correction in zip(r, corrections, strict=True)]
        (flag,) = p.delay(latency + 7, saturated)
        last = Signal.like(self.o.payload)
        m.d.comb += [*(last.r[n].eq(x) for n, x in enumerate(r)), last.saturated.eq(flag)]
        m.d.comb += self.o.payload.eq(p.end(last, self.latency - 1))

    def _product(self, p: Pipeline, a: ValueLike, b: ValueLike) -> Value:
        product = p.multiply(a, b)
        return p.register(p.register(product)) if self.long_wires and not p.retimed else product

    def _copies(self, p: Pipeline, vector: Iterable[Value], count: int) -> list[list[Value]]:
        """Return `count` copies of the signals in `vector`, delayed by one stage of pipeline `p`.

        If the lane was built for a full FPGA (`long_wires`), each copy gets separate registers, to
        limit fan-out. Otherwise the copies share their registers.
        """
        if not self.long_wires:
            return [p.delay(1, *vector)] * count
        vectors = [
            [Signal(x.shape(), reset_less=True, attrs={"keep": 1}) for x in vector]
            for _ in range(count)
        ]
        for copy in vectors:
            p.stage(*(a.eq(b) for a, b in zip(copy, vector, strict=True)))
        return vectors


def _sum(p: Pipeline, a: ValueLike, b: ValueLike, c: ValueLike, d: ValueLike) -> Value:
    """Return a + b + c + d from an adder tree that takes two stages of the pipeline `p`."""
    return p.register(p.register(a + b) + p.register(c + d))
