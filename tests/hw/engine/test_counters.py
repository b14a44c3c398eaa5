"""Counters of the engine, far beyond the clocks that a simulation has."""

from typing import Any

from amaranth.hdl import Fragment
from amaranth.sim import Simulator

from tmesh.core.isa.packets import INTEGER, Counter
from tmesh_hw.engine.counters import Counters

COUNTED = Counter.CYCLES, Counter.SATURATIONS


def test_each_counter_carries_through_all_its_bits() -> None:
    """Each is set to 2ⁿ − 1 and counts once, for every n."""
    dut = Counters(COUNTED)
    fragment = Fragment.get(dut, None)
    registers = {
        signal.name: signal
        for statements in fragment.statements.values()
        for signal in statements._lhs_signals()
    }

    async def bench(ctx: Any) -> None:
        await ctx.tick().repeat(4)
        for counter in COUNTED:
            ctx.set(dut.number, int(counter))
            for bit in range(2 * INTEGER):
                ctx.set(registers[counter.name.lower()], (1 << bit) - 1)
                ctx.set(dut.events[counter.name], 1)
                await ctx.tick()
                ctx.set(dut.events[counter.name], 0)
                await ctx.tick().repeat(4)
                assert ctx.get(dut.count) == 1 << bit
        for reserved in set(Counter) - set(COUNTED):
            ctx.set(dut.number, int(reserved))
            await ctx.tick().repeat(2)
            assert ctx.get(dut.count) == 0

    simulator = Simulator(fragment)
    simulator.add_clock(1e-8)
    simulator.add_testbench(bench)
    simulator.run()
