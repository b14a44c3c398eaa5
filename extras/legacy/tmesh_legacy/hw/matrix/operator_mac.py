"""A multiply-accumulate block that computes L X R† for complex 4×4 matrices L, X and R."""

from typing import Any

from amaranth import Array, Module, Mux, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.fifo import SyncFIFO
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray
from tmesh_hw.matrix.entrywise_mac import ORDER, EntrywiseMac
from tmesh_hw.numbers import matrix


class OperatorMac(wiring.Component):
    """Computes ``y = left @ x @ right.conj().T`` for 4×4 complex matrices.

    One stream transfer holds all three matrices. The block feeds their entries to an `EntrywiseMac`
    over several cycles, and raises ``i.ready`` only in the last of these. It takes an input every
    ``interval(hermitian)`` cycles.

    If `left` equals `right` and x is Hermitian, set ``hermitian`` to save time. Only y's upper
    triangle is then computed, and the lower one is its conjugate.

    `left` and `right` are in Q(2, f), and x is in any format of f+2 bits. The product ``left @ x``
    is rounded half to even to x's format, and sets ``saturated`` if it clips. The result y has f
    more fraction bits than x, and is not rounded.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    lanes: complex multipliers: 1, 2, 4, 8 or 16. Each consists of four real ones.
    carry: shape of the caller's own data, which passes unchanged from an input to its result.

    Members
    -------
    i: stream of ``{left, x, right: 4×4 Complex(f+2), hermitian: 1, carry}``
    o: stream of ``{y: 4×4 Complex(2f+7), saturated: 1, carry}``
    """

    #: Results that may be in flight or waiting.
    _RESULTS = 4

    def __init__(self, *, f: int, lanes: int, carry: ShapeLike = 0) -> None:
        self.f, self.lanes = f, lanes
        self._mac = EntrywiseMac(f=f, lanes=lanes, carry=carry)
        operand = matrix(4, f + 2)
        command = {"left": operand, "x": operand, "right": operand, "hermitian": 1, "carry": carry}
        reply = {"y": matrix(4, 2 * f + 7), "saturated": 1, "carry": carry}
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(command))),
                "o": Out(stream.Signature(data.StructLayout(reply))),
            }
        )

    def interval(self, hermitian: bool) -> int:
        """Return the cycles between inputs at full throughput; a `hermitian` result takes fewer."""
        return self._mac.interval(hermitian)

    def latency(self, hermitian: bool) -> int:
        """Return the cycles from accepting an input on ``i`` to offering its result on ``o``."""
        return self._mac.latency(hermitian) + 2

    def model(
        self, left: IntArray, x: IntArray, right: IntArray, hermitian: bool
    ) -> tuple[IntArray, BoolArray]:
        """Return the unrounded ``left @ x @ right†`` and its saturation flag, as the hardware does.

        The operands are integer arrays (..., 4, 4, 2), whose last axis holds the real and imaginary
        part. With `hermitian`, the result's upper triangle is mirrored, and its diagonal is real.
        """
        return self._mac.model(left, x, right, hermitian)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.mac = mac = self._mac
        i, o = self.i.payload, self.o.payload
        beats = 16 // mac.loads
        beat, busy = Signal(range(beats)), Signal()
        m.d.comb += [
            mac.begin.valid.eq(self.i.valid & ~busy & mac.room),
            mac.begin.hermitian.eq(i.hermitian),
            mac.begin.carry.eq(i.carry),
            mac.operators.valid.eq(busy),
            mac.x.valid.eq(busy),
            self.i.ready.eq(busy & (beat == beats - 1)),
        ]
        m.d.sync += busy.eq(mac.begin.valid | (busy & ~self.i.ready))
        with m.If(busy):
            m.d.sync += beat.eq(beat + 1)
        for e in range(mac.loads):
            at = [divmod(n, 4) for n in range(e, 16, mac.loads)]
            for name in ("left", "right"):
                entries = Array(i[name][j][k].as_value() for j, k in at)
                m.d.comb += mac.operators[name][e].as_value().eq(entries[beat])
            m.d.comb += mac.x.x[e].as_value().eq(Array(i.x[k][j].as_value() for j, k in at)[beat])

        # A product begins only when the FIFO has room for its result.
        layout = self.o.payload.shape()
        m.submodules.results = results = SyncFIFO(width=layout.size, depth=self._RESULTS)
        result, under_way = Signal(layout, reset_less=True), Signal(range(self._RESULTS + 1))
        begins, leaves = mac.next.valid & mac.next.ready, self.o.valid & self.o.ready
        m.d.sync += [
            under_way.eq(under_way + begins - leaves),
            results.w_en.eq(mac.o.valid & mac.o.last),
        ]
        m.d.comb += [
            mac.next.ready.eq(under_way != self._RESULTS),
            results.w_data.eq(result),
            self.o.valid.eq(results.r_rdy),
            o.eq(data.View(layout, results.r_data)),
            results.r_en.eq(leaves),
        ]
        for number, (p, q) in enumerate(ORDER):
            step, unit = divmod(number, mac.units)
            mirrored = mac.o.hermitian & (p > q)
            entry, y = mac.o.y[unit], result.y
            with m.If(mac.o.valid & (mac.o.step == step) & ~mirrored):
                imaginary = Mux(mac.o.hermitian & (p == q), 0, entry.im)
                m.d.sync += [y[p][q].re.eq(entry.re), y[p][q].im.eq(imaginary)]
                if p < q:
                    with m.If(mac.o.hermitian):
                        m.d.sync += [y[q][p].re.eq(entry.re), y[q][p].im.eq(-entry.im)]
        with m.If(mac.o.valid & mac.o.last):
            m.d.sync += [result.saturated.eq(mac.o.saturated), result.carry.eq(mac.o.carry)]
        return m
