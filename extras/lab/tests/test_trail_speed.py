"""`tmesh measure trail speed`: its peers are right, and its estimates leave out no work."""

import dataclasses
import itertools
import math
import re
import shutil
from types import SimpleNamespace

import numpy as np
import pytest

import tmesh
from tmesh.support.errors import ToolError
from tmesh_lab.experiments.trails import computers, peer_times, small_core, speed, tracking_speed
from tmesh_lab.experiments.trails.cases import Plan
from tmesh_lab.experiments.trails.tracking_speed import TimedMission
from tmesh_lab.experiments.trails.workload import HostWork, KernelCall
from tmesh_robots.sim.engine_cycles import CountingDevice
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.scores import score_map


def measure_rows(monkeypatch, robots, only):
    monkeypatch.setattr(speed, "SIZES", [robots])
    monkeypatch.setattr(tracking_speed, "TICKS", 10)
    return [list(row.values())[1:] for row in speed.measure_speed(Plan(only=only))]


@pytest.mark.long_cases(peer=["ekf_update"])
@pytest.mark.parametrize(
    "peer", ["float_step", "marquardt", "ekf_update", "bank_update", "gtsam_batch", "gtsam_update"]
)
def test_a_peer_gets_a_time_only_if_it_finds_the_truth(peer):
    if "gtsam" in peer:
        pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    time_peer, flight = getattr(peer_times, f"time_{peer}"), draw_flight(7, 0)
    assert time_peer(flight) > 0
    elsewhere = flight.truth.copy()
    elsewhere[0, -1, 0] += 5
    assert math.isnan(time_peer(dataclasses.replace(flight, truth=elsewhere)))


@pytest.mark.parametrize(
    "time_peer", [peer_times._time_ekf, peer_times.time_bank_update, peer_times.time_gtsam_update]
)
def test_a_timed_filter_follows_the_flight(monkeypatch, time_peer):
    if time_peer is peer_times.time_gtsam_update:
        pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    monkeypatch.setattr(peer_times, "OFF_METRES", 0.2)
    assert time_peer(TimedMission(16, 10, seed=0).tracked_flight) > 0


def test_an_estimate_adds_chip_link_python_and_the_calls_that_the_chip_left(monkeypatch):
    monkeypatch.setattr(computers, "_time_step", lambda: 2e-9)
    monkeypatch.setattr(computers, "estimate_step", lambda _, width: {16: 6e-9, 8: 8e-9}[width])
    work = HostWork(10, [KernelCall(100, 1, None), KernelCall(10**9, 40, None)])
    engine = SimpleNamespace(cycles=5e8, sent=3, received=1, exchanges=7)
    series = SimpleNamespace(count_engine=lambda _: (work, engine))
    board = computers.FpgaSetup("k26-trail", 1e8, 0.5, 1)
    host = computers.ArmHost(small_core.A76, 2)
    assert board.estimate_seconds(series) == 5 + 2 + 7 + 51
    assert board.estimate_seconds(series, host) == pytest.approx(5 + 2 + 7 + 20 + 3 + 40)
    assert host.estimate_seconds(work, threaded=False) == pytest.approx(20 + 3 + 120)


@pytest.mark.long
def test_a_small_chip_leaves_a_part_of_a_large_acquisition_to_its_host(monkeypatch):
    small, large = measure_rows(monkeypatch, 32, "(ulx3s|k26).* holds")
    assert 0 < float(small[0]) < 100
    assert large == ["100", "100"]


def test_the_product_and_its_peers_are_timed_on_the_same_keyframes():
    mission = TimedMission(7, 6, seed=0)
    ticks = [fusion() for fusion in mission.series.fusions]
    assert len(mission.timing.seconds) == len(ticks) == 6
    assert mission.tracked_flight.times.tolist() == list(range(29, 36))
    for keyframe, tick in enumerate(ticks, 1):
        score = score_map(tick.value, mission.tracked_flight.truth[:, keyframe], range(7))
        assert len(score.placed) == 7
        assert score.worst < 0.5  # a drone flies over a metre in a keyframe


def test_an_engine_spends_on_replayed_ticks_what_it_spends_on_the_mission(monkeypatch):
    flight = draw_flight(10, 0, seconds=40, heights=True)
    replay, engine = itertools.islice(flight.replay(), 29, None), CountingDevice("k26-trail")
    fused = tmesh.fuse(next(replay), 3)
    for trails in replay:
        fused = tmesh.fuse(trails, 3, engine, previous=fused)
    [(exchanges, kilocycles)] = measure_rows(monkeypatch, 10, "k26.* spends")
    assert float(exchanges) == pytest.approx(engine.exchanges / 10, abs=0.5)
    assert float(kilocycles.replace(",", "")) == pytest.approx(engine.cycles / 1e4, abs=0.5)


def test_the_ratios_of_a_mission_are_the_filters_times_over_its_mean_tick():
    timing = SimpleNamespace(seconds=np.array([0.001, 0.001, 0.010]))
    mission = SimpleNamespace(timing=timing, ekf_seconds=0.002, bank_seconds=0.012)
    rows = tracking_speed.list_tracking_rows(lambda _: mission)
    row = rows["tracking 8 drones, beside the filters"]()
    assert list(row.values()) == ["4.0", "2.00", "0.50", "12.00", "3.00"]


def test_a_row_without_its_tool_has_dashes_and_a_reason(monkeypatch, capsys):
    monkeypatch.setattr(shutil, "which", lambda _: None)
    assert measure_rows(monkeypatch, 10, "Pi 5, 1") == [["–", "–"]]
    assert "llvm-mca is missing" in capsys.readouterr().err


def test_the_timed_arm_loops_use_neon_for_a_whole_row():
    loops = "".join(small_core._list_loops(8))
    # A row has three logarithms of two registers each, two levers, three forces and a pull.
    assert len(re.findall(r"\t[su]cvtf\t", loops)) == 6
    assert loops.count("\tsqrdmulh\t") == 6
    assert "\tsmlal\t" in loops


def test_the_estimate_for_a_small_core_names_its_missing_tool(monkeypatch):
    monkeypatch.setenv("PATH", "")
    with pytest.raises(ToolError, match="llvm-mca is missing"):
        small_core.estimate_step()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("llvm-mca"), reason="needs llvm-mca")
def test_the_estimate_for_a_small_core_covers_at_least_the_precise_products():
    # A step has seven of them, and a Cortex-A55 makes at most eight in a cycle.
    assert small_core.estimate_step() * small_core.A55.clock_hz > 7 / 8
