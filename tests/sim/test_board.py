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
from tmesh.core.devices.link import SerialConnection
from tmesh.core.isa.frames import Kind
from tmesh.core.isa.packets import VERSION
from tmesh.core.link import Decoder, Frame, encode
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


@pytest.fixture(scope="module")
def tensor_board() -> Iterator[SimulatedBoard]:
    with SimulatedBoard(TENSOR) as simulated:
        yield simulated


@pytest.fixture
def device(board: SimulatedBoard) -> Iterator[SerialConnection]:
    with tmesh.open_device(f"serial:{board.path}", "board", timeout=PATIENCE) as opened:
        assert isinstance(opened, SerialConnection)
        yield opened


def directions(
    rng: np.random.Generator, count: int
) -> np.ndarray[tuple[int, int], np.dtype[np.float64]]:
    r = rng.normal(size=(count, 3))
    return np.asarray(r / np.linalg.norm(r, axis=1, keepdims=True))


@pytest.mark.long
def test_resident_states_are_those_of_the_model(
    device: SerialConnection, board: SimulatedBoard
) -> None:
    rng = np.random.default_rng(1)
    r = directions(rng, 60)
    pairs = rng.permuted(np.tile(np.arange(60), (200, 1)), axis=1)[:, :2]
    members = np.concatenate([pairs[:30], pairs[30:60]], axis=1)
    swap = np.eye(4)[[0, 2, 1, 3]]
    half = (np.eye(4) - 1j * swap) / np.sqrt(2)
    with tmesh.open_device("model", "board") as model:
        for call in (
            lambda d: d.load(r),
            lambda d: d.gossip(pairs, half, write="both"),
            lambda d: d.gossip(pairs[:20], np.diag([1, 0.5, 0.5, 1])),
            lambda d: d.swap_test(pairs[:20]),
            lambda d: d.update(members[:, 0], members[:, 1:], 4),
            lambda d: d.joint(pairs[:3], half),
            lambda d: list(vars(d.observe(np.arange(60))).values()),
            lambda d: d.read(),
        ):
            found, wanted = call(device), call(model)
            if wanted is not None:
                for x, y in zip(found, wanted, strict=True):
                    np.testing.assert_array_equal(x, y)
    assert device.info.device == f"serial:{board.path}"
    assert device.info.digest == board.digest
    assert device.cycles > 0


@pytest.mark.long
def test_a_swarm_certifies_the_value_of_the_model(tensor_board: SimulatedBoard) -> None:
    scenario = tmesh.Scenario(
        agents=6, topology={"kind": "complete"}, question={"kind": "direction"}
    )
    with tmesh.open_device(f"serial:{tensor_board.path}", timeout=PATIENCE) as device:
        on_board = tmesh.run(scenario, device)
        assert not device.fallbacks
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
    nothing = np.empty((0, 2), np.uint32), np.empty(0, np.bool_)
    reset = Frame(Kind.RESET, 77, 0, 0, 1000, *nothing, link=64)
    identify = np.array([[1 | VERSION << 8 | 5 << 16, 0]], np.uint32)
    with serial.Serial(board.path, timeout=PATIENCE) as port:
        port.write(b"AT\r\n\0" + encode(reset))
        decoder = Decoder(64)
        kinds: list[Kind] = []
        while Kind.RESET not in kinds:  # earlier frames answer the noise
            (said,) = decoder.feed(port.read_until(b"\0"))
            assert said is not None
            kinds.append(said.kind)
        assert Kind.AGAIN in kinds
        assert (said.session, said.acknowledged) == (77, 0)
        port.write(encode(Frame(Kind.DATA, 77, 0, 0, 1000, identify, np.array([True]), link=64)))
        words = np.empty((0, 2), np.uint32)
        while len(words) < 3:
            (frame,) = decoder.feed(port.read_until(b"\0"))
            assert frame is not None
            words = np.concatenate([words, frame.words])
        assert words[0].tolist() == [5 << 16, 0]  # OK, the tag
        assert words[1:].reshape(-1).tolist() == [VERSION, board.config.f, 1, 64]
        half = np.array([[0x30 | VERSION << 8, 0], [9, 9]], np.uint32)  # a MATRIX that never ends
        port.write(encode(Frame(Kind.DATA, 77, 1, 3, 1000, half, np.zeros(2, np.bool_), link=64)))
    with tmesh.open_device(f"serial:{board.path}", "board") as device:
        np.testing.assert_allclose(device.purify(np.eye(2) / 2, 2), np.eye(2) / 2)


@pytest.mark.long
def test_a_trace_may_be_named_by_a_string(tmp_path: Path) -> None:
    trace = tmp_path / "waves" / "board.vcd"
    with contextlib.closing(SimulatedBoard("icebreaker", trace=str(trace))) as simulated:
        simulated.core.clock(b"")
    assert "$enddefinitions" in trace.read_text()


def test_unplugged_in_the_middle(tmp_path: Path) -> None:
    """An error on one line; then another board, and all is as new."""
    port, r = tmp_path / "port", directions(np.random.default_rng(2), 100)
    first = SimulatedBoard()
    port.symlink_to(first.path)
    with contextlib.ExitStack() as plugged:
        plugged.enter_context(first)
        device = tmesh.open_device(f"serial:{port}", "board")
        device.load(r)
        unplug = threading.Timer(0.2, plugged.close)
        unplug.start()
        members = np.tile(np.arange(100), 200)
        with pytest.raises(tmesh.LinkError, match=r"^serial:.*port: .+$") as caught:
            device.update(members, np.roll(members, 1)[:, None])
        assert "\n" not in str(caught.value)
        unplug.join()
    with pytest.raises(tmesh.LinkError, match="not connected"):
        device.read()
    assert isinstance(device, SerialConnection)
    with pytest.raises(tmesh.LinkError, match="port"):
        device.reconnect()
    port.unlink()
    with SimulatedBoard() as second:
        port.symlink_to(second.path)
        device.reconnect()
        assert device.read().shape == (0, 3)
        device.load(r)
        np.testing.assert_allclose(device.read(), r, atol=2**-16)
        device.close()


def test_another_board_is_said(board: SimulatedBoard) -> None:
    for config, reason in (
        ("default", "the engine has states = 128, not 4096"),
        ("three-lanes", "words of the board have 64 bits, not 128; config must be that of"),
    ):
        with pytest.raises((EngineError, tmesh.LinkError), match=reason):
            tmesh.open_device(f"serial:{board.path}", config)
    with pytest.raises(tmesh.NotSupported, match="a board has an engine"):
        tmesh.open_device(f"serial:{board.path}", "narrow")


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
    tensor_board: SimulatedBoard, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The board fuses a direction in each slot, and leaves nothing to its host."""
    monkeypatch.setattr("tmesh.node.accelerator.TIMEOUT", PATIENCE)
    swarm = folders(tmp_path, 4, 17_500)
    members = Swarm.load(swarm[0] / SWARM)
    settings = swarm[2] / SETTINGS
    text = settings.read_text(encoding="utf-8")
    line = f'device = "serial:{tensor_board.path}"\nconfig = "{TENSOR}"'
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
