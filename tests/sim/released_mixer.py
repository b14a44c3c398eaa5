"""The example of the library's page in release 0.14.0, which stalls an inner step by itself."""

import numpy as np
from amaranth import Array, EnableInserter, Module, Signal
from amaranth.lib import stream, wiring

from tmesh_hw.tensor import TensorStep

F = 14
GATE = np.cos(0.3) * np.eye(4) + 1j * np.sin(0.3) * np.eye(4)[[0, 2, 1, 3]]  # a partial swap
U = np.rint(2**F * np.stack([GATE.real, GATE.imag], axis=-1)).astype(np.int64)


class Mixer(wiring.Component):
    """Applies GATE to each pair of qubits."""

    def __init__(self):
        self.step = TensorStep(interval=16, f=F)
        pairs, results = (stream.Signature(x.payload.shape()) for x in (self.step.i, self.step.o))
        super().__init__({"i": wiring.In(pairs), "o": wiring.Out(results)})

    def elaborate(self, platform):
        m, step = Module(), self.step
        runs = ~step.o.valid | self.o.ready  # the whole step waits for the receiver
        m.submodules.step = EnableInserter(runs)(step)

        row = Signal(range(5))  # after a reset, the rows of U enter one by one
        rows = Array(
            step.i_u.payload.shape()
            .const({"row": [{"re": re, "im": im} for re, im in entries], "last": n == 3})
            .as_value()
            for n, entries in enumerate(U.tolist())
        )
        m.d.comb += [step.i_u.payload.eq(rows[row]), step.i_u.valid.eq(row < 4)]

        pause = Signal(range(step.interval))  # the cycles until the step takes another pair
        with m.If(runs):
            m.d.sync += row.eq(row + step.i_u.valid)
            with m.If(step.i.valid):
                m.d.sync += pause.eq(step.interval - 1)
            with m.Elif(pause != 0):
                m.d.sync += pause.eq(pause - 1)

        m.d.comb += [
            self.i.ready.eq(runs & (row == 4) & (pause == 0)),
            step.i.valid.eq(self.i.valid & self.i.ready),
            step.i.payload.eq(self.i.payload),
            self.o.valid.eq(step.o.valid),
            self.o.payload.eq(step.o.payload),
        ]
        return m
