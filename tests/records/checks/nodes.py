"""Starts the nodes of a record, and talks to their sockets."""

import asyncio
import contextlib
import json
import socket
import sqlite3
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener

import tmesh
from tests.records.checks.records import check_stored_value
from tests.sw.node.links import find_free_port
from tests.waiting import PATIENCE, run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.node.members import Member, Swarm


def move_to_free_ports(swarm: str = "testnet") -> list[Path]:
    """Move the released nodes to free ports, so that tests can run side by side."""
    folders, moved = [card.parent for card in sorted(Path(swarm).glob("*/member.json"))], {}
    with contextlib.ExitStack() as stack:
        for folder in folders:
            probe = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            probe.bind(("127.0.0.1", 0))
            address = Member.load(folder / "member.json").address
            moved[address] = f"127.0.0.1:{probe.getsockname()[1]}"
    table = "".join(f'"{old}" = "{new}"\n' for old, new in moved.items())
    for folder, (old, new) in zip(folders, moved.items(), strict=True):
        settings = (folder / "node.toml").read_text(encoding="utf-8").replace(old, new)
        (folder / "node.toml").write_text(f"{settings}[addresses]\n{table}", encoding="utf-8")
    return folders


@contextlib.asynccontextmanager
async def run_nodes(folders: list[Path]) -> AsyncIterator[list[tmesh.Node]]:
    async with asyncio.timeout(PATIENCE), contextlib.AsyncExitStack() as stack:
        yield [await stack.enter_async_context(tmesh.Node(folder)) for folder in folders]


async def ask_socket(folder: Path, command: str, **arguments: object) -> Any:
    """Send one line to a node, without today's client, and return the first answer."""
    reader, writer = await asyncio.open_unix_connection(folder / "control.sock")
    with contextlib.closing(writer):
        writer.write(json.dumps({command: arguments}).encode() + b"\n")
        return json.loads(await reader.readline())


def read_archive(folder: Path) -> Iterator[bytes]:
    for archive in folder.glob("*.certificates"):
        with contextlib.closing(sqlite3.connect(archive)) as database:
            yield from [data for (data,) in database.execute("SELECT bytes FROM certificates")]


@contextlib.asynccontextmanager
async def track(folder: Path, *updates: Any, **arguments: Any) -> AsyncIterator[AsyncIterator[Any]]:
    """Run the socket's `track` without today's client, and yield an iterator over its ticks."""
    reader, writer = await asyncio.open_unix_connection(folder / "control.sock")
    with contextlib.closing(writer):
        for line in ({"track": arguments}, *updates):
            writer.write(json.dumps(line).encode() + b"\n")
        assert "error" not in json.loads(await reader.readline())
        async with contextlib.aclosing(json.loads(line) async for line in reader) as lines:
            yield lines


@contextlib.asynccontextmanager
async def stream_evidence(
    folders: list[Path], kind: str, evidence: list[Any], hertz: float
) -> AsyncIterator[None]:
    """Let all nodes but the first stream their evidence in `where`."""
    stream = {"resource": "where", "hertz": hertz, "max_age": 60}
    async with contextlib.AsyncExitStack() as stack:
        for folder, seen in zip(folders[1:], evidence[1:], strict=True):
            update = {"kind": kind, "evidence": seen, "time": time.time()}
            await stack.enter_async_context(track(folder, update, **stream))
        yield


def check_stored_nodes(
    folders: list[Path],
    expected: Any,
    site: Any,
    open_nodes: list[str],
    hertz: dict[str, float],
    exact: bool = True,
) -> None:
    """Start each node alone, and check its certificate `site`, its open slot and its bounds.

    Unless the record's bounds are `exact`, the nodes may have stored higher ones.
    """

    async def check_node(folder: Path, stored: list[bytes]) -> None:
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert (status["swarm"], status["certificates"]) == (expected["swarm"], len(stored))
            unfinished = ["yard"] if folder.name in open_nodes else []
            assert [row["decision"] for row in status["open"]] == unfinished
            reply = await ask_socket(folder, "final", resource=site["resource"])
            assert reply["verdict"] == site["verdict"]
            check_stored_value(reply["value"], site["value"])
            certificate = Certificate.decode(bytes.fromhex(reply["certificate"]))
            assert certificate.encoded in stored
            Swarm.load(Path("swarm.json")).verify(certificate)

    async def check_bounds(folder: Path) -> None:
        async with run_nodes([folder]) as (node,):
            for resource, bound in expected["bounds"][folder.name].items():
                with node.stream(resource, hertz[resource]) as stream:
                    stream.update(tmesh.Point([1, 2]))
                    number = (await anext(aiter(stream))).number
                    assert number == bound + 1 if exact else number > bound

    for folder in folders:
        stored = sorted(read_archive(folder))
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder, stored))
        if hertz:
            run_patiently(check_bounds(folder))
        assert sorted(read_archive(folder)) == stored


def read_metric_names(folder: Path) -> set[str]:
    """Start a node alone, and return the names of the metrics that it serves."""
    address = f"127.0.0.1:{find_free_port(socket.SOCK_STREAM)}"
    settings = (folder / "node.toml").read_text(encoding="utf-8")
    (folder / "node.toml").write_text(f'metrics = "{address}"\n{settings}', encoding="utf-8")

    def read_page() -> str:
        with build_opener(ProxyHandler({})).open(f"http://{address}/metrics") as page:
            return page.read().decode()

    async def work() -> str:
        async with run_nodes([folder]):
            return await asyncio.to_thread(read_page)

    return {line.split()[0].partition("{")[0] for line in run_patiently(work()).splitlines()}
