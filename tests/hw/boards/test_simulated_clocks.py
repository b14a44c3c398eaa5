"""A simulated engine has the clocks of its board, so its cycles give the board's time."""

import dataclasses
import itertools

import numpy as np
import pytest

import tmesh
from tmesh.core.config import CONFIGS
from tmesh.core.devices import attach_core
from tmesh.core.devices.verilator import VerilatorConnection
from tmesh_hw.boards.simulated_clocks import build_clocked_core, find_clock_ratio
from tmesh_hw.digest import build_digest
from tmesh_hw.export import simulation_verilog
from tmesh_robots.sim.engine_cycles import CountingDevice
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.units import find_units

#: The designs with two clocks, as docs/boards.md states them.
RATIOS = {"ecpix5-tensor": 3, "ecpix5-trail": 3, "ecpix5-map": 2}
RATIOS |= {"zynq7020-trail": 2, "k26-trail": 2, "zu7ev-trail": 2}

SMALL = dataclasses.replace(
    CONFIGS["ecpix5-trail"],
    cordics=0,
    relax_lanes=1,
    relax_bodies=4,
    relax_links=8,
    relax_rows=1024,
)


def test_only_ethernet_boards_above_60_mhz_and_socs_have_two_clocks() -> None:
    ratios = {name: find_clock_ratio(config) for name, config in CONFIGS.items()}
    assert {name: ratio for name, ratio in ratios.items() if ratio != 1} == RATIOS


@pytest.mark.parametrize(
    ("name", "ratio"), [("k26-trail", 2), ("ecpix5-trail", 4), ("ulx3s-25f-trail", 1)]
)
def test_an_engine_keeps_its_board_at_200_mhz(name: str, ratio: int) -> None:
    assert find_clock_ratio(dataclasses.replace(CONFIGS[name], clock_hz=200e6)) == ratio


@pytest.mark.long
def test_a_small_swarms_tick_takes_the_time_of_the_board() -> None:
    """Most of this tick's time goes to ALIGN, eigenvalues and packets, which run at 60 MHz."""
    fused, replay = None, draw_flight(8, 0, seconds=39).replay()
    for trails in itertools.islice(replay, 29, 37):
        fused = tmesh.fuse(trails, 2, previous=fused)
    trails = next(replay)
    expected = tmesh.fuse(trails, 2, board := CountingDevice("ecpix5-trail", 3), previous=fused)
    with tmesh.open_core("verilator", "ecpix5-trail") as device:
        before = device.cycles
        assert tmesh.fuse(trails, 2, device, previous=fused).verdict == expected.verdict
        seconds = (device.cycles - before) / device.info.clock_hz
    assert seconds == pytest.approx(board.cycles / 180e6, rel=0.05)


def count_cycles(device: tmesh.TensorEngine) -> list[int]:
    """Run RELAX with long pauses, check its bits, and return the cycles after each call."""
    model, totals = tmesh.open_core("model", SMALL), []
    with device:
        for seed in range(3):
            rng = np.random.default_rng(seed)
            operands = draw_operands(rng, extreme=False, bodies=4, links=8, sweeps=2)
            units = map(find_units, (device, model))
            replies = (vars(each.run_relax(*operands, noisy=True)) for each in units)
            np.testing.assert_equal(*replies)
            totals.append(device.cycles)
            for _ in range(20):
                device.connection.counters()
        assert not find_units(device).fallbacks
    return totals


@pytest.mark.long
def test_stopping_the_clock_of_an_idle_relax_changes_no_bit_and_no_cycle() -> None:
    never_stopped = simulation_verilog(build_clocked_core(SMALL, build_digest(SMALL)), None)
    expected = count_cycles(attach_core(VerilatorConnection(SMALL, verilog=never_stopped)))
    assert count_cycles(tmesh.open_core("verilator", SMALL)) == expected


@pytest.mark.long
def test_the_netlist_takes_the_cycles_of_verilator() -> None:
    expected = count_cycles(tmesh.open_core("verilator", SMALL))
    assert count_cycles(tmesh.open_core("netlist", SMALL)) == expected
