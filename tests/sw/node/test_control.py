"""The control socket, as `Client`, the commands and programs in other languages use it."""

import asyncio
import contextlib
import json
import logging
import re
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.sw.cores import open_modelled
from tests.waiting import PATIENCE, run_patiently, wait_until
from tmesh.cli import main
from tmesh.consensus.genesis import SectionRules
from tmesh.fusion import fallback
from tmesh.node import service
from tmesh.node.connection import open_socket_address, stream_replies
from tmesh.node.control import Control
from tmesh.node.control_arguments import COMMANDS, LEDGER_CALLS
from tmesh.node.home import SETTINGS, Home
from tmesh.support.errors import FileError, InvalidInput, LinkError

from .swarms import EAST, WEST, Air, make_swarm, running, simulated

EXAMPLE = Path(__file__).parents[3] / "examples" / "protocol" / "decide.cpp"


def is_serving(client):
    with contextlib.suppress(LinkError):
        return client.status()


@contextlib.contextmanager
def serving(folders):
    """Run nodes as `tmesh node start` does, in another thread. Yields their clients."""
    Air.links, ended = None, threading.Event()

    async def serve():
        tasks = [asyncio.create_task(service._run_node(folder)) for folder in folders]
        await asyncio.to_thread(ended.wait)
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)

    with ThreadPoolExecutor(1) as thread:
        thread.submit(run_patiently, serve())
        try:
            clients = [tmesh.Client(folder, timeout=PATIENCE) for folder in folders]
            wait_until(lambda: all(map(is_serving, clients)))
            yield clients
        finally:
            ended.set()


def send_line(folder, line):
    with contextlib.closing(stream_replies(folder, line, PATIENCE)) as replies:
        return next(replies)


@pytest.fixture
def run_command(capsys):
    def run(*words, status=0):
        assert main(list(map(str, words))) == status
        return capsys.readouterr()

    return run


def test_commands_decide_every_kind_and_verify_it(tmp_path, run_command):
    """The second robot is turned by 90° about z."""
    first, second = folders = make_swarm(tmp_path, 2)
    frames = tmp_path / "frames.cert"

    def decide(resource, kind, own, other, *options, status=0):
        run_command("node", "believe", second, resource, "--kind", kind, *other, *options)
        words = "node", "decide", first, resource, "--kind", kind, *own, *options
        return run_command(*words, status=status).out

    with serving(folders) as clients:
        assert decide("meet", "point", [3, -4.5], [2, -1]) == "2.0 -4.5\n"
        # No cycle checks the only link, so the frames are not backed.
        decide("align", "frames", ["1=0.71,0,0,0.71"], ["0=0.71,0,0,-0.71"], status=1)
        run_command(
            "node", "decide", first, "align", "--abstain", "--certificate", frames, status=1
        )
        wind = decide("wind", "direction", [0, 1, 0], [1, 0, 0], "--frames", frames)
        deck = decide("deck", "attitude", [1, 0, 0, 0], [0.71, 0, 0, -0.71], "--frames", frames)
        seen = tmesh.Direction([1, 0, 0], frames=clients[1].final("align"))
        assert clients[1].decide("wind", seen).own_value == pytest.approx([1, 0, 0], abs=2e-3)
        blind = run_command("node", "decide", second, "wind", "--abstain", "--frames", frames).out
        forgetful = clients[1].decide("wind", tmesh.Direction([1, 0, 0]))
        with pytest.raises(InvalidInput, match="did you mean `number`"):
            send_line(first, {"decide": {"resource": "pad", "evidence": "east", "numbr": 1}})
        with pytest.raises(InvalidInput, match="`evidence` is missing"):
            send_line(first, {"decide": {"resource": "pad"}})
    assert np.array(blind.split(), float) == pytest.approx([1, 0, 0], abs=2e-3)
    assert "in their common frame" in forgetful.warnings[0]
    assert np.array(wind.split(), float) == pytest.approx([0, 1, 0], abs=2e-3)
    assert np.array(deck.split(), float) == pytest.approx([1, 0, 0, 0], abs=2e-3)
    verify = "verify", frames, "--swarm", first / "swarm.json", "--json"
    shown = json.loads(run_command(*verify, status=1).out)
    assert "a cycle of links" in shown["error"]
    assert (shown["kind"], shown["final"], shown["signers"]) == ("frames", True, 2)
    assert shown["value"]["1"] == pytest.approx([0.5**0.5, 0, 0, -(0.5**0.5)], abs=2e-3)


