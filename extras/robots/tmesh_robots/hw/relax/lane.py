"""A lane of RELAX, which computes the rows of one hypothesis."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_robots.hw.relax.formats import LEVERS, MOTION, NOISE, ROW, SUMS
from tmesh_robots.hw.relax.residual import RowResidual
from tmesh_robots.hw.relax.sums import RowSums


class Lane(wiring.Component):
    """Takes a row in each cycle, and sums its forces over each link.

    The lanes form two shift registers. One brings each lane its next motion, and the other takes
    its sums away, while the lane goes on with other rows. No bus thus spans the chip.

    Parameters
    ----------
    compact: whether the narrow products lie in LUTs, which halves the multipliers.

    Members
    -------
    i_motion, o_motion: one stage of the shift register of motions, at the times of `RowResidual`
    loads: a pulse that makes the next cycle's `o_motion` the link's; its rows may follow a cycle
       after that
    row, noise, levers: the operands of both stages
    unloads: high with a link's last row
    i_sums, o_sums: one stage of the shift register of sums. It has the link's in the cycle after
       the time `latency`.

    Resources
    ---------
    13 multipliers, or 7 if compact.
    """

    latency = RowSums.latency

    def __init__(self, *, compact: bool) -> None:
        self._compact = compact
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
        m.submodules.mac = mac = RowResidual(compact=self._compact)
        m.submodules.kronecker = kronecker = RowSums(compact=self._compact)
        flow = Dataflow(m, platform)
        loads_shift = Signal()
        unloads = Signal()
        loads = add_delays(m, self.loads, 1, reset_less=True, keep=1)[-1]  # to limit fan-out
        flow.drive(mac.shift_time, [(loads_shift, flow.enter(loads)[0])])
        flow.drive(self.latency, [(unloads, flow.enter(self.unloads, shared=True)[0])])
        passing, motion = (Signal(MOTION, name=n, reset_less=True) for n in ("passing", "motion"))
        sums = Signal(SUMS, reset_less=True)
        m.d.sync += [passing.eq(self.i_motion), sums.eq(Mux(unloads, kronecker.o, self.i_sums))]
        for name in MOTION.members:
            with m.If(loads_shift if name in RowResidual.late_members else loads):
                m.d.sync += motion[name].eq(passing[name])
        m.d.comb += [
            self.o_motion.eq(passing),
            mac.i.motion.eq(motion),
            mac.i.row.eq(self.row),
            mac.i.noise.eq(self.noise),
            kronecker.i.pulls.eq(mac.o),
            kronecker.i.levers.eq(self.levers),
            self.o_sums.eq(sums),
        ]
        return m
