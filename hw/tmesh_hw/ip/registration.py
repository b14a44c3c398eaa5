"""The registration of point sets, as a block for other designs."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.support import checks
from tmesh_hw.blocks import Queue
from tmesh_hw.geometry import Align
from tmesh_hw.geometry.formats import numbers


class RegistrationBlock(wiring.Component):
    """An `Align` that takes a set of pairs as a packet, and checks its weights as the engine does.

    Members
    -------
    i: stream of ``{a, b, weight, last: 1}``; `last` ends a set
    o: stream of the results of `Align`, with the flags `saturated` and `refused`
    """

    #: The input field that `Packets` drives from TLAST.
    tlast = "last"

    def __init__(self, *, f: int) -> None:
        self.f = checks.integer("f", f, 4, 16)
        self._align = Align(f=f)
        self.interval, self.latency = self._align.interval, self._align.latency
        pair = {"a": numbers(f, 3), "b": numbers(f, 3), "weight": f + 1, "last": 1}
        result = {**self._align.o.payload.shape().members, "saturated": 1, "refused": 1}
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(pair))),
                "o": Out(stream.Signature(data.StructLayout(result))),
            }
        )

    @staticmethod
    def has_result(operand: data.View) -> Value:
        """Return a bit that is high for the last pair of a set."""
        return operand.last

    def describe(self) -> str:
        """Return the block's part of its data sheet, in Markdown."""
        return f"""\
The block finds the rigid motion that takes the points `b` closest to the points `a` (Horn 1987).
An operand is a pair of points with its weight. A packet is a set of any number of pairs, and its
reply is one result. The motion is x → R (x − `centroid_b`) + `centroid_a`.

- All numbers have {self.f} fraction bits. Points in the unit ball never saturate.
- The weights of a set must sum to exactly {1 << self.f}. Otherwise its result is zero and
  `refused`.
- `rotation` is R as a quaternion (w, x, y, z), of either sign.
- `values` are the eigenvalues of Horn's matrix, ascending. If the last two are close, the points
  lie near a line, and R is uncertain.
- If a sum overflows, `rotation` and `values` are zero, and the result is `saturated`.

The block takes up to one beat in each clock, and a set every {self.interval:g} clocks in the mean.
It computes for {self.latency} clocks after a set's last pair, and works on many sets at once."""

    def elaborate(self, platform: Any) -> Module:
        m, pair, result = Module(), self.i.payload, self.o.payload
        m.submodules.align = align = self._align
        m.submodules.refusals = refusals = Queue(1, depth=64)
        # The top bit of the weights' sum sticks, so that a long set cannot wrap round to 1.
        total = Signal(self.f + 2)
        following = (total[:-1] + pair.weight) | (total[-1] << self.f + 1)
        takes = self.i.valid & self.i.ready
        with m.If(takes):
            m.d.sync += total.eq(Mux(pair.last, 0, following))
        weight = Cat(pair.weight, 0)
        solution, refused = align.o.payload, refusals.o.payload
        m.d.comb += [
            align.i.payload.eq(Cat(pair.a, pair.b, Mux(pair.last, ~weight, weight))),
            align.i.valid.eq(self.i.valid & refusals.i.ready),
            self.i.ready.eq(align.i.ready & refusals.i.ready),
            refusals.i.payload.eq(following != 1 << self.f),
            refusals.i.valid.eq(takes & pair.last),
            result.eq(Mux(refused, 0, solution.as_value())),
            result.saturated.eq(~refused & (solution.rotation.as_value() == 0)),
            result.refused.eq(refused),
            self.o.valid.eq(align.o.valid),
            align.o.ready.eq(self.o.ready),
            refusals.o.ready.eq(self.o.valid & self.o.ready),
        ]
        return m