def test_text_stays_text_in_a_folder_with_a_long_name(tmp_path, run_command):
    (folder,) = folders = make_swarm(tmp_path / ("long" * 30), 1)
    proof = tmp_path / "bay.cert"
    with serving(folders):
        words = "node", "decide", folder, "dock\n\x1b00:ab:12", "bay:a:1=0.33", "[b]=0.32"
        assert run_command(*words, "--certificate", proof).out == "bay:a:1\n"
        assert not json.loads(run_command(*words, "--json").out)["late"]  # a mere repetition
        again = run_command(*words, "c=0.9", "--json")
        with pytest.raises(FileError, match="a node runs here already"):
            asyncio.run(tmesh.Node(folder).__aenter__())
    assert json.loads(again.out)["late"]
    assert "too late" in again.err
    shown = run_command("verify", proof, "--swarm", folder / "swarm.json").out
    assert shown.splitlines()[0] == "dock\\n\\x1b00:ab:12: bay:a:1"


def test_calls_that_time_out_say_why_and_leave_no_descriptors(tmp_path, run_command):
    folder, *_ = make_swarm(tmp_path)

    def count_descriptors():
        return len(list(Path("/dev/fd").iterdir()))

    with serving([folder]) as (client,):
        words = "node", "decide", folder, "pad", "east=1", "--timeout", 0.1
        # The command waits only a second for the status that explains its timeout.
        cause = "1 members are reachable, and 3 are needed"
        wait_until(lambda: cause in run_command(*words, status=124).err)
        assert run_command("node", "provisional", folder, "pad").out.endswith("witnesses 1: east\n")
        before, hasty = count_descriptors(), tmesh.Client(folder, timeout=0.002)
        for _ in range(50):
            with pytest.raises(TimeoutError):
                hasty.decide("pad", EAST)
            with pytest.raises(TimeoutError):
                next(hasty.watch())
        client.status()
        wait_until(lambda: count_descriptors() <= before)


def test_one_call_can_have_a_shorter_timeout_than_its_client(tmp_path):
    with serving(make_swarm(tmp_path, 2)[:1]):
        patient = tmesh.Client(next(tmp_path.glob("*/control.sock")).parent)
        with pytest.raises(TimeoutError):  # the other member is missing
            patient.decide("pad", "east", timeout=0.1)
        with pytest.raises(InvalidInput, match="timeout"):
            patient.decide("pad", "east", timeout=0)


def test_a_caller_that_closes_its_sending_side_gets_the_reply(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, 2, window=float(PATIENCE))
    monkeypatch.chdir(folders[0])
    with serving(folders) as clients, socket.socket(socket.AF_UNIX) as caller:
        caller.connect("control.sock")
        caller.sendall(b'{"decide": {"resource": "pad", "evidence": {"east": 3, "west": 2}}}\n')
        caller.shutdown(socket.SHUT_WR)
        inquiry = next(clients[1].questions())
        assert inquiry.labels == ("east", "west")
        assert clients[1].answer(inquiry.resource, WEST, np.int64(inquiry.number))
        with caller.makefile() as replies:
            assert json.loads(replies.readline())["value"] == "west"


