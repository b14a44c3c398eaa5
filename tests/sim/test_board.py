"""The complete board, simulated, behind a pseudo-terminal: as a user drives one."""

import asyncio
import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
import serial
from typer.testing import CliRunner

import tmesh
from tests.waiting import PATIENCE, run_patiently
from tmesh.cli import app, main
from tmesh.core.config import CONFIGS
from tmesh.core.devices.link import SerialConnection
from tmesh.core.isa.commands import Command
from tmesh.core.isa.frames import Kind
from tmesh.core.isa.packets import VERSION
from tmesh.core.link import Decoder, Frame, encode
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.golden.reference import partial_swap
from tmesh.node.home import SETTINGS, SWARM
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders
from tmesh.support.errors import EngineError
from tmesh_sim import bad_wire
from tmesh_sim.board import SimulatedBoard

pytestmark = pytest.mark.slow

TENSOR = "ulx3s-25f-tensor"


@pytest.fixture(scope="module")
def board() -> Iterator[SimulatedBoard]:
    with SimulatedBoard() as simulated:
        yield simulated


def draw_qubits(count: int) -> ComplexArray:
    return tmesh.density(np.random.default_rng(count).uniform(-0.5, 0.5, (count, 3)))


def test_sweeps_and_steps_have_the_bits_of_the_model(board: SimulatedBoard) -> None:
    states, half = draw_qubits(20), partial_swap(np.pi / 4)
    pairs = np.random.default_rng(1).permuted(np.tile(np.arange(20), (50, 1)), axis=1)[:, :2]
    with tmesh.open_core(board.device, timeout=PATIENCE) as core, tmesh.open_core() as model:
        for call in (
            lambda each: each.evolve_pairs(half, states, pairs),
            lambda each: each.evolve(np.diag([1, 0.5, 0.5, 1]), states[:5], states[5:10]),
            lambda each: each.interfere(states[:5], states[5:10]),
            lambda each: each.eigh(states[:3]),
        ):
            np.testing.assert_equal(call(core), call(model))
        assert isinstance(core.connection, SerialConnection)
    assert (core.info.device, core.info.digest) == (f"serial:{board.path}", board.digest)
    assert core.config == CONFIGS[TENSOR]
    assert core.cycles > 0


@pytest.mark.long
def test_a_swarm_certifies_the_value_of_the_model(board: SimulatedBoard) -> None:
    scenario = tmesh.Scenario(
        agents=6, topology={"kind": "complete"}, question={"kind": "direction"}
    )
    with tmesh.open_core(f"serial:{board.path}", timeout=PATIENCE) as device:
        on_board = tmesh.run(scenario, device)
        assert device.cycles > 0
    on_model = tmesh.run(scenario.varied(device="model"))
    assert on_board.decided == on_model.decided == 1
    assert on_board.answers[0].certificate.verdict == on_model.answers[0].certificate.verdict


def test_a_bad_line_changes_no_result() -> None:
    """Bits, bytes and deliveries spoiled at 10⁻³, on the line itself; the states stay on the board,
    so a command that is lost or comes twice shows. `tmesh check link --engine` does
    more."""
    with contextlib.closing(SimulatedBoard()) as simulated:
        carried = bad_wire.compute(simulated.core, payload=3_000, rate=1e-3, seed=3)
    assert carried.faults > 10
    assert carried.wrong == 0


def test_any_serial_program_can_talk_to_it(board: SimulatedBoard) -> None:
    """Noise, a RESET, and half a packet; then it is gone. The next one finds a whole board."""
    nothing = np.empty((0, 1), np.uint32), np.empty(0, np.bool_)
    reset = Frame(Kind.RESET, 77, 0, 0, 1000, *nothing, link=32)
    identify = np.array([[Command.IDENTIFY | VERSION << 8 | 5 << 16], [0]], np.uint32)
    with serial.Serial(board.path, timeout=PATIENCE) as port:
        port.write(b"AT\r\n\0" + encode(reset))
        decoder = Decoder(32)
        kinds: list[Kind] = []
        while Kind.RESET not in kinds:  # earlier frames answer the noise
            (said,) = decoder.feed(port.read_until(b"\0"))
            assert said is not None
            kinds.append(said.kind)
        assert Kind.AGAIN in kinds
        assert (said.session, said.acknowledged) == (77, 0)
        port.write(encode(Frame(Kind.DATA, 77, 0, 0, 1000, identify, np.arange(2) == 1, link=32)))
        words = np.empty((0, 1), np.uint32)
        while len(words) < 6:
            (frame,) = decoder.feed(port.read_until(b"\0"))
            assert frame is not None
            words = np.concatenate([words, frame.words])
        assert words[:2, 0].tolist() == [5 << 16, 87_500_000]  # OK, the tag; the clock
        assert words[2:, 0].tolist() == [VERSION, 16 | 3 << 16, 0, 32]
        half = np.array([[Command.KRON | VERSION << 8], [0], [9]], np.uint32)  # it never ends
        port.write(encode(Frame(Kind.DATA, 77, 2, 6, 1000, half, np.zeros(3, np.bool_), link=32)))
    with tmesh.open_core(board.device, timeout=PATIENCE) as device:
        np.testing.assert_allclose(device.purify(np.eye(2) / 2, 2), np.eye(2) / 2)


