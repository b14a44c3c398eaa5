"""`tmesh measure speedup` for trails: its peers are right, and its boards cannot cheat."""

import dataclasses
import json
import math
import shutil

import numpy as np
import pytest
from scipy.optimize import least_squares

from tmesh.cli.main import main
from tmesh.support.errors import SimulationError, ToolError
from tmesh_lab.experiments.trails import race, small_core, workload
from tmesh_lab.experiments.trails.cases import to_graph
from tmesh_lab.experiments.trails.peers import HUBER_WIDTH, Marquardt, RigidTrails
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import compute_distances
from tmesh_robots.simulation.scores import score_places


def measure_worst(places, truth):
    return score_places(dict(enumerate(places)), truth)[1]


def test_marquardt_finds_the_truth_in_exact_ranges_despite_an_outlier():
    flight = draw_flight(20, 1)  # so many that the envelope leaves out some blocks
    graph = to_graph(flight)
    ranges = compute_distances(flight.truth)[tuple(graph.pairs.T)]
    ranges[0, -1] += 50
    exact = dataclasses.replace(graph, odometry=flight.truth, ranges=ranges)
    places, losses = Marquardt(exact, np.random.default_rng(0)).run(20)
    assert measure_worst(places[losses.argmin()], flight.truth[:, -1]) < 0.02


def test_marquardt_reaches_the_minimum_that_scipy_finds_from_the_truth():
    flight = draw_flight(5, 2)
    graph = to_graph(flight)
    trails = RigidTrails(graph)
    a, b, ranges, weights = np.split(trails.rows.astype(float), [3, 6, 7], axis=2)

    def compute_residuals(unknowns):
        ends = []
        for points, poses in zip((a, b), unknowns.reshape(-1, 4)[graph.pairs.T], strict=True):
            level = points @ [1, 1j, 0] * np.exp(1j * poses[:, 3:])
            ends.append(np.dstack([level.real, level.imag, points[..., 2]]) + poses[:, None, :3])
        distances = np.linalg.norm(ends[1] - ends[0], axis=2, keepdims=True)
        return ((distances - ranges) * np.sqrt(weights)).ravel()

    start = flight.truth.mean(axis=1)
    start[:, 3] = flight.truth[:, -1, 3] - flight.odometry[:, -1, 3]
    oracle = least_squares(compute_residuals, start.ravel(), loss="huber", f_scale=HUBER_WIDTH)
    _, losses = Marquardt(graph, np.random.default_rng(0)).run(20)
    assert losses.min() == pytest.approx(2 * oracle.cost, rel=0.01)


def test_a_start_of_marquardt_does_not_depend_on_how_many_follow():
    peer = Marquardt(to_graph(draw_flight(5, 0)), np.random.default_rng(0))
    assert np.array_equal(peer.run(19)[0], peer.run(50)[0][:19])


def test_the_headline_refers_to_the_fastest_peer():
    step = {race.C: 1.0, race.MODEL: 3.0, race.BOARD: 2.0}
    search = {race.C: 4.0, race.MARQUARDT: 2.0, race.MODEL: 6.0, race.BOARD: 8.0}
    right, fusion = dict.fromkeys(search, 32), {race.MODEL: 20.0, race.BOARD: 10.0}
    cycles = dict(zip(race.SWEEPS, (60, 5, 5, 5), strict=True)) | {"transfers": 25}
    rows = race.Race(8, step, step, search, right, 32, fusion, 5.0, cycles).tabulate(math.nan, 3.0)
    assert [x for title, x in rows.items() if "**" in title] == [0.5, 0.25, 2, 0.25, 3, 80, 60]


def test_a_board_that_leaves_work_to_its_host_gets_no_time(monkeypatch):
    monkeypatch.setattr(workload, "count_room", lambda *_: 0)
    assert math.isnan(race.time_serial_board(4, 0))
    with pytest.raises(SimulationError, match="leaves it to the host"):
        race.race_swarm(4, 0)


def test_the_estimate_for_a_small_core_names_its_missing_tool(monkeypatch):
    monkeypatch.setenv("PATH", "")
    with pytest.raises(ToolError, match="llvm-mca is missing"):
        small_core.estimate_step()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("llvm-mca"), reason="needs llvm-mca")
def test_the_estimate_for_a_small_core_covers_at_least_the_precise_products():
    # A step has seven of them, and a Cortex-A55 makes at most eight in a cycle.
    assert small_core.estimate_step() * small_core.A55.clock_hz > 7 / 8


def test_the_command_times_both_boards_for_trails(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(race, "TURNS", 1)
    path = tmp_path / "out.json"
    assert (
        main(["measure", "speedup", "--part", "trails", "--robots", "4", "--json", str(path)]) == 0
    )
    trails = json.loads(path.read_text(encoding="utf-8"))["trails"]
    (swarm,), config = trails["swarms"], race.CONFIG
    cycles, printed = swarm["cycles"], capsys.readouterr().out
    print(printed)
    assert min(cycles.values()) > 0
    assert swarm["fusion"]["board"] > sum(cycles.values()) / config.clock_hz
    assert swarm["step"]["board"] > 1 / config.relax_lanes / config.clock_hz
    assert swarm["right"][race.MARQUARDT] == swarm["right"][race.MODEL] > 16
    assert trails["serial_fusion"] > swarm["fusion"]["board"]
    assert "counted cycles and the routed clock" in printed