def test_a_call_outlasts_a_change_of_members_but_not_its_node(tmp_path):
    folders = make_swarm(tmp_path, 2, window=float(PATIENCE))
    swarm = Home(folders[0]).swarm
    proposal = swarm.successor(swarm.members, rules=SectionRules(window=0.1)).model_dump_json()
    with ThreadPoolExecutor(4) as callers, serving(folders) as clients:
        call = callers.submit(clients[0].decide, "pad", EAST)
        next(clients[1].questions())
        list(callers.map(lambda client: client.amend(proposal), clients))
        assert Home(folders[0]).swarm.find_generation(call.result()) == 1
        endless = callers.submit(clients[0].decide, "dock", None)
        wait_until(lambda: "dock" in str(clients[0].status()["open"]))
    with pytest.raises(LinkError, match="stopped"):
        endless.result()


@pytest.mark.slow
def test_the_example_in_cpp_compiles_and_decides(tmp_path):
    program, folders = tmp_path / "decide", make_swarm(tmp_path, 2)
    flags = "-std=c++17", "-Wall", "-Wextra", "-Werror"
    subprocess.run(["g++", *flags, "-o", program, EXAMPLE], check=True)
    with serving(folders) as clients:
        clients[1].believe("meet", tmesh.Point([11, 5, 31]))
        command = [program, "control.sock", "12", "4.5", "30"]
        reply = subprocess.check_output(command, cwd=folders[0], timeout=PATIENCE)
    assert json.loads(reply)["value"] == [11, 4.5, 30]


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("", "give either evidence"),
        ("a=1 a=2", "the same name twice"),
        ("a=1 --tiemout 3", "No such option: --tiemout"),
        ("a=1 --timeout 0", "timeout"),
        ("--kind point 1,5", "not one number"),
        ("--kind attitude 1 0 0", "no quaternion"),
        ("--kind frames left=1,0,0,0", "neighbour's number"),
        ("--kind colour 1", "kind"),
    ],
)
def test_bad_evidence_gets_one_line(tmp_path, run_command, words, reason):
    (line,) = run_command(
        "node", "decide", tmp_path, "pad", *words.split(), status=2
    ).err.splitlines()
    assert reason in line


@pytest.mark.parametrize(("config", "on_board"), [("ecpix5-tensor", True), ("ecpix5-trail", False)])
@simulated
async def test_a_board_fuses_unless_it_lacks_eigenvectors(
    tmp_path, monkeypatch, caplog, config, on_board
):
    (folder,) = make_swarm(tmp_path, 1)
    text = (folder / SETTINGS).read_text().replace('device = "model"', 'device = "serial:board"')
    (folder / SETTINGS).write_text(text)
    board = open_modelled(config)
    monkeypatch.setattr("tmesh.node.accelerator._check_device", lambda *_: None)
    fallback._log_once.cache_clear()
    monkeypatch.setattr("tmesh.node.accelerator.open_core", lambda *_, timeout: board)
    caplog.set_level(logging.WARNING)
    async with running([folder]) as (node,):
        result = await node.decide("wind", tmesh.Direction([0, 3, 4]))
        status = node.status()
    assert result.value == pytest.approx([0, 0.6, 0.8], abs=1e-3)
    assert (status["device_jobs"], status["fallbacks"]["unsupported"]) == (on_board, not on_board)
    assert ("`model` fuses" in caplog.text) == (not on_board)


def test_commands_limit_a_belief_take_the_next_number_and_refuse_an_unbacked_value(
    tmp_path, run_command
):
    folders, proof = make_swarm(tmp_path, 4, window=0.2), tmp_path / "pad.cert"
    verify = "verify", proof, "--swarm", folders[0] / "swarm.json"
    with serving(folders):
        for folder in folders[1:]:
            run_command("node", "believe", folder, "pad", "west", "--numbers=0-1", "--max-age=600")
        for number, (value, status) in enumerate([("west", 0), ("west", 0), ("east", 1)]):
            if status:  # the beliefs have ended, and only one other member has an opinion
                run_command("node", "believe", folders[1], "pad", "east=0.4", "north=0.6")
            words = "pad", "east", "--number", "next", "--certificate", proof
            shown = run_command("node", "decide", folders[0], *words, status=status)
            assert (shown.out, f"this is number {number}\n" in shown.err) == (f"{value}\n", True)
            refusal = run_command(*verify, status=status).err
            assert ("genuine, but its value is not backed" in refusal) == bool(status)
        for command, option in (("decide", "--number=-1"), ("believe", "--numbers=3-1")):
            assert (
                "number" in run_command("node", command, folders[0], "a", "b", option, status=2).err
            )


