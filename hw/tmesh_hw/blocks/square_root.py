"""The integer square root."""

import math
from typing import Any

import numpy as np
from amaranth import Cat, Module, Mux, Signal, unsigned
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.support import checks


class SquareRoot(wiring.Component):
    """``o.root = math.isqrt(i.n)``, one bit per cycle and one number at a time.

    The block takes no input while a result waits, so ``i.ready`` need not depend on ``o.ready``.

    Parameters
    ----------
    width: bits of the root, from 1 to 26; n has twice as many.

    Members
    -------
    i: stream of ``{n: unsigned(2·width)}``
    o: stream of ``{root: unsigned(width)}``
    """

    def __init__(self, *, width: int) -> None:
        self.width = checks.integer("width", width, 1, 26)
        operand = data.StructLayout({"n": unsigned(2 * width)})
        result = data.StructLayout({"root": unsigned(width)})
        super().__init__({"i": In(stream.Signature(operand)), "o": Out(stream.Signature(result))})

    @property
    def latency(self) -> int:
        """Cycles from input to result: one to load, and one per bit of the root."""
        return self.width + 1

    @property
    def interval(self) -> int:
        """Cycles between inputs: the latency, and one cycle in which the result leaves."""
        return self.width + 2

    def model(self, n: IntArray) -> IntArray:
        """Return the square roots of the integers `n`, rounded down."""
        return np.vectorize(math.isqrt, otypes=[np.int64])(n)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        width = self.width
        rest = Signal(width + 2, reset_less=True)  # the rest of the examined digits
        digits = Signal(2 * width, reset_less=True)
        left = Signal(range(width + 1))
        busy = Signal()
        root = self.o.payload.root
        m.d.comb += [
            self.o.valid.eq(busy & (left == 0)),
            self.i.ready.eq(~busy),
        ]
        trial = Cat(digits[-2:], rest) - Cat(1, 0, root)
        bit = trial >= 0
        with m.If(busy & (left != 0)):
            m.d.sync += [
                left.eq(left - 1),
                rest.eq(Mux(bit, trial, Cat(digits[-2:], rest))),
                digits.eq(digits << 2),
                root.eq(Cat(bit, root)),
            ]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += busy.eq(0)
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [
                busy.eq(1),
                left.eq(width),
                rest.eq(0),
                digits.eq(self.i.payload.n),
                root.eq(0),
            ]
        return m
