"""Each engine for trails tracks a swarm on its chip, in the cycles that the docs state."""

import dataclasses
import functools
import itertools
from collections import Counter

import numpy as np
import pytest

import tmesh
from tmesh.core.config import CONFIGS
from tmesh_robots.sim.engine_cycles import RELAX, ROWS, SHORT, SWEEPS, CountingDevice
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.missions import FIRST_KEYFRAME, FREE_SECONDS
from tmesh_robots.units import find_units
from tmesh_sim.ethernet_board import SimulatedEthernetBoard

#: The robots that each engine tracks, as extras/robots/docs/method.md says.
ROBOTS = {
    "ulx3s-25f-trail": 60,
    "ecpix5-trail": 250,
    "zynq7020-trail": 250,
    "k26-trail": 256,
    "zu7ev-trail": 256,
}


@functools.cache
def prepare_tick(robots: int) -> functools.partial:
    """Return a tick with five new keyframes, as a function of the device."""
    flight = draw_flight(robots, 0, seconds=FREE_SECONDS + 5, heights=True)
    replay = itertools.islice(flight.replay(), FIRST_KEYFRAME, None, 5)
    acquired = tmesh.fuse(next(replay), 3)
    return functools.partial(tmesh.fuse, next(replay), 3, previous=acquired)


def add_shares(shares: Counter, causes: tuple[str, ...]) -> int:
    return sum(shares[cause] for cause in causes)


def test_sixteen_lanes_are_busy_in_a_tick_of_64_robots() -> None:
    device = CountingDevice("k26-trail")
    assert prepare_tick(64)(device).value.tracked
    assert device.shares[ROWS] >= 0.7 * add_shares(device.shares, SWEEPS)
    assert device.shares[SHORT] < 0.02 * device.shares[ROWS]


@pytest.mark.slow
def test_an_acquisition_takes_fewer_cycles_in_proportion_to_the_lanes() -> None:
    trails, cycles = draw_flight(64, 0).to_trails(), {}
    for name in ROBOTS.keys() - {"ulx3s-25f-trail", "zynq7020-trail"}:
        tmesh.fuse(trails, 9, device := CountingDevice(name, ratio=1))
        assert not find_units(device).fallbacks
        cycles[device.config.relax_lanes] = add_shares(device.shares, RELAX)
    assert cycles[16] <= 0.52 * cycles[8]
    assert cycles[32] <= 0.28 * cycles[8]


@pytest.mark.long_cases(name=["ecpix5-trail", "k26-trail"])
@pytest.mark.slow
@pytest.mark.parametrize("name", ROBOTS)
def test_a_tick_fits_the_memories(name: str) -> None:
    fused = prepare_tick(ROBOTS[name])(CountingDevice(name))
    assert fused.value.tracked
    assert fused.host_operations["mac"] == 0 < fused.operations["mac"]


def test_a_tick_beyond_the_memories_costs_the_engine_nothing() -> None:
    fused = prepare_tick(64)(device := CountingDevice("ulx3s-25f-trail"))
    assert fused.host_operations == fused.operations
    assert (device.cycles, device.sent) == (0, 0)


@pytest.mark.long
@pytest.mark.parametrize("name", ["ulx3s-25f-trail", "ecpix5-trail", "k26-trail"])
def test_the_gateware_tracks_with_the_models_bits_in_the_counted_cycles(name: str) -> None:
    counting, tick = CountingDevice(name), prepare_tick(ROBOTS[name])
    with tmesh.open_core("verilator", name) as device:
        fused, expected = tick(device), tick(counting)
    assert (fused.verdict, fused.checkpoint) == (expected.verdict, expected.checkpoint)
    assert fused.host_operations["mac"] == 0
    assert find_units(device).fallbacks == find_units(counting).fallbacks
    assert device.cycles == pytest.approx(counting.cycles, rel=0.02)


@pytest.mark.slow
def test_an_ethernet_board_reports_the_time_that_its_simulation_took() -> None:
    sizes = {"relax_lanes": 1, "relax_bodies": 4, "relax_links": 8, "relax_rows": 1024}
    config = dataclasses.replace(CONFIGS["ecpix5-trail"], cordics=0, **sizes)
    operands = draw_operands(np.random.default_rng(0), extreme=False, bodies=4, links=8, sweeps=40)
    with (
        SimulatedEthernetBoard(config) as board,
        tmesh.open_core(board.device, config, timeout=60) as device,
    ):
        before, start = device.cycles, board.core.cycles
        find_units(device).run_relax(*operands, noisy=True)
        told = (device.cycles - before) / device.info.clock_hz
        assert told == pytest.approx((board.core.cycles - start) / config.clock_hz, rel=0.2)
