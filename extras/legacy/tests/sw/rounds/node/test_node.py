"""Real nodes of *rounds*: their choices, their storage and their changes of members."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from tests.sw.node.real_time import make_swarm, running
from tests.sw.node.swarms import EAST, WEST
from tests.waiting import run_patiently
from tmesh.node.home import CARD, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.node import Node
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.rules import SwarmRules

swarm = partial(make_swarm, rules=SwarmRules(beat=0.05))


def test_five_nodes_certify_the_undisputed_favourite_of_three_outcomes(tmp_path: Path) -> None:
    clear = {"east": 0.02, "north": 0.01, "west": 0.97}
    narrow = {"east": 0.333333, "north": 0.333333, "west": 0.333334}
    shared = {"east": 0.30, "north": 0.25, "west": 0.45}

    async def work() -> None:
        async with running(swarm(tmp_path, 5)) as nodes:
            certificates = await asyncio.gather(
                nodes[0].decide("clear", clear),
                nodes[0].decide("narrow", narrow),
                *(node.decide("shared", shared) for node in nodes),
            )
        assert [certificate.label for certificate in certificates] == ["west"] * 7

    run_patiently(work())


def test_members_change_while_decisions_run(tmp_path: Path) -> None:
    """A broken machine is replaced. Each user approves the same file, one after another."""

    async def work() -> None:
        folders = swarm(tmp_path / "a")
        present = Home(folders[0]).swarm
        new = swarm(tmp_path / "b", 1)[0]
        staying = [one for number, one in enumerate(present.members) if number != 3]
        proposal = present.successor([*staying, Member.load(new / CARD)])
        async with running(folders[:3]) as nodes:
            old = await nodes[0].decide("pad", EAST)
            busy = asyncio.create_task(nodes[1].decide("pad", WEST, 1))
            with pytest.raises(InvalidInput, match="does not replace"):
                await nodes[0].amend(present)
            approved = list[asyncio.Task[object]]()
            for node in nodes:
                approved.append(asyncio.create_task(node.amend(proposal)))
                await asyncio.sleep(0.1)
            with pytest.raises(InvalidInput, match="approved other members"):
                await nodes[0].amend(present.successor(staying))
            await asyncio.gather(*approved, busy)
            for node in nodes:
                await node.wait()
                assert node.succeeded
        # The new machine gets the file of another one.
        (new / SWARM).write_text((folders[0] / SWARM).read_text())
        async with running([*folders[:3], new]) as nodes:
            later = await asyncio.gather(*(node.decide("pad", WEST, 2) for node in nodes))
        latest = Swarm.load(new / SWARM)
        assert {one.label for one in later} == {"west"}
        for certificate in (old, later[0]):
            latest.verify(certificate)
        (folders[3] / SWARM).write_text((new / SWARM).read_text())
        with pytest.raises(InvalidInput, match="none of its 4 members"):
            await Node(folders[3]).__aenter__()

    run_patiently(work())


def test_a_node_that_was_killed_before_it_changed_its_members_does_so_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def work() -> None:
        (folder,) = swarm(tmp_path / "a", 1)
        (new,) = swarm(tmp_path / "b", 1)
        present = Home(folder).swarm
        proposal = present.successor([*present.members, Member.load(new / CARD)])
        monkeypatch.setattr("tmesh_legacy.rounds.host.FAREWELL", 1e6)
        async with running([folder]) as (node,):
            assert (await node.amend(proposal)).label == "yes"
        assert len(Home(folder).swarm.members) == 1
        monkeypatch.setattr("tmesh_legacy.rounds.host.FAREWELL", 1)
        async with running([folder]) as (node,):
            await node.wait()
        assert len(Home(folder).swarm.members) == 2

    run_patiently(work())


def test_bad_evidence_is_refused_and_the_node_stays_usable(tmp_path: Path) -> None:
    async def work() -> None:
        async with running(swarm(tmp_path, 1)) as (node,):
            with pytest.raises(InvalidInput, match="weight of 'west'"):
                await node.decide("pad", {"east": 0.8, "west": -0.8})
            with pytest.raises(InvalidInput, match="positive sum"):
                node.believe("pad", {"east": 0, "west": 0})
            with pytest.raises(InvalidInput, match="for `amend`"):
                await node.decide("tmesh members " + 64 * "0", {"no": 0.0, "yes": 1.0})
            with pytest.raises(InvalidInput, match="labels"):
                await node.decide("pad", {"east": 1.0})
            assert (await node.decide("pad", EAST)).label == "east"

    run_patiently(work())


def test_a_node_that_was_away_learns_of_decisions_that_it_never_heard_of(tmp_path: Path) -> None:
    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders[:3]) as nodes:
            made = [await nodes[0].decide("pad", EAST, number) for number in range(5)]
            async with running(folders[3:]) as (late,):
                for one in made:
                    assert (await late.final(one.decision)).label == "east"
                assert late.status()["certificates"] == 5

    run_patiently(work())


def test_final_decisions_leave_memory_and_journal_but_not_the_disk(tmp_path: Path) -> None:
    async def work() -> None:
        folders = swarm(tmp_path)
        async with running(folders) as nodes:
            first = await nodes[0].decide("pad", EAST)
            while any(node._host.agent.deliberations for node in nodes):
                await asyncio.sleep(0.1)
            again = await nodes[1].decide("pad", WEST)  # it is final already
            assert again.outcome == first.outcome
            assert nodes[1].status()["open"] == []
        async with running(folders) as nodes:
            assert (await nodes[2].final(first.decision)).outcome == first.outcome
        with Journal(Home(folders[2]).journal) as journal:
            assert journal.records == []

    run_patiently(work())
