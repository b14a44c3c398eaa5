"""The third stage of RELAX: a link's sums reduce to a force and two torques."""

import operator
from typing import Any

from amaranth import Module
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.golden.logarithms import SINE_BITS
from tmesh.core.golden.relax import SUM_BITS
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.relax.arithmetic import limit, rotate, round_shift
from tmesh_hw.relax.formats import SINE_WIDTH, SUMS, TURN, struct, vector


class LinkTrace(wiring.Component):
    """Computes `tmesh.core.golden.relax.partial_trace` of one link and lane in each cycle.

    Members
    -------
    i: `force` and `moments` of `SUMS`, and `own`, the `TURN` of the link's first body
    o: the force in the map's frame, and its torques about both bodies, `latency` cycles later
    """

    latency = 8

    def __init__(self) -> None:
        operands = struct(force=SUMS["force"].shape, moments=SUMS["moments"].shape, own=TURN)
        super().__init__({"i": In(operands), "o": Out(vector(SUM_BITS, 5))})

    def elaborate(self, platform: Any) -> Module:
        m, i = Module(), self.i
        flow = Dataflow(m, platform)
        x, y, z = (flow.register(limit(flow, each, SUM_BITS)) for each in flow.enter(*i.force))
        cos, sin = (
            round_shift(flow, each, 2, SINE_WIDTH - 2) for each in flow.enter(i.own.cos, i.own.sin)
        )
        moments = flow.enter(*i.moments)
        torques = [
            round_shift(flow, flow.stage(operator.sub, moments[n + 1], moments[n]), 7, 22)
            for n in (0, 2)
        ]
        wrench = [*rotate(flow, cos, sin, x, y, SINE_BITS - 2), z, *torques]
        limited = [flow.register(limit(flow, each, SUM_BITS)) for each in wrench]
        flow.leave(self.latency, zip(self.o, limited, strict=True))
        return m
