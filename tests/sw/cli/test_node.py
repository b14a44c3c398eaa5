"""The commands of a real network, as a user calls them."""

import asyncio
import contextlib
import json
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest
from scipy.spatial.transform import Rotation
from typer.testing import CliRunner

import tmesh
from tests.sw.node.swarms import simulated
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import app, main
from tmesh.cli.node_text import print_notes, print_result
from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import encode_evidence
from tmesh.node.testnet import folders
from tmesh.support.errors import InvalidInput

TMESH = [sys.executable, "-m", "tmesh"]


def call(*arguments: object) -> str:
    """The output of a command that succeeds."""
    shown = CliRunner().invoke(app, [str(one) for one in arguments], catch_exceptions=False)
    assert shown.exit_code == 0, shown.output
    return shown.stdout


def test_a_swarm_of_processes_decides_and_anybody_verifies(tmp_path: Path) -> None:
    folder, certificate = tmp_path / "swarm", tmp_path / "pad.cert"
    command = [*TMESH, "testnet", "4", "--folder", str(folder), "--port", "7480"]
    with contextlib.ExitStack() as stack:
        swarm = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(swarm.terminate)
        assert swarm.stdout is not None
        assert "4 nodes hear each other" in swarm.stdout.readline()
        for other in "123":
            call("node", "believe", folder / other, "pad 3", "east=0.1", "west=0.9")
        options = ["pad 3", "east=0.7", "west=0.3", "--certificate", certificate]
        assert call("node", "decide", folder / "0", *options) == "west\n"
        assert call("node", "decide", folder / "2", "pad 3", "east=1", "west=0") == "west\n"
        final = wait_until(lambda: json.loads(call("node", "status", folder / "3"))["final"])
        assert final[0]["outcome"] == "west"
        assert main(["node", "decide", str(folder / "0"), "pad 4", "east=-0.7"]) == 2
        nodes = {node.cmdline()[-1]: node for node in psutil.Process(swarm.pid).children()}
        nodes[str(folder / "3")].kill()
        assert any("3: stopped: signal 9" in line for line in swarm.stdout)
        for other in "12":
            call("node", "believe", folder / other, "pad 5", "east=70%", "west=0.3")
        assert call("node", "decide", folder / "0", "pad 5", "east") == "east\n"
        proposal = tmp_path / "next.json"
        call(
            "genesis",
            "--replaces",
            folder / "0/swarm.json",
            "--without",
            "127.0.0.1:7483",
            "--output",
            proposal,
        )
        assert main(["node", "amend", str(folder / "0"), str(proposal), "--timeout", "0.2"]) == 124
        swarm.send_signal(signal.SIGINT)
        assert swarm.wait(PATIENCE) == 0
    shutil.move(folder / "0" / "swarm.json", tmp_path)
    shown = call("verify", certificate, "--swarm", tmp_path / "swarm.json")
    assert shown == "pad 3: west\n3 of 4 members signed it\n"
    assert main(["node", "status", str(folder / "3")]) == 2  # it has ended


def test_aggregate_votes_need_a_vote_key_on_each_card(tmp_path, capsys):
    robot, rules, output = tmp_path / "robot", tmp_path / "rules.toml", tmp_path / "swarm.json"
    call("node", "init", robot, "--address", "10.0.0.1:7400")
    rules.write_text("aggregate = true\n")
    command = ["genesis", robot / "member.json", "--output", output, "--rules", rules]
    assert main(list(map(str, command))) == 2
    assert "tmesh node vote-key" in capsys.readouterr().err
    call("node", "vote-key", robot)
    call(*command)
    swarm = json.loads(output.read_text())
    assert swarm["sections"]["aggregate"]
    assert len(swarm["members"][0]["votes"]["key"]) == 96