@pytest.mark.parametrize("turns", range(5))
def test_a_stopping_node_leaves_no_connection_without_an_end(tmp_path, turns):
    """The server closes after this many turns of its event loop, while it accepts a caller."""

    async def stop_during_a_call(caller):
        async with Control(mock.Mock(status=dict), tmp_path):
            with open_socket_address(tmp_path) as address:
                caller.connect(address)
            caller.sendall(b'{"status": {}}\n')
            for _ in range(turns):
                await asyncio.sleep(0)
        await asyncio.sleep(0.01)
        return caller.recv(99, socket.MSG_DONTWAIT)

    with socket.socket(socket.AF_UNIX) as caller:
        assert run_patiently(stop_during_a_call(caller)) == b"{}\n"


def test_amend_does_not_wait_for_a_status_that_never_comes(tmp_path, monkeypatch):
    monkeypatch.setattr("tmesh.node.client.STATUS_SECONDS", 0.2)
    replies = [b'{"value": "x", "successor": "new"}\n', None, b'{"swarm": "new"}\n']
    with socket.socket(socket.AF_UNIX) as server, ThreadPoolExecutor(1) as thread:
        with open_socket_address(tmp_path) as address:
            server.bind(address)
        server.listen()
        server.settimeout(PATIENCE)
        call = thread.submit(tmesh.Client(tmp_path).amend, '{"sections": {"f": 16}}')
        with contextlib.ExitStack() as connections:
            for reply in replies:
                connection = connections.enter_context(server.accept()[0])
                connection.recv(999)
                with contextlib.suppress(BrokenPipeError):  # the client may have lost patience
                    connection.sendall(reply or b"")
            assert call.result(PATIENCE) is None


@pytest.mark.parametrize("size", [1 << 20, 1 << 22])
def test_a_line_past_the_limit_is_told_that_limit(tmp_path, size):
    folders = make_swarm(tmp_path, 1)
    with serving(folders) as (client,):
        with pytest.raises(InvalidInput, match="a line has at most 1 MiB"):
            client.forget("x" * size)
        with socket.socket(socket.AF_UNIX) as caller, caller.makefile() as replies:
            with open_socket_address(folders[0]) as address:
                caller.connect(address)
            with contextlib.suppress(ConnectionError):
                caller.sendall(b'{"track": {"resource": "a", "hertz": 1}}\n' + b" " * (size + 1))
            errors = (reply["error"] for reply in map(json.loads, replies) if "error" in reply)
            assert next(errors) == "control: a line has at most 1 MiB"
        assert client.status()["agent"] == 0


def test_the_manual_names_each_argument_of_each_record():
    page = (EXAMPLE.parents[2] / "docs/socket.md").read_text(encoding="utf-8")
    commands, _, ledger = page.partition("## Ledger")
    for text, records in (commands, COMMANDS), (ledger, LEDGER_CALLS):
        for name, record in records.items():
            row = re.search(rf"^\| [^|]*`{name}`[^|]*\|([^|]*)\|", text, re.MULTILINE)[1]
            shown = set(re.findall(r"\w+", row))
            if "those of `pay`" in row:
                shown.update(LEDGER_CALLS["pay"]._fields)
            assert shown >= set(record._fields) - ({"time"} if name == "track" else set()), name
