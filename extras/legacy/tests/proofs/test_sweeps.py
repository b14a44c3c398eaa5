"""Links of a sweep have the effect of one after another: no read of a qubit passes its write.

A link reads and writes at fixed times after its launch, as a simulation shows. The proof covers
the times of the launches, for any commands and links, with the delays of the real unit.
"""

import math
from typing import Any

from amaranth import Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.sim import Simulator

from tmesh_legacy.hw.sweeps.formats import LINK_CYCLES
from tmesh_legacy.hw.sweeps.sequencer import SweepSequencer
from tmesh_legacy.hw.sweeps.unit import build_sequencer
from tmesh_sim.solver import proven

#: Enough agents for two links that need not wait for each other.
AGENTS = 4

#: The cycle in which the link (3, 1) reads each address agent·3 + axis, from its first read on.
OFFSETS = {9: 0, 3: 1, 10: 4, 4: 5, 11: 8, 5: 9}


class Launches(Elaboratable):
    """Watches the links of any one agent. Their results can be read `late` cycles too late."""

    def __init__(self, dut: SweepSequencer, late: int = 0) -> None:
        self.dut, self.late = dut, late

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        # The memory may show any pair until four cycles after the sequencer has moved on.
        pair, moved = Signal.like(dut.pair), Signal(3)
        changes = Cat(dut.launch | dut.start.valid, moved)
        m.d.sync += moved.eq(changes)
        with m.If(changes.any()):
            m.d.sync += pair.eq(AnySeq(len(pair.as_value())))
        m.d.comb += [
            dut.pair.eq(pair),
            dut.start.valid.eq(AnySeq(1) & ~dut.busy),
            dut.start.payload.eq(AnySeq(dut.start.payload.shape().size)),
        ]

        started, kept = Signal(), Signal(range(AGENTS))
        watched = Mux(started, kept, AnySeq(len(kept)))
        m.d.sync += [started.eq(1), kept.eq(watched)]
        launches = dut.launch & ((pair[0] == watched) | (pair[1] == watched))
        # Counting in slots of at least `LINK_CYCLES` cycles spares the solver minutes.
        phase = Signal(LINK_CYCLES, init=1)
        ends_slot = dut.busy & phase[-1]
        with m.If(dut.busy):
            m.d.sync += phase.eq(phase.rotate_left(1))
        # Bit n tells whether the agent had a launch n + 1 slots ago, up to its last write.
        history = Signal(math.ceil((dut.lead + dut.latency + max(OFFSETS.values())) / LINK_CYCLES))
        with m.If(ends_slot):
            m.d.sync += history.eq(Cat(launches, history))
        # At worst, the agent is the second end of one link and the first end of the next.
        unwritten = history[: (dut.latency + 1 + self.late) // LINK_CYCLES].any()
        m.d.comb += [
            Assert(~dut.launch | ends_slot),
            Assert(~(launches & unwritten)),
            # The unit answers when `busy` falls, and its next command may touch any qubit.
            Assert(dut.busy | ~history.any()),
        ]
        return m


def test_no_link_starts_before_its_agents_are_written() -> None:
    assert proven(Launches(build_sequencer(AGENTS, links=2)))
    # The proof would notice results that come a slot later, and a slot that is not compared.
    assert not proven(Launches(build_sequencer(AGENTS, links=2), late=LINK_CYCLES))
    forgetful = build_sequencer(AGENTS, links=2)
    forgetful.guarded_slots -= 1
    assert not proven(Launches(forgetful))


def test_a_link_reads_and_writes_at_the_times_of_the_proof() -> None:
    dut = build_sequencer(AGENTS, links=2)
    launches, reads, writes = [], {}, {}

    async def bench(ctx: Any) -> None:
        ctx.set(dut.pair, [3, 1])
        for cycle in range(100):
            ctx.set(dut.start.valid, cycle == 0)
            launches.extend([cycle] * ctx.get(dut.launch))
            for port, times in ((dut.read, reads), (dut.write, writes)):
                if ctx.get(port.valid):
                    times[ctx.get(port.payload)] = cycle - launches[0]
            await ctx.tick()

    simulator = Simulator(dut)
    simulator.add_clock(1e-8)
    simulator.add_testbench(bench)
    simulator.run()
    assert reads == {qubit: dut.lead + offset for qubit, offset in OFFSETS.items()}
    assert writes == {qubit: time + dut.latency for qubit, time in reads.items()}
