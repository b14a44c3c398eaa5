"""`tmesh measure trail speed`: its peers are right, and its estimates leave out no work."""

import dataclasses
import math
import re
import shutil
from types import SimpleNamespace

import pytest

from tmesh.simulation.swarm.flights import draw_flight
from tmesh_lab.experiments.trails import computers, peer_times, small_core, speed
from tmesh_lab.experiments.trails.cases import Plan
from tmesh_lab.experiments.trails.workload import HostWork, KernelCall


def measure_rows(monkeypatch, robots, only):
    monkeypatch.setattr(speed, "SIZES", [robots])
    return [list(row.values())[1:] for row in speed.measure_speed(Plan(only=only))]


@pytest.mark.parametrize(
    "peer", ["float_step", "marquardt", "ekf_update", "gtsam_batch", "gtsam_update"]
)
def test_a_peer_gets_a_time_only_if_it_finds_the_truth(peer):
    if "gtsam" in peer:
        pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    time_peer, flight = getattr(peer_times, f"time_{peer}"), draw_flight(7, 0)
    assert time_peer(flight) > 0
    elsewhere = flight.truth.copy()
    elsewhere[0, -1, 0] += 5
    assert math.isnan(time_peer(dataclasses.replace(flight, truth=elsewhere)))


@pytest.mark.parametrize("time_peer", [peer_times._time_ekf, peer_times.time_gtsam_update])
def test_a_timed_filter_follows_the_flight(monkeypatch, time_peer):
    if time_peer is peer_times.time_gtsam_update:
        pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    monkeypatch.setattr(peer_times, "OFF_METRES", 0.2)
    assert time_peer(speed.TimedSwarm(16, 0).tracked_flight) > 0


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


def test_a_small_chip_leaves_a_part_of_a_large_acquisition_to_its_host(monkeypatch):
    small, large = measure_rows(monkeypatch, 32, "(ulx3s|k26).* holds")
    assert 0 < float(small[0]) < 100
    assert large == ["100", "100"]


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
