"""Nodes that exchange real datagrams on this machine."""

import asyncio
import contextlib
import socket
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from urllib.request import urlopen

import pytest

from tests.waiting import run_patiently
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import SETTINGS, SWARM, Home
from tmesh.node.members import Swarm
from tmesh.node.node import Node
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import LinkError

from .real_time import make_swarm, running
from .swarms import EAST, WEST

swarm = partial(make_swarm, rules=SectionRules(window=0.3))


def test_all_nodes_get_certificates_of_several_decisions_at_once(tmp_path: Path) -> None:
    async def work() -> None:
        async with running(folders := swarm(tmp_path)) as nodes:
            pads = await asyncio.gather(*(node.decide("pad", EAST) for node in nodes))
            many = await asyncio.gather(
                *(node.decide("pad", WEST, number) for number in range(1, 4) for node in nodes)
            )
            status = nodes[0].status()
        assert {one.label for one in pads} == {"east"}
        assert {one.label for one in many} == {"west"}
        for one in (*pads, *many):
            Swarm.load(folders[0] / SWARM).verify(one)
        assert [one["outcome"] for one in status["final"]] == ["east", "west", "west", "west"]
        assert all(peer["answers"] for peer in status["peers"].values())

    run_patiently(work())


def test_evidence_counts_whoever_opens_the_decision(tmp_path: Path) -> None:
    async def work() -> None:
        async with running(swarm(tmp_path)) as nodes:
            for node in nodes[1:]:
                node.believe("pad", WEST)
            certificate = await nodes[0].decide("pad", {"east": 0.6, "west": 0.4})
            assert certificate.label == "west"
            assert await nodes[3].final("pad") is not None

    run_patiently(work())


def test_a_node_that_was_killed_continues_from_its_journal(tmp_path: Path) -> None:
    """It comes back with all that it signed, and decides with the others."""

    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders[:2]) as nodes:  # no quorum: the decision stays open
            waiting = [asyncio.create_task(node.decide("pad", EAST)) for node in nodes]
            await asyncio.sleep(0.3)
        for one in waiting:
            with pytest.raises(LinkError, match="stopped"):
                await one
        with Journal(Home(folders[0]).journal) as journal:
            assert journal.records
        async with running(folders) as nodes:
            weaker = {"east": 0.4, "west": 0.6}
            found = await asyncio.gather(*(node.decide("pad", weaker) for node in nodes))
            assert {one.label for one in found} == {"east"}
            assert [node.status()["excluded"] for node in nodes] == [[]] * 4

    run_patiently(work())


def test_a_node_that_was_away_gets_the_certificate(tmp_path: Path) -> None:
    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders[:3]) as nodes:
            first = await asyncio.gather(*(node.decide("pad", EAST) for node in nodes))
            async with running(folders[3:]) as (late,):
                assert (await late.decide("pad", WEST)).outcome == first[0].outcome

    run_patiently(work())


def full(self: Journal, record: bytes) -> None:
    raise OSError(28, "No space left on device")


def test_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The node stops with the reason, and sends nothing that it could forget."""

    async def work() -> None:
        async with running(swarm(tmp_path)[:1]) as (node,):
            monkeypatch.setattr(Journal, "append", full)
            with pytest.raises(LinkError, match="stopped"):
                await node.decide("pad", EAST)
            with pytest.raises(OSError, match="No space"):
                await node.wait()

    run_patiently(work())


def test_everybody_who_waits_learns_that_the_node_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The disk fills while a decision is open."""

    async def work() -> None:
        async with running(swarm(tmp_path)[:1]) as (node,):

            async def watch() -> None:
                async for _ in node.watch():
                    raise AssertionError("nothing can be final")

            waiting = [asyncio.create_task(one) for one in (node.decide("pad", EAST), watch())]
            await asyncio.sleep(0.05)
            monkeypatch.setattr(Journal, "append", full)
            with contextlib.suppress(LinkError):
                await node.decide("pad 2", EAST)
            for one in waiting:
                with pytest.raises(LinkError, match="stopped"):
                    await one

    run_patiently(work())


def test_an_invitation_that_was_lost_is_repeated(tmp_path: Path) -> None:
    """The others start long after the decision was opened."""

    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders[:1]) as (first,):
            decision = asyncio.create_task(first.decide("pad", EAST))
            await asyncio.sleep(0.2)
            for peer in first._transport.exchange.peers.values():
                peer.unsent.clear()
            async with running(folders[1:]) as others:
                others[0].believe("pad", EAST)
                assert (await decision).label == "east"

    run_patiently(work())


def test_an_address_in_use_and_a_second_node_of_a_folder_are_refused(tmp_path: Path) -> None:
    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders[:1]):
            with pytest.raises(OSError, match="journal"):
                await Node(folders[0]).__aenter__()
            listen = (folders[0] / "node.toml").read_text()
            (folders[1] / "node.toml").write_text(listen)
            with pytest.raises(LinkError, match="in use"):
                await Node(folders[1]).__aenter__()

    run_patiently(work())


def configured(folders: Sequence[Path], lines: Sequence[str]) -> None:
    """Add a line to the settings of each node."""
    for folder, line in zip(folders, lines, strict=True):
        path = folder / SETTINGS
        path.write_text(f"{line}\n{path.read_text()}")


def test_datagrams_travel_over_zenoh(tmp_path: Path) -> None:
    """The others know the first node alone; Zenoh tells them about each other."""
    pytest.importorskip("zenoh", exc_type=ImportError)

    async def work() -> None:
        folders = swarm(tmp_path)
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            first = f"tcp/127.0.0.1:{free.getsockname()[1]}"
        anywhere = '"listen/endpoints" = ["tcp/127.0.0.1:0"]'
        alone = '"scouting/multicast/enabled" = false'
        others = f'zenoh = {{{alone}, {anywhere}, "connect/endpoints" = ["{first}"]}}'
        configured(
            folders, [f'zenoh = {{{alone}, "listen/endpoints" = ["{first}"]}}', *[others] * 3]
        )
        async with running(folders) as nodes:
            found = await asyncio.gather(*(node.decide("pad", EAST) for node in nodes))
            assert {one.label for one in found} == {"east"}

    run_patiently(work())


def test_prometheus_gets_figures(tmp_path: Path) -> None:
    async def work() -> str:
        folders = swarm(tmp_path)[:1]
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{free.getsockname()[1]}"
        configured(folders, [f'metrics = "{address}"'])
        async with running(folders) as (node,):
            opened = asyncio.create_task(node.decide("pad", EAST))
            await asyncio.sleep(0.05)
            found = await asyncio.to_thread(urlopen, f"http://{address}/metrics")
            opened.cancel()
            return str(found.read(), "ascii")

    text = run_patiently(work())
    assert "\ntmesh_open_decisions 1.0\n" in text
    assert "\ntmesh_certificates_total 0.0\n" in text
