"""Builds a link's operator, the partial swap of `core.tensor.golden.sweeps`, from its rotation."""

import operator
from typing import Any

from amaranth import Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden.partial_swap import build_partial_swaps
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import matrix
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.tensor.arithmetic import round_even
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.shared.swap_entries import PRODUCTS, exceeds_limit, list_entries
from tmesh_hw.tensor.timetable import Timetable

#: The cycle in which the first products start, and the cycles until they are scaled.
_START, _SCALING = 1, 12


class PartialSwap(wiring.Component):
    """Computes U = cos η · I − i sin η · G, where G = (u ⊗ u†) SWAP for a rotation's unitary u.

    In each cycle, two of the `PRODUCTS` give their sum and their difference.

    Members
    -------
    i: pulses of ``{rotation: QUAD, cosine, sine}``
    o: pulses of ``{u: 4×4 Complex(18), fits: 1}``. The payload holds until the next pulse.

    Timing
    ------
    The interval is 6 cycles, in which the fastest MAC takes a link's three steps. The latency is
    20.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.sweeps.build_operators`: G is rounded to
    Q(2,16), half to even, and so is its product with the sine. `fits` is low, and `u` is wrong, if
    the sine or an entry of G's diagonal lies outside ±1.25. No unit quaternion gets there.

    Resources
    ---------
    On an ECP5: 4 multipliers, 590 LUTs and 1,050 flip-flops.
    """

    interval = len(PRODUCTS)
    latency = _START + _SCALING + interval + 1

    def __init__(self) -> None:
        link = struct(rotation=QUAD, cosine=NUMBER, sine=NUMBER)
        built = struct(u=matrix(4, WIDTH), fits=1)
        super().__init__({"i": In(pulses(link)), "o": Out(pulses(built))})

    def model(self, rotations: IntArray, couplings: IntArray) -> IntArray:
        """Return `u` for `rotations` (m, 4) and `couplings` (m, 2), or zeros where it is wrong."""
        return build_partial_swaps(rotations, couplings)

    def elaborate(self, platform: Any) -> Module:
        m, link = Module(), Signal.like(self.i.payload, reset_less=True)
        times, flow = Timetable(m, self.i.valid, self.latency), Dataflow(m, platform, "swap")
        with m.If(self.i.valid):
            m.d.sync += link.eq(self.i.payload)

        def multiply(names: tuple[str, ...]) -> Any:
            places = (["wxyz".index(name[side]) for name in names] for side in (0, 1))
            factors = (times.choose(_START, each, list(link.rotation)) for each in places)
            first, second = map(flow.register, flow.enter(*factors))
            return flow.multiply(first, second)

        left, right = map(multiply, zip(*PRODUCTS, strict=True))
        cosine, sine = flow.enter(link.cosine, link.sine)
        done, parts = range(_START + _SCALING, self.latency - 1), dict[Any, Any]()
        for sign, combine in (("-", operator.sub), ("+", operator.add)):
            part = round_even(flow, flow.stage(combine, left, right), FRACTION)
            factor, scaled = flow.wire(lambda x: x, part, shape=NUMBER), Signal(NUMBER)
            flow.leave(
                _SCALING, [(scaled, round_even(flow, flow.multiply(factor, sine), FRACTION))]
            )
            parts |= dict(zip(map(sign.join, PRODUCTS), times.gather(done, scaled), strict=True))

        # The first two sums are G's diagonal, and no other entry is larger than both.
        exceeds, late_cosine = Signal(), Signal(NUMBER)
        too_large = flow.stage(lambda x, y: exceeds_limit(x) | exceeds_limit(y), part, sine)
        flow.leave(_SCALING, [(exceeds, too_large), (late_cosine, cosine)])
        fits = times.hold(done[-1] + 1, ~times.accumulate(done[:2], exceeds))
        self._assemble(m, times, times.hold(done[-1], late_cosine), parts)
        m.d.comb += [self.o.payload.fits.eq(fits), self.o.valid.eq(times[self.latency])]
        return m

    def _assemble(
        self, m: Module, times: Timetable, cosine: Value, parts: dict[str, Value]
    ) -> None:
        """Drive U from the `parts` of sin η · G. Its real part is that matrix's imaginary part."""
        u, cycle = self.o.payload.u, self.latency - 1
        held: dict[tuple[int, str], Value] = {(1, "cos"): times.hold(cycle, cosine)}

        def get_part(sign: int, name: str) -> Value:
            if (sign, name) not in held:
                part = parts[name] if sign > 0 else (-parts[name])[:WIDTH].as_signed()
                held[sign, name] = times.hold(cycle, part)
            return held[sign, name]

        for (i, j, part), (sign, name) in list_entries().items():
            m.d.comb += u[i][j][part].eq(get_part(sign, name))
