"""The LEDs' signals, at a clock of 256 Hz."""

import numpy as np
import pytest
from amaranth.sim import Simulator

from tmesh_hw.boards.leds import StatusLights

HERTZ = 256


def watch(receiving):
    """Return heartbeat and traffic for each cycle of four seconds; data arrive in `receiving`."""
    lights, seen = StatusLights(hertz=HERTZ), []

    async def bench(ctx):
        for cycle in range(4 * HERTZ):
            ctx.set(lights.receiving, cycle in receiving)
            seen.append((await ctx.tick().sample(lights.heartbeat, lights.traffic))[2:])

    simulator = Simulator(lights)
    simulator.add_clock(1 / HERTZ)
    simulator.add_testbench(bench)
    simulator.run()
    return np.array(seen, dtype=int).T


def count_flashes(light):
    return np.count_nonzero(np.diff(light) == 1)


def test_an_idle_board_only_blinks_once_a_second():
    heartbeat, traffic = watch(())
    assert (count_flashes(heartbeat), heartbeat.mean()) == (4, 0.5)
    assert not traffic.any()


@pytest.mark.parametrize("cycle", [15, 16, 17])
def test_one_cycle_of_data_makes_one_visible_flash(cycle):
    _, traffic = watch([cycle])
    assert (count_flashes(traffic), traffic.sum() / HERTZ) == (1, 1 / 16)


def test_steady_data_make_eight_flashes_a_second():
    assert count_flashes(watch(range(4 * HERTZ))[1]) == 4 * 8
