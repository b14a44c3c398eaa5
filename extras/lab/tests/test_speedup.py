"""`tmesh measure speedup`: the peers give right answers, and the board gives the model's bits."""

import dataclasses
import json

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import bloch, open_device
from tmesh.cli.main import main
from tmesh.support.errors import SimulationError
from tmesh_lab.experiments import (
    engine_speed,
    joint_speed,
    matrix_peers,
    matrix_speed,
    peers,
    speedup,
    workloads,
)
from tmesh_lab.experiments.board_time import HostTime, record_call, time_call
from tmesh_lab.experiments.speedup import ADDED, BOARD, CHIP, HOST, OVERLAPPED


@pytest.mark.parametrize("solve", [peers.solve_by_lu, peers.solve_by_cholesky])
def test_one_step_of_a_solver_finds_the_frames_of_exact_links(solve):
    rng = np.random.default_rng(0)
    truth, pairs = Rotation.random(30, rng=rng), workloads.draw_links(30, 0)[1]
    rough = Rotation.from_rotvec(rng.normal(0, 0.01, (30, 3))) * truth
    turns = truth[pairs[:, 0]].inv() * truth[pairs[:, 1]]
    frames, measured = (each.as_quat(scalar_first=True).T for each in (rough, turns))
    fitted = peers.fit_rotations(frames, pairs, measured, solve)
    offsets = Rotation.from_quat(fitted.T, scalar_first=True) * truth.inv()
    assert (offsets * offsets[0].inv()).magnitude().max() < 1e-3  # the start errs by 0.03


@pytest.mark.parametrize("align", [peers.align_with_numpy, peers.align_with_scipy])
def test_a_peer_recovers_a_rigid_motion(align):
    rng = np.random.default_rng(0)
    b, shifts = rng.normal(size=(20, 3, 3)), rng.normal(size=(20, 3, 1))  # flat, so SVDs reflect
    rotations = Rotation.random(20, rng=rng).as_matrix()
    motions = align(b @ rotations.mT + shifts.mT, b)
    assert np.allclose(motions, np.concatenate([rotations, shifts], axis=2))


def test_a_solver_that_leaves_the_frames_rough_is_refused(monkeypatch):
    monkeypatch.setattr(peers, "solve_by_lu", lambda ends, sides: 0 * sides)
    work = workloads.plan_gossip(*workloads.draw_links(30, 0))
    with pytest.raises(SimulationError, match="sparse LU and the model disagree"):
        work.check_peers(work.run(open_device("model", workloads.CONFIG)))


def test_a_mesh_keeps_only_as_many_links_as_the_chip(monkeypatch):
    monkeypatch.setattr(workloads, "CONFIG", dataclasses.replace(workloads.CONFIG, links=50))
    _, pairs, turns = workloads.draw_links(30, 0)
    assert len(np.unique(pairs, axis=0)) == len(turns) == 50


def test_speeds_refer_to_the_fastest_software_of_each_workload():
    board = dict.fromkeys(speedup.ON_BOARD, 0.5) | {CHIP: 2.0, OVERLAPPED: 8.0}
    works = (
        {"C": 3.0, "solver": 1.0, "`model`": 6.0},
        {"NumPy": 2.0, "`model`": 4.0},
        {"NumPy": 16.0, "`model`": 4.0},
        {"`model`": 6.0},
    )
    rows = speedup.WorkloadTimes(1, 1, 1, 1, 1, *(work | board for work in works), 0).tabulate()
    speeds = rows["**speed with link and host, fastest software = 1**"]
    assert speeds.tolist() == [0.125, 0.25, 0.5, 0.75]
    chip = rows["speed of the chip, fastest software = 1"]
    assert np.array_equal(chip, [0.5, np.nan, 2, np.nan], equal_nan=True)


@pytest.mark.long
def test_a_host_delays_a_call_only_where_the_board_waits_for_it():
    """The 1,000 matrices fill 29 datagrams, and their packet runs only once it is complete."""
    work = workloads.plan_spectra(workloads.draw_density_matrices(1000, 0))
    _, recording = record_call(workloads.CONFIG, work.run)

    def measure_delay(**host):
        return time_call(workloads.CONFIG, work.run, HostTime(**host)) - recording.board

    assert recording.board > 29 * 1408 * 8e-9 + 1e-4  # the wire, and a round trip
    assert measure_delay(alone=1.0) == pytest.approx(1)
    assert measure_delay(write=1e-4) + recording.board > 29e-4
    assert 0 < measure_delay(read=4e-6) < 4e-6 * len(recording.answers) / 2


