"""A folder of *rounds* migrates without a vote, and no slot gets a second value by that."""

import asyncio
import contextlib
import hashlib
import itertools
import json
import os
import shutil
import sqlite3
from pathlib import Path

import cbor2
import pytest

from tests.sw.node import stored_rounds
from tests.sw.node.stored_rounds import LOCK, approve, certify, write_archive, write_journal
from tests.sw.node.swarms import (
    EAST,
    WEST,
    decide_all,
    make_folders,
    make_rounds_swarm,
    read_cards,
    running,
    simulated,
)
from tmesh.consensus.genesis import SectionRules
from tmesh.node.handover.migration import migrate_folder
from tmesh.node.handover.seal import Seal
from tmesh.node.home import NEXT, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.network.envelope import Subject
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import FileError, InvalidInput

from .test_handover import change_members
from .test_hostile_handover import deliver

RELEASED = Path(__file__).parents[3] / "released/28025b9/testnet/0" / SWARM
LABELS = "east", "west"


@pytest.fixture
def folders(tmp_path):
    return make_rounds_swarm(tmp_path / "old")


@pytest.fixture
def signers(folders):
    return [Home(folder).signer for folder in folders]


def propose(folders, cards=None):
    swarm = Home(folders[0]).swarm
    return swarm.successor(cards or swarm.members, rules=SectionRules(window=1.0))


def check_refusal(folder, words):
    before = (folder / SWARM).read_bytes()
    with pytest.raises(InvalidInput, match=words):
        migrate_folder(Home(folder))
    assert (folder / SWARM).read_bytes() == before


def test_the_successor_has_the_same_id_in_every_release():
    old = json.loads(RELEASED.read_bytes())
    keys = [bytes.fromhex(member["key"]) for member in old["members"]]
    rules = {"window": 2.0, "witnesses": 1, "delta": 0.25, "beat": 0.05, "teams": [], "f": 16}
    rules |= {"arithmetic": 5, "hashed_proposals": True}
    first = cbor2.dumps(["tmesh genesis 1", keys, 1, None, old["rules"]], canonical=True)
    parts = ["tmesh genesis of sections 1", keys, 1, None, rules, hashlib.sha256(first).digest()]
    derived = hashlib.sha256(cbor2.dumps(parts, canonical=True)).hexdigest()
    assert Swarm.load(RELEASED).migrate().genesis.id.hex() == derived
    assert derived == "3d3ac123c431620e3812519ae26f50a66afb4af8169eb132ce532951d8ac3401"


@pytest.mark.parametrize(
    "change",
    [
        lambda fields: fields["sections"].update(window=3.0),
        lambda fields: fields["sections"].update(ledger=2),
        lambda fields: fields.update(faults=0),
        lambda fields: fields["members"].append(Member.of(bytes(32), "a:1").model_dump()),
        lambda fields: fields["members"].reverse(),
        lambda fields: fields.update(links=[[1], [2], [3], []]),
    ],
    ids=["window", "ledger", "faults", "members", "order", "links"],
)
def test_the_marker_stands_for_no_other_successor(change):
    fields = json.loads(Swarm.load(RELEASED).migrate().model_dump_json())
    change(fields)
    with pytest.raises(InvalidInput, match="its members chose others"):
        Swarm.parse(json.dumps(fields))


def test_the_marker_replaces_no_vote_of_a_present_swarm():
    swarm = Swarm.load(RELEASED).migrate()
    fields = json.loads(swarm.successor(swarm.members).model_dump_json())
    fields["earlier"][-1] |= {"certificate": "migrated", "rules": stored_rounds.RULES}
    for parse in Swarm.parse, swarm.parse_later:
        with pytest.raises(InvalidInput, match="only a genesis of rounds migrates"):
            parse(json.dumps(fields).encode())


@simulated
async def test_the_swarm_waits_for_a_quorum_and_then_keeps_its_certificates(folders, signers):
    old = certify(signers[1:], b"pad", LABELS, 0)
    write_archive(folders[1], old)
    async with running(folders[:2]) as nodes:
        calls = asyncio.ensure_future(decide_all(nodes, "dock", WEST))
        await asyncio.sleep(20)
        assert not calls.done()
        async with running(folders[2:3]):
            assert [result.label for result in await calls] == ["west", "west"]
    async with running(folders[2:]) as (_, was_off):
        assert (await was_off.decide("pad", WEST)).encoded == old.encoded
        assert (await was_off.decide("dock", EAST)).label == "west"
    Home(folders[3]).swarm.verify(old)


