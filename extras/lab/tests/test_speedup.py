"""`tmesh measure speedup`: the peers give right answers, and the board gives the model's bits."""

import json

import numpy as np
import pytest

from tmesh import bloch, open_core
from tmesh.cli.main import main
from tmesh.core.config import CONFIGS
from tmesh.core.devices.software import open_float64
from tmesh_lab.experiments import engine_speed, joint_speed, matrix_peers, workloads
from tmesh_lab.experiments.board_time import HostTime, record_call, time_call


@pytest.mark.long
def test_a_host_delays_a_call_only_where_the_board_waits_for_it():
    """The 1,000 matrices fill 29 datagrams, and their packet runs only once it is complete."""
    config = CONFIGS["ecpix5-map"]
    matrices = workloads.draw_density_matrices(1000, 0)
    work = engine_speed.EngineCall("spectra", "eigvalsh", (matrices,), len(matrices))
    _, recording = record_call(config, work.run)

    def measure_delay(**host):
        return time_call(config, work.run, HostTime(**host)) - recording.board

    assert recording.board > 29 * 1408 * 8e-9 + 1e-4  # the wire, and a round trip
    assert measure_delay(alone=1.0) == pytest.approx(1)
    assert measure_delay(write=1e-4) + recording.board > 29e-4
    assert 0 < measure_delay(read=4e-6) < 4e-6 * len(recording.answers) / 2


@pytest.mark.parametrize("name", joint_speed.PEERS)
def test_a_peer_for_joint_states_agrees_with_the_float64_device(name):
    plan, package = joint_speed.PEERS[name]
    pytest.importorskip(package, reason="the extra quantum is not installed")
    for qubits in 2, 3, 6:
        call = joint_speed.draw_circuit(0, qubits, count=5 * qubits)
        peer = plan(*call.operands)
        assert abs(peer.convert(peer.run()) - call.run(open_float64())).max() < 1e-5


def test_the_peers_of_the_tensor_engine_agree_with_the_float64_device():
    for call in engine_speed.list_calls(30, 21, 0):
        expected = call.repeat(2).run(open_float64())
        for name, peer in call.repeat(2).plan_peers():
            result = peer.convert(peer.run())
            if call.method == "eigh":
                values, vectors = result
                result, expected = vectors * values[:, None] @ vectors.conj().mT, call.operands[0]
            assert result == pytest.approx(expected, abs=2e-5), (call.title, name)


def test_a_step_in_qutip_agrees_with_the_float64_device():
    u, states, *_ = engine_speed.list_calls(2, 1, 0)[0].operands
    evolved = matrix_peers.evolve_in_qutip(*matrix_peers.to_objects([u[0], *states]))
    expected = np.array(open_float64().evolve(u[0], *states))
    assert np.array([state.full() for state in evolved]) == pytest.approx(expected)


def test_the_timed_steps_leave_states_whose_bits_are_worth_comparing():
    for call in engine_speed.list_calls(30, 1, 0)[:2]:
        assert np.median(np.linalg.norm(bloch(call.run(open_core("model"))), axis=1)) > 0.2


@pytest.mark.long
def test_the_command_times_the_tensor_engine_and_draws_its_roofline(tmp_path):
    options = f"--agents=20 --matrices=40 --json={tmp_path}/out.json --picture={tmp_path}/roof.svg"
    assert main(["measure", "speedup", "--part=engine", *options.split()]) == 0
    rows = json.loads((tmp_path / "out.json").read_text(encoding="utf-8"))["engine"]
    # A step takes two cycles of 170 MHz.
    assert all(row["board"] > row["chip"] > 2 / 0.17 for row in rows.values())
    assert "Gigabit Ethernet" in (tmp_path / "roof.svg").read_text(encoding="utf-8")
