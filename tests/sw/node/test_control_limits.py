"""A burst of calls never takes the descriptors that a node needs for its own files."""

import asyncio
import contextlib
import errno
import json
import os
import resource
import socket
from pathlib import Path
from unittest import mock

import pytest

from tests.ports import find_free_ports
from tests.waiting import PATIENCE, await_condition, run_patiently, wait_until
from tmesh import Client, LinkError
from tmesh.node import testnet
from tmesh.node.connection import open_socket_address
from tmesh.node.control import Control


def connect(folder, stack):
    caller = stack.enter_context(socket.socket(socket.AF_UNIX))
    with open_socket_address(folder) as address:
        caller.connect(address)
    caller.settimeout(PATIENCE)
    return caller


def read_reply(caller):
    with caller.makefile() as replies:
        return json.loads(replies.readline())


def run_limited(folder, option):
    """Run a node whose calls wait for a second one, with a limit of 128 open files."""
    shell = ["sh", "-c", f'ulimit {option} 128 && exec "$@"', "sh"]
    return testnet.running([folder], lambda _, command: shell + command, lambda *_: False)


@pytest.mark.skipif(not Path("/proc/self/fd").is_dir(), reason="it counts descriptors in /proc")
def test_calls_beyond_a_hard_limit_wait_for_their_turn(tmp_path):
    folder, _ = testnet.folders(tmp_path, 2, find_free_ports(2), ledger=True)
    line = json.dumps({"ledger": {"issue": {"amount": 1, "asset": "credit", "timeout": 0.2}}})
    log = folder / "node.log"
    with run_limited(folder, "-n") as started, contextlib.ExitStack() as stack:
        callers = [connect(folder, stack) for _ in range(200)]
        wait_until(lambda: "calls wait for their turn" in log.read_text())
        assert len(list(Path(f"/proc/{started[folder].pid}/fd").iterdir())) < 105
        for caller in callers:
            caller.sendall(line.encode() + b"\n")
        assert all(read_reply(caller)["may_commit"] for caller in callers)
    assert "Traceback" not in log.read_text()


def test_a_node_raises_its_soft_limit(tmp_path):
    folder, _ = testnet.folders(tmp_path, 2, find_free_ports(2))
    with run_limited(folder, "-S -n"), contextlib.ExitStack() as stack:
        for _ in range(200):
            connect(folder, stack)
        assert Client(folder, PATIENCE).status()


def test_a_node_that_restarts_answers_its_whole_backlog(tmp_path, caplog):
    node = mock.Mock(succeeded=True, status=mock.Mock(side_effect=LinkError("it has stopped")))

    async def stop_with_backlog(stack):
        async with Control(node, tmp_path):
            callers = [connect(tmp_path, stack) for _ in range(30)]
            await await_condition(lambda: "calls wait for their turn" in caplog.text)
            for caller in callers:
                caller.sendall(b'{"status": {}}\n')
        return callers

    with contextlib.ExitStack() as stack, mock.patch.object(resource, "getrlimit") as limits:
        limits.return_value = 1, 1
        callers = run_patiently(stop_with_backlog(stack))
        assert all(read_reply(caller)["restarts"] for caller in callers)


def test_a_node_accepts_again_after_its_program_ran_out_of_descriptors(tmp_path, caplog):
    async def call(stack):
        async with Control(mock.Mock(status=dict), tmp_path):
            with mock.patch.object(socket.socket, "accept", side_effect=OSError(errno.EMFILE, "")):
                caller = connect(tmp_path, stack)
                caller.sendall(b'{"status": {}}\n')
                await await_condition(lambda: caplog.records)
            return await asyncio.to_thread(read_reply, caller)

    with contextlib.ExitStack() as stack:
        assert run_patiently(call(stack)) == {}
    assert [record.exc_info for record in caplog.records] == [None]


def test_a_client_without_descriptors_gets_one_line(tmp_path):
    client = Client(tmp_path)
    error = OSError(errno.EMFILE, os.strerror(errno.EMFILE))
    with (
        mock.patch.object(socket, "socket", side_effect=error),
        pytest.raises(LinkError, match="Too many open files"),
    ):
        client.status()


def test_a_full_backlog_does_not_outlast_a_clients_timeout(tmp_path):
    with socket.socket(socket.AF_UNIX) as listener, contextlib.ExitStack() as stack:
        with open_socket_address(tmp_path) as address:
            listener.bind(address)
        listener.listen(0)
        connect(tmp_path, stack)
        with pytest.raises(LinkError, match="too many calls are waiting"):
            Client(tmp_path, 0.01).status()
