"""Words cross between the clocks of link and engine in order, and none survives a restart."""

import dataclasses
import random

import pytest
from amaranth import ClockDomain, Fragment, Module
from amaranth.sim import Simulator

from tmesh.core.config import CONFIGS
from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.crossing import ClockCrossing
from tmesh_hw.ethernet import EthernetEngine
from tmesh_hw.layouts import word_layout


@pytest.mark.parametrize("kind", ["plain", "one_by_one", "paced"])
@pytest.mark.parametrize("ratio", [1.0, 1.37, 3.0])
def test_each_session_gets_its_own_words_back_in_order(ratio: float, kind: str) -> None:
    m, rng = Module(), random.Random(0)
    m.domains.other = other = ClockDomain()
    options = {} if kind == "plain" else {kind: True}
    m.submodules.crossing = dut = ClockCrossing(Queue(word_layout(16), depth=4), **options)
    m.d.comb += dut.clock.eq(other.clk)

    async def run_sessions(ctx) -> None:
        for session in range(12):
            # Short sessions end within the restart, and others with full queues.
            cycles, reading = rng.choice([3, 20, 120]), rng.choice([0, 0.5, 1])
            sent, received = 0, []
            for cycle in range(cycles + 100 * (session % 2)):
                ctx.set(dut.i.payload.data, session << 8 | sent)
                ctx.set(dut.i.valid, offers := cycle < cycles and rng.random() < 0.8)
                ctx.set(dut.o.ready, takes := cycle >= cycles or rng.random() < reading)
                *_, ready, valid, word = await ctx.tick().sample(
                    dut.i.ready, dut.o.valid, dut.o.payload.data
                )
                sent += offers and ready
                received += [word] * (takes and valid)
            count = sent if session % 2 else len(received)
            assert received == [session << 8 | n for n in range(count)]
            assert sent > (5 if kind == "one_by_one" else 30) or cycles < 120
            ctx.set(dut.i.valid, 0)
            ctx.set(dut.reset, 1)
            await ctx.tick()
            ctx.set(dut.reset, 0)

    simulator = Simulator(m)
    simulator.add_clock(1e-6)
    simulator.add_clock(1e-6 / ratio, phase=0.1e-6, domain="other")
    simulator.add_testbench(run_sessions)
    simulator.run()


def test_a_design_that_wires_no_second_clock_needs_none() -> None:
    design = EthernetEngine(config=dataclasses.replace(CONFIGS["ulx3s-25f-trail"], link=64))
    assert set(design.signature.members) == {"socket", "busy", "reset"}
    Fragment.get(design, None)