@pytest.mark.long
def test_a_trace_may_be_named_by_a_string(tmp_path: Path) -> None:
    trace = tmp_path / "waves" / "board.vcd"
    with contextlib.closing(SimulatedBoard("ulx3s-25f-trail", trace=str(trace))) as simulated:
        simulated.core.clock(b"")
    assert "$enddefinitions" in trace.read_text()


def test_unplugged_in_the_middle(tmp_path: Path) -> None:
    """An error on one line; then another board, and all is as new."""
    port, states = tmp_path / "port", draw_qubits(100)
    first = SimulatedBoard()
    port.symlink_to(first.path)
    with contextlib.ExitStack() as plugged:
        plugged.enter_context(first)
        device = tmesh.open_core(f"serial:{port}")
        unplug = threading.Timer(0.2, plugged.close)
        unplug.start()
        pairs = np.arange(200_000).reshape(-1, 2) % 100
        with pytest.raises(tmesh.LinkError, match=r"^serial:.*port: .+$") as caught:
            device.evolve_pairs(partial_swap(0.3), states, pairs)
        assert "\n" not in str(caught.value)
        unplug.join()
    with pytest.raises(tmesh.LinkError, match="not connected"):
        device.purity(states)
    device.close()
    with pytest.raises(tmesh.LinkError, match="port"):
        tmesh.open_core(f"serial:{port}")
    port.unlink()
    with SimulatedBoard() as second:
        port.symlink_to(second.path)
        device = tmesh.open_core(f"serial:{port}")
        operands = partial_swap(0.3), states, pairs[:50]
        expected = tmesh.open_core().evolve_pairs(*operands)
        np.testing.assert_array_equal(device.evolve_pairs(*operands), expected)
        device.close()


def test_another_board_is_said(board: SimulatedBoard) -> None:
    for config, reason in (
        ("ulx3s-25f-trail", "the engine has (a|no) .*; config must be that of the board"),
        ("ecpix5-tensor", "words of the board have 32 bits, not 64; config must be that of"),
    ):
        with pytest.raises((EngineError, tmesh.LinkError), match=reason):
            tmesh.open_core(f"serial:{board.path}", config)


def test_the_commands(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """`tmesh board`, and a swarm on it that ends as on the model."""
    path, scenario = tmp_path / "board.json", tmp_path / "swarm.toml"
    scenario.write_text('agents = 6\nquestion.kind = "transaction"\ntopology.kind = "complete"\n')
    command = [str(Path(sys.executable).with_name("tmesh")), "board", "--json", str(path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        device = process.stdout.readline().strip()
        try:
            results = []
            for chosen in (device, "model"):
                out = tmp_path / "run.json"
                arguments = ["run", str(scenario), "--device", chosen, "--json", str(out)]
                shown = CliRunner().invoke(app, arguments)
                assert shown.exit_code == 0, shown.output
                results.append(json.loads(out.read_text()))
        finally:
            # While it is open, no other pseudo-terminal gets its name.
            port = os.open(device.removeprefix("serial:"), os.O_RDWR | os.O_NOCTTY)
            process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 0
    on_board, on_model = results
    assert json.loads(path.read_text())["device"] == device == on_board.pop("device")
    assert json.loads(path.read_text())["config"] == TENSOR
    assert on_board.pop("cycles") > 0
    for key in "device", "cycles":
        on_model.pop(key)
    assert on_board == on_model
    assert main(["run", "--device", device]) == 2
    os.close(port)
    (error,) = capsys.readouterr().err.splitlines()
    assert error.startswith(f"tmesh: {device}: could not open port")


@pytest.mark.long
def test_an_agent_on_a_board_decides_with_agents_on_the_model(
    board: SimulatedBoard, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The board fuses a direction in each slot, and leaves nothing to its host."""
    monkeypatch.setattr("tmesh.node.accelerator.TIMEOUT", PATIENCE)
    swarm = folders(tmp_path, 4, 17_500)
    members = Swarm.load(swarm[0] / SWARM)
    settings = swarm[2] / SETTINGS
    text = settings.read_text(encoding="utf-8")
    line = f'device = "serial:{board.path}"\nconfig = "{TENSOR}"'
    settings.write_text(text.replace('device = "model"', line), encoding="utf-8")

    async def work() -> None:
        async with asyncio.timeout(PATIENCE), contextlib.AsyncExitStack() as stack:
            nodes = [await stack.enter_async_context(tmesh.Node(folder)) for folder in swarm]
            evidence = [tmesh.Direction([0, 3, 4])] * 4
            for number in range(3):
                calls = (
                    node.decide("wind", own, number)
                    for node, own in zip(nodes, evidence, strict=True)
                )
                for certificate in await asyncio.gather(*calls):
                    members.verify(certificate)
                    np.testing.assert_allclose(certificate.value, [0, 0.6, 0.8], atol=1e-3)
            assert [node.status()["excluded"] for node in nodes] == [[]] * 4
            status = nodes[2].status()
            assert status["device_jobs"] >= 3
            assert not any(status["fallbacks"].values())

    run_patiently(work())
