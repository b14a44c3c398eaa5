"""A lane of RELAX, which computes the rows of one hypothesis."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.relax.formats import LEVERS, MOTION, NOISE, ROW, SUMS
from tmesh_hw.relax.kronecker import RowKronecker
from tmesh_hw.relax.mac import RowMac


class Lane(wiring.Component):
    """Takes a row in each cycle, and sums its forces over each link.

    The lanes form two shift registers. One brings each lane its next motion, and the other takes
    its sums away, while the lane goes on with other rows. No bus thus spans the chip.

    Members
    -------
    i_motion, o_motion: one stage of the shift register of motions
    loads: a pulse that makes the motion of the next cycle's `o_motion` that of the link
    row, noise: the operands of `RowMac`; a link's first row may come two cycles after `loads`
    levers: the row's operands of `RowKronecker`, `lever_lag` cycles after the row
    unloads: a pulse `unload_lag` cycles after a link's last row; two cycles later, `o_sums` has
       the link's sums
    i_sums, o_sums: one stage of the shift register of sums
    """

    lever_lag = RowMac.latency - 1
    unload_lag = lever_lag + RowKronecker.latency

    def __init__(self) -> None:
        super().__init__(
            {
                "i_motion": In(MOTION),
                "o_motion": Out(MOTION),
                "loads": In(1),
                "row": In(ROW),
                "noise": In(NOISE),
                "levers": In(LEVERS),
                "unloads": In(1),
                "i_sums": In(SUMS),
                "o_sums": Out(SUMS),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.mac = mac = RowMac()
        m.submodules.kronecker = kronecker = RowKronecker()
        # Each lane has its own copy of what all lanes share, to limit fan-out.
        loads, levers, unloads = (
            add_delays(m, shared, 1, reset_less=True, keep=1)[-1]
            for shared in (self.loads, self.levers, self.unloads)
        )
        passing, motion = (Signal(MOTION, name=n, reset_less=True) for n in ("passing", "motion"))
        sums = Signal(SUMS, reset_less=True)
        m.d.sync += [passing.eq(self.i_motion), sums.eq(Mux(unloads, kronecker.o, self.i_sums))]
        with m.If(loads):
            m.d.sync += motion.eq(passing)
        m.d.comb += [
            self.o_motion.eq(passing),
            mac.i.motion.eq(motion),
            mac.i.row.eq(self.row),
            mac.i.noise.eq(self.noise),
            kronecker.i.pulls.eq(mac.o),
            kronecker.i.levers.eq(levers),
            self.o_sums.eq(sums),
        ]
        return m