@pytest.mark.long
def test_the_command_times_board_and_host(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(speedup, "SETS", 20)
    command = ["measure", "speedup", "--part=maps", "--agents", "12", "--matrices", "300", "--json"]
    assert main([*command, str(tmp_path / "out.json")]) == 0
    result = json.loads((tmp_path / "out.json").read_text(encoding="utf-8"))
    # A cycle takes at most one link with its three steps, one pair of points, or one matrix.
    least = {"sweeps": result["steps"] / 3, "registration": 200, "spectra": 300, "map": 12}
    for work, cycles in least.items():
        chip, board, host, added, overlapped = (
            result[work][method] for method in (CHIP, BOARD, HOST, ADDED, OVERLAPPED)
        )
        assert board > chip > cycles / workloads.CONFIG.clock_hz
        assert board < overlapped
        assert added == board + host
    assert result["fallbacks"] == 0
    assert "No real board ran" in capsys.readouterr().out


@pytest.mark.parametrize("real", ["float64", "float32"])
def test_each_form_in_numpy_and_qutip_agree_with_the_float64_device(real):
    reference = open_device("reference")
    for operation in matrix_speed.list_operations(matrix_peers.CHUNKS[0] + 7, 0):
        if operation.method == "eigh":
            continue
        expected = np.asarray(getattr(reference, operation.method)(*operation.operands))
        for (precision, name), form in operation.forms.items():
            if precision == real:
                result = form(*operation.operands)
                assert result.dtype == np.complex128
                assert abs(result - expected).max() < 100 * np.finfo(real).eps, name
        firsts = [
            matrix_peers.to_objects(x.reshape(-1, *x.shape[-2:])[:1]) for x in operation.operands
        ]
        [states] = map(operation.in_qutip, *firsts)
        states = states if isinstance(states, list) else [states]
        in_qutip = np.squeeze([state.full() for state in states])
        assert in_qutip == pytest.approx(expected[..., 0, :, :])


@pytest.mark.long
def test_the_command_times_matrix_operations_and_counts_their_cycles(tmp_path, capsys):
    path = tmp_path / "out.json"
    assert main(["measure", "speedup", "--part=matrices", "--matrices=9", f"--json={path}"]) == 0
    rows = json.loads(path.read_text(encoding="utf-8"))["operations"]
    # The chip takes a quad in three cycles, and each operation has at least two.
    assert all(row["cycles"] >= 6 and row["model"] > 0 for row in rows)
    assert "| `partial_trace` |" in capsys.readouterr().out


@pytest.mark.parametrize("name", joint_speed.PEERS)
def test_a_peer_for_joint_states_agrees_with_the_float64_device(name):
    plan, package = joint_speed.PEERS[name]
    pytest.importorskip(package, reason="the extra quantum is not installed")
    for qubits in 2, 3, 6:
        call = joint_speed.draw_circuit(0, qubits, count=5 * qubits)
        peer = plan(*call.operands)
        assert abs(peer.convert(peer.run()) - call.run(open_device("reference"))).max() < 1e-5


def test_the_peers_of_the_tensor_engine_agree_with_the_float64_device():
    for call in engine_speed.list_calls(30, 21, 0):
        expected = call.repeat(2).run(open_device("reference"))
        for name, peer in call.repeat(2).plan_peers():
            result = peer.convert(peer.run())
            if call.method == "eigh":
                values, vectors = result
                result, expected = vectors * values[:, None] @ vectors.conj().mT, call.operands[0]
            assert result == pytest.approx(expected, abs=2e-5), (call.title, name)


def test_the_timed_steps_leave_states_whose_bits_are_worth_comparing():
    for call in engine_speed.list_calls(30, 1, 0)[:2]:
        assert np.median(np.linalg.norm(bloch(call.run(open_device("model"))), axis=1)) > 0.2


@pytest.mark.long
def test_the_command_times_the_tensor_engine_and_draws_its_roofline(tmp_path):
    options = f"--agents=20 --matrices=40 --json={tmp_path}/out.json --picture={tmp_path}/roof.svg"
    assert main(["measure", "speedup", "--part=engine", *options.split()]) == 0
    rows = json.loads((tmp_path / "out.json").read_text(encoding="utf-8"))["engine"]
    # A step takes two cycles of 170 MHz.
    assert all(row["board"] > row["chip"] > 2 / 0.17 for row in rows.values())
    assert "Gigabit Ethernet" in (tmp_path / "roof.svg").read_text(encoding="utf-8")