@pytest.mark.parametrize("has_lock", [(0, 1), (0, 2), (1, 2)], ids=str)
@simulated
async def test_a_liars_empty_seal_frees_no_slot_that_only_it_can_certify(
    folders, signers, has_lock
):
    """Two honest members have committed, so the liar may hold a certificate."""
    for agent in has_lock:
        write_journal(folders[agent], certify(signers[:3], b"pad", LABELS, 0, LOCK))
    empty = Seal.sign(signers[3], (0, ""), [], []).encoded
    async with running([folders[0], folders[2], folders[3]]) as nodes:  # the liar has no journal
        for node in nodes[:2]:
            deliver(node, Subject.SEAL_PART, [0, "", 3, 0, empty])
        assert {result.label for result in await decide_all(nodes, "pad", WEST)} == {"east"}


@pytest.mark.parametrize("lie", ["unknown certificate", "false lock", "other author"])
@simulated
async def test_a_false_seal_counts_for_nothing_and_stalls_nobody(folders, signers, lie):
    lock = certify(signers[:3], b"pad", LABELS, 1, LOCK)
    forged = lock.encoded[:-1] + bytes([lock.encoded[-1] ^ 1])
    content = {
        "unknown certificate": [3, [bytes(32)], []],
        "false lock": [3, [], [forged]],
        "other author": [2, [], []],
    }[lie]
    body = cbor2.dumps(["tmesh seal 1", 0, "", *content])
    async with running(folders[:2]) as nodes:
        for node in nodes:
            deliver(node, Subject.SEAL_PART, [0, "", content[0], 0, signers[3].sign(body) + body])
        calls = asyncio.ensure_future(decide_all(nodes, "pad", EAST))
        await asyncio.sleep(5)
        assert all(node.status()["awaits_seals"] for node in nodes)
        async with running(folders[2:3]):
            assert [result.label for result in await calls] == ["east", "east"]


@pytest.mark.parametrize("place", [0, 30, -1], ids=["head", "slot", "signature"])
@simulated
async def test_a_member_with_a_damaged_certificate_seals_only_with_a_copy(folders, signers, place):
    """Member 3 lies by a seal without the certificate, while the other holder is off."""
    old = certify([signers[0], signers[1], signers[3]], b"pad", LABELS, 0)
    for folder in folders[:2]:
        write_archive(folder, old)
    damaged = bytearray(old.encoded)
    damaged[place] ^= 1
    with contextlib.closing(sqlite3.connect(Home(folders[0]).archive)) as file, file:
        file.execute("UPDATE certificates SET bytes = ?", (damaged,))
    async with running([folders[0], *folders[2:]]) as nodes:
        calls = asyncio.ensure_future(decide_all(nodes, "pad", WEST))
        await asyncio.sleep(20)
        assert not calls.done()
        async with running(folders[1:2]):
            assert {result.label for result in await calls} == {"east"}
            await asyncio.sleep(5)
    assert list(folders[0].glob("seals/*/all-0.seal"))


def test_an_archive_that_a_kill_left_empty_bars_nothing(folders):
    Home(folders[0]).archive.touch()
    assert migrate_folder(Home(folders[0])).swarm.is_migrated


def test_an_approval_without_a_lock_is_withdrawn_by_deleting_it(folders):
    propose(folders).save(folders[0] / NEXT)
    check_refusal(folders[0], "next.json: .* delete this file to withdraw")
    (folders[0] / NEXT).unlink()
    assert migrate_folder(Home(folders[0])).swarm.is_migrated


@pytest.mark.parametrize("has_approval", [False, True])
@pytest.mark.parametrize("record", ["lock", "certificate", "archived"])
def test_a_locked_change_of_members_bars_the_migration_even_by_a_copy(
    folders, signers, record, has_approval
):
    proposal = propose(folders)
    proof = approve(signers[:3], proposal, LOCK if record == "lock" else stored_rounds.COMMIT)
    (write_archive if record == "archived" else write_journal)(folders[0], proof)
    if has_approval:
        proposal.save(folders[0] / NEXT)
    check_refusal(folders[0], "locked a change of members")
    migrate_folder(Home(folders[3]))
    shutil.copy(folders[3] / SWARM, folders[0])
    check_refusal(folders[0], "locked a change of members")


def test_a_rejected_or_finished_change_of_members_bars_nothing(folders, signers):
    rejected = propose(folders)
    write_journal(folders[0], approve(signers[:3], rejected, LOCK))
    write_archive(folders[0], approve(signers[:3], rejected, outcome=0))
    assert migrate_folder(Home(folders[0])).swarm.generation == 1

    proposal = stored_rounds.build_swarm(read_cards(folders), Home(folders[1]).swarm)
    proposal.save(folders[1] / NEXT)
    proposal.certified(approve(signers[:3], proposal)).save(folders[1] / SWARM)
    write_archive(folders[1], approve(signers[1:], proposal))  # another quorum than the file's
    assert migrate_folder(Home(folders[1])).swarm.generation == 2