def test_cards_become_a_swarm_file(tmp_path: Path) -> None:
    for number in range(4):
        call("node", "init", tmp_path / str(number), "--address", f"10.0.0.{number}:7400")
    cards = [tmp_path / str(number) / "member.json" for number in range(4)]
    (tmp_path / "rules.toml").write_text("beat = 0.2\n")
    output = tmp_path / "swarm.json"
    shown = call("genesis", *cards, "--output", output, "--rules", tmp_path / "rules.toml")
    assert "4 members, 1 may be Byzantine" in shown
    assert json.loads(output.read_text())["sections"]["beat"] == 0.2


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("node init {}/a --address robot", "'robot' is not HOST:PORT"),
        ("node start {}/none", "secret.key: No such file"),
        ("node status {}/none", "no node runs here"),
        ("node status {}/none", "or wait, if it is still starting"),
        ("node status {}", "it is not a node's folder"),
        ("node decide {}/none pad 12", "'12' is not OUTCOME=PROBABILITY"),
        ("node decide {}/none pad east west", "'east' is not OUTCOME=PROBABILITY"),
        ("node decide {}/none pad --kind point 12,4.5", "spaces between numbers"),
        ("node decide {}/none pad --kind attitude 0 0 1 90", "has length 90.01, not 1"),
        ("node amend {}/none {}/bad.json", "bad.json: "),
        ("genesis {}/none.json", "none.json: No such file"),
        ("genesis {}/bad.json", "bad.json: "),
        ("genesis {}/bad.json --rules {}/bad.json", "bad.json: "),
        ("verify {}/bad.json --swarm {}/bad.json", "bad.json: "),
        ("testnet 70000 --port 7400", "there are no ports for 70000"),
    ],
)
def test_a_mistake_is_one_line(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], command: str, reason: str
) -> None:
    (tmp_path / "bad.json").write_text('{"key": 3}')
    assert main(command.replace("{}", str(tmp_path)).split()) == 2
    shown = capsys.readouterr().err
    assert shown.count("\n") == 1
    assert reason in shown


@pytest.mark.long
def test_a_testnet_whose_port_is_taken_says_so_and_leaves_no_process(tmp_path: Path) -> None:
    command = [*TMESH, "testnet", "2", "--folder", str(tmp_path), "--port", "7490"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as first:
        assert first.stdout is not None
        first.stdout.readline()
        other = [*TMESH, "testnet", "1", "--folder", str(tmp_path / "b"), "--port", "7490"]
        second = subprocess.run(other, capture_output=True, text=True, timeout=PATIENCE)
        assert second.returncode == 2
        assert "in use" in second.stderr
        first.terminate()
        assert first.wait(PATIENCE) == 0
    left = [process.info for process in psutil.process_iter(["cmdline"])]
    assert str(tmp_path) not in str(left)


@simulated
async def test_a_journal_shows_open_decisions(tmp_path: Path) -> None:
    """Also while the node runs."""
    *_, folder = folders(tmp_path, 4, 7_520)
    async with tmesh.Node(folder) as node:
        opened = asyncio.create_task(node.decide("pad 3", {"east": 0.75, "west": 0.25}))
        await asyncio.sleep(3)  # a node first waits for its peers
        shown = call("journal", "show", folder)
        opened.cancel()
    report = encode_evidence({"east": 0.75, "west": 0.25}, 3)
    assert f"pad 3: opening {report.hex()[:32]}" in shown.splitlines()


def test_a_value_in_frames_is_never_printed_without_its_frame(capsys):
    half_turn = Rotation.from_euler("z", 180, degrees=True)
    frames = tmesh.fuse([tmesh.Frames({1: half_turn}), tmesh.Frames({0: half_turn})]).verdict

    def certify(frames):
        verdict = tmesh.fuse([tmesh.Direction([1, 0, 0], frames=frames), None]).verdict
        return ValueCertificate(slot=Slot("wind"), deciders=(0b11, 0), verdict=verdict)

    print_notes(certify(frames))
    assert "the value is in the common frame" in capsys.readouterr().err
    print_notes(certify(frames), own_frame=True)
    print_notes(certify(None))
    assert "common frame" not in capsys.readouterr().err
    for stated, cause in ((frames, "this robot has no frame"), (None, "its witnesses used none")):
        with pytest.raises(InvalidInput, match=f"1.0 0.0 0.0 is final, but {cause}"):
            print_result(certify(stated), as_json=False, own_frame=True)
