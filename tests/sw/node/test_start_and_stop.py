"""Nodes and testnets as processes: each ends cleanly, or gives the true cause."""

import contextlib
import fcntl
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.waiting import PATIENCE, wait_until
from tmesh.node.testnet import LOG, folders, running
from tmesh.support.errors import LinkError

from .links import find_free_port

UNIT = Path(__file__).parents[3] / "examples" / "protocol" / "tmesh-node.service"


@contextlib.contextmanager
def start_tmesh(*arguments: object) -> Iterator[subprocess.Popen[str]]:
    # The tests themselves may run under nohup, and children inherit an ignored signal.
    command = ["env", "--default-signal=HUP", sys.executable, "-m", "tmesh", *map(str, arguments)]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def await_exit(folder: Path) -> None:
    """Wait until the node of a testnet releases the lock on its log."""

    def try_lock() -> bool:
        with (folder / LOG).open() as log, contextlib.suppress(BlockingIOError):
            fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    wait_until(try_lock)


@pytest.mark.slow
@pytest.mark.parametrize(("number", "status"), [(signal.SIGHUP, 0), (signal.SIGKILL, -9)])
def test_a_testnet_owns_its_folder_and_its_nodes_end_with_it(
    tmp_path: Path, number: int, status: int
) -> None:
    node = tmp_path / "0"
    options = "--folder", tmp_path, "--port", find_free_port()
    with start_tmesh("testnet", 1, *options) as testnet:
        assert testnet.stdout is not None
        assert "hear each other" in testnet.stdout.readline()
        with pytest.raises(LinkError, match="another testnet runs"), running([node]):
            pass
        testnet.send_signal(number)
        assert testnet.wait(PATIENCE) == status
    await_exit(node)
    assert "stopping" in (node / LOG).read_text()
    assert "Traceback" not in (node / LOG).read_text()


def test_a_testnet_names_the_port_that_is_taken(tmp_path: Path) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as occupant:
        occupant.bind(("127.0.0.1", 0))
        port = occupant.getsockname()[1]
        nodes = folders(tmp_path, 1, port)
        with pytest.raises(LinkError, match=f"{port}: .* in use.*--port"), running(nodes):
            pass


def test_a_killed_node_is_not_explained_by_its_last_log_line(tmp_path: Path) -> None:
    doomed = ["sh", "-c", "echo all is well; kill -9 $$"]
    with (
        pytest.raises(LinkError, match="stopped: signal 9"),
        running([tmp_path], lambda *_: doomed),
    ):
        pass


def test_sigterm_ends_a_node_while_zenoh_connects(tmp_path: Path) -> None:
    pytest.importorskip("zenoh", exc_type=ImportError)
    (folder,) = folders(tmp_path, 1, find_free_port())
    with socket.create_server(("127.0.0.1", 0)) as mute_router:
        mute_router.settimeout(PATIENCE)
        with (folder / "node.toml").open("a") as settings:
            settings.write(
                '[zenoh]\nmode = "client"\n"scouting/multicast/enabled" = false\n'
                f'"connect/endpoints" = ["tcp/127.0.0.1:{mute_router.getsockname()[1]}"]\n'
                '"connect/timeout_ms" = -1\n'
            )
        with start_tmesh("node", "start", folder) as node, mute_router.accept()[0]:
            node.terminate()
            output, _ = node.communicate(timeout=PATIENCE)
    assert node.returncode == 0, output
    assert "Traceback" not in output


def test_sigterm_does_not_await_the_compiler(tmp_path: Path) -> None:
    (folder,) = folders(tmp_path, 1, find_free_port())
    program = (
        "import sys, threading; from tmesh.cli import main; from tmesh.node import warm_up;"
        "warm_up._compile_transactions = lambda: (print(flush=True), threading.Event().wait());"
        "sys.exit(main())"
    )
    command = [sys.executable, "-c", program, "node", "start", folder]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as node:
        try:
            node.stdout.readline()
            node.terminate()
            assert node.wait(PATIENCE) == 0
        finally:
            node.kill()


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")
def test_systemd_accepts_the_unit(tmp_path: Path) -> None:
    unit = tmp_path / UNIT.name
    unit.write_text(UNIT.read_text().replace("/opt/tmesh/bin/tmesh", f"{sys.executable} -m tmesh"))
    verdict = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True)
    assert verdict.returncode == 0, verdict.stderr
    assert UNIT.name not in verdict.stderr  # an unknown key is only a warning