@simulated
async def test_a_member_with_a_lock_joins_once_the_others_have_amended(folders, signers):
    write_journal(folders[0], approve(signers[:3], propose(folders), LOCK))
    async with running(folders[1:]) as nodes:
        await decide_all(nodes, "pad", EAST)
        await change_members(nodes, folders)
    shutil.copy(folders[1] / SWARM, folders[0])
    async with running(folders[:3]) as nodes:
        assert {result.label for result in await decide_all(nodes, "pad", WEST)} == {"east"}
        assert (await decide_all(nodes, "dock", WEST))[0].signers == 0b111


@pytest.mark.parametrize("changes", [1, 2])
@simulated
async def test_a_member_that_missed_a_vote_follows_its_result(folders, signers, tmp_path, changes):
    members = [*folders[1:], *make_folders(tmp_path / "new", 1)]
    proposal = propose(folders, read_cards(members))
    voted = proposal.certified(approve(signers[:3], proposal))
    write_archive(folders[1], certify(signers[:3], b"pad", LABELS, 0))
    stored_rounds.save_swarm(voted, [*folders[:3], members[3]])
    others = [*members[:2], members[3]]
    if changes == 2:
        async with running([*others, folders[0]]) as nodes:
            await decide_all(nodes[:3], "dock", EAST)
            await change_members(nodes[:3], members)
    async with running([*others, *folders[: 2 - changes]]) as nodes:
        async with running(folders[3:]) as (was_off,):
            await asyncio.wait_for(was_off.wait(), 10)
        assert was_off.succeeded
        async with running(folders[3:]) as (was_off,):
            assert (await was_off.decide("pad", WEST)).label == "east"
            results = await decide_all([was_off, *nodes[:2]], "gate", WEST)
    assert Home(folders[3]).swarm.geneses[1] == voted.genesis
    Home(members[3]).swarm.verify(results[0])


@simulated
async def test_a_swarm_that_has_migrated_asks_for_no_swarm_file(folders):
    async with running(folders[:3]) as nodes:
        await asyncio.sleep(5)
        before = nodes[0].status()["sent_bytes"]
        await asyncio.sleep(10)
        assert nodes[0].status()["sent_bytes"] - before < 5 * len((folders[0] / SWARM).read_bytes())
        assert [node.status()["refused"] for node in nodes] == [0, 0, 0]


def test_a_folder_stays_as_it_is_beside_a_running_node_or_with_a_wrong_key(folders):
    before = (folders[0] / SWARM).read_bytes()
    with Journal(Home(folders[0]).journal), pytest.raises(FileError, match="runs here already"):
        migrate_folder(Home(folders[0]))
    assert (folders[0] / SWARM).read_bytes() == before
    (folders[0] / "secret.key").write_text("11" * 32)
    check_refusal(folders[0], "has this key")


@pytest.mark.slow
@pytest.mark.parametrize("is_written", [False, True])
def test_a_kill_at_each_write_loses_no_certificate_and_no_lock(tmp_path, monkeypatch, is_written):
    """Only the killed node holds them among the three that go on."""

    async def start_until_killed(folders, writes):
        replace, countdown = os.replace, itertools.count(writes, -1)

        def replace_or_die(source, target):
            is_fatal = Path(target).is_relative_to(folders[0]) and next(countdown) == 0
            if is_written:
                replace(source, target)
            if is_fatal:  # the copy is what a kill at this moment would leave
                shutil.copytree(folders[0], folders[0].with_suffix(".killed"))
            if not is_written:
                replace(source, target)

        with monkeypatch.context() as patch:
            patch.setattr(os, "replace", replace_or_die)
            async with running(folders[:3]):
                await asyncio.sleep(3)

    @simulated
    async def survive(writes, outcomes):
        folders = make_rounds_swarm(tmp_path / str(writes))
        signers = [Home(folder).signer for folder in folders]
        write_archive(folders[0], certify(signers[:3], b"pad", LABELS, 0))
        write_journal(folders[0], certify(signers[:3], b"dock", LABELS, 0, LOCK))
        for folder in folders[1:3]:
            shutil.copytree(folder, folder.with_suffix(".killed"))
        await start_until_killed(folders, writes)
        if folders[0].with_suffix(".killed").exists():
            async with running([each.with_suffix(".killed") for each in folders[:3]]) as nodes:
                for resource in "pad", "dock":
                    outcomes += [each.label for each in await decide_all(nodes, resource, WEST)]

    for writes in itertools.count():
        survive(writes=writes, outcomes=(outcomes := []))
        if not outcomes:
            break
        assert outcomes == 6 * ["east"]
    assert writes >= 7  # two journals, the beliefs, the swarm file and three seals
