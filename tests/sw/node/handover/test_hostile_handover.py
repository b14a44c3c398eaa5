"""A change of members survives a lying member, a damaged disk and a mistaken user."""

import asyncio
import contextlib
import json
import sqlite3
from unittest import mock

import cbor2
import pytest

import tmesh
from tests.sw.node import stored_rounds
from tests.sw.node.swarms import (
    EAST,
    WEST,
    decide_all,
    make_folders,
    make_rounds_swarm,
    make_swarm,
    read_cards,
    running,
    simulated,
)
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.wire import Signer, keys
from tmesh.node import catch_up
from tmesh.node.handover import successors
from tmesh.node.handover.seal import Seal
from tmesh.node.home import SEALS, SUCCESSORS, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.support.errors import InvalidInput, NotSupported

from .test_handover import certify_offline, change_members

MIB = 1 << 20


def deliver(node, subject, body):
    """Give a node a message of station 1, and return its answers."""
    host = node._host
    data = body if isinstance(body, bytes) else cbor2.dumps(body)
    with mock.patch.object(host.runtime.messenger, "send") as send:
        host.read(1, Envelope(subject, host.runtime.swarm.generation, data).encode())
    assert not host.stopped.done()
    return [call.args[1] for call in send.call_args_list]


def sign_rounds_lock(signers, resource, labels):
    return stored_rounds.certify(signers, resource, labels, 0, stored_rounds.LOCK)


def sign_approvals(folders, proposal):
    signers = [Home(folder).signer for folder in folders]
    return [(s.author, s.sign(b"tmesh endorsement 1" + proposal.genesis.id)) for s in signers]


def make_moved_swarm(place):
    """Return the folders of a swarm that has voted to leave *rounds*, and its old signers."""
    folders = make_rounds_swarm(place)
    signers = [Home(folder).signer for folder in folders]
    certify_offline(folders, folders, SectionRules())
    return folders, signers


@simulated
async def test_a_number_too_long_to_print_stops_no_node(tmp_path):
    async with running(make_swarm(tmp_path)[:1]) as (node,):
        deliver(node, Subject.CATCH_UP, [catch_up.VERSION, 1 << 20_000, b""])
        assert node.status()["refused"] == 1


@pytest.mark.parametrize("label", ["", "\u0958" * 21], ids=["empty", "longer once normalised"])
@simulated
async def test_an_old_lock_of_an_impossible_label_stops_no_node(tmp_path, label):
    folders, signers = make_moved_swarm(tmp_path)
    lock = sign_rounds_lock(signers, b"pad", (label, "\uffee"))
    async with running(folders[:3]) as nodes:
        call = asyncio.create_task(nodes[0].decide("pad", EAST))
        await asyncio.sleep(1)
        deliver(nodes[0], Subject.LOCKS, [lock.encoded])
        with pytest.raises(InvalidInput, match="rounds locked it"):
            await call
        await asyncio.sleep(5)
    async with running(folders[:3]) as nodes:
        assert (await decide_all(nodes, "dock", WEST))[0].label == "west"


@simulated
async def test_answers_to_pulses_fit_the_transport_and_are_rationed(tmp_path):
    folders, signers = make_moved_swarm(tmp_path)
    labels = tuple(f"{number:064}" for number in range(1024))
    async with running(folders[:1]) as (node,):
        for number in range(20):
            lock = sign_rounds_lock(signers, b"pad %d" % number, labels)
            deliver(node, Subject.LOCKS, [lock.encoded])
        answers = [deliver(node, Subject.PULSE, [[], [b""] * 3]) for _ in range(50)]
    assert 60_000 < max(map(len, answers[0])) <= MIB
    assert answers[-1] == []


@simulated
async def test_an_endless_seal_is_not_downloaded(tmp_path):
    folders, part = make_moved_swarm(tmp_path)[0], bytes(1 << 15)
    async with running(folders[:1]) as (node,):
        offsets = range(0, 16 * MIB, len(part))
        requests = [deliver(node, Subject.SEAL_PART, [0, "", 1, at, part]) for at in offsets]
    assert requests[0]
    assert not requests[-1]


@pytest.mark.parametrize("subject", [Subject.SWARM, Subject.CANDIDATE])
@simulated
async def test_keys_that_no_quorum_chose_are_not_examined(tmp_path, subject):
    """A key costs a multiplication on the curve, and a message has room for 15,000."""
    folders = make_swarm(tmp_path)
    stranger = Member.of(bytes(32), "127.0.0.1:7400")
    text = Home(folders[0]).swarm.successor([stranger]).model_dump_json().encode()
    async with running(folders[:1]) as (node,):
        with mock.patch.object(keys, "is_safe", wraps=keys.is_safe) as examine:
            deliver(node, subject, text if subject == Subject.SWARM else [text, []])
        assert node.status()["refused"] == 1
    assert mock.call(Signer(0, bytes(32)).public) not in examine.call_args_list


@pytest.mark.parametrize("padded", ["certificate", "members"])
def test_a_swarm_file_cannot_be_padded(tmp_path, padded):
    """Each successor would inherit the padding, until none fits into a message."""
    folders = make_rounds_swarm(tmp_path)
    proposal = stored_rounds.build_swarm(read_cards(folders), Home(folders[0]).swarm)
    approval = stored_rounds.approve([Home(folder).signer for folder in folders], proposal)
    fields = json.loads(proposal.certified(approval).model_dump_json())
    (old,) = fields["earlier"]
    old[padded] = 9 * fields["members"] if padded == "members" else old[padded] + "  "
    with pytest.raises(InvalidInput, match="earlier"):
        Swarm.parse(json.dumps(fields))


@simulated
async def test_a_relayed_candidate_does_not_replace_the_approved_cards(tmp_path):
    folders = make_swarm(tmp_path)
    swarm = Home(folders[0]).swarm
    proposal = swarm.successor(swarm.members)
    moved = Member.of(Home(folders[3]).secret, "127.0.0.1:7400")
    text = swarm.successor([*swarm.members[:3], moved]).model_dump_json().encode()
    async with running(folders[:3]) as nodes:
        deliver(nodes[0], Subject.CANDIDATE, [text, sign_approvals(folders, proposal)])
        await asyncio.gather(*(node.amend(proposal) for node in nodes))
    assert Home(folders[0]).swarm.members == swarm.members


@simulated
async def test_a_damaged_candidate_does_not_prevent_a_start(tmp_path):
    folders = make_swarm(tmp_path)
    place = folders[0] / SUCCESSORS / Home(folders[0]).swarm.genesis.id.hex()[:16]
    place.mkdir(parents=True)
    (place / "0.candidate").write_bytes(b"damaged")
    async with running(folders) as nodes:
        await change_members(nodes, folders)


@simulated
async def test_a_node_approves_no_swarm_that_it_could_not_run(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, 1)
    async with running(folders) as nodes:
        with pytest.raises(NotSupported, match="arithmetic 99"):
            await change_members(nodes, folders, SectionRules(arithmetic=99))
        monkeypatch.setattr(successors, "LARGEST", 1000)
        with pytest.raises(InvalidInput, match="too long for a message"):
            await change_members(nodes, folders, SectionRules())
        assert (await nodes[0].decide("pad", EAST)).label == "east"


@simulated
async def test_a_lone_decider_keeps_its_value_across_a_kill(tmp_path):
    """It sends no message, before which the journal would be written."""
    folders = make_swarm(tmp_path, 1)
    async with running(folders) as (node,):
        await node.decide("meet", tmesh.Point([1]))
        node._host.stop(None)
        node._host.runtime.archive._new.clear()
    async with running(folders) as (node,):
        assert (await node.decide("meet", tmesh.Point([2]))).value == [1]


@simulated
async def test_a_seal_waits_for_the_repair_of_a_certificate(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        await decide_all(nodes, "pad", EAST)
    with contextlib.closing(sqlite3.connect(Home(folders[0]).archive)) as file, file:
        file.execute("UPDATE certificates SET bytes = x'00'")
    certify_offline(folders, folders, SectionRules())
    async with running(folders[:1]):
        assert not (folders[0] / SEALS).exists()
        async with running(folders[1:2]):
            await asyncio.sleep(3)
    assert list((folders[0] / SEALS).glob("*/all-0.seal"))


@simulated
async def test_a_certificate_above_the_size_of_an_answer_is_sent(tmp_path, monkeypatch):
    monkeypatch.setattr(catch_up, "BYTES", 100)
    folders = make_swarm(tmp_path)
    async with running(folders[:3]) as nodes:
        await decide_all(nodes, "pad", EAST)
    async with running(folders[2:]) as (_, node):
        assert (await asyncio.wait_for(node.final("pad"), 9)).label == "east"


@simulated
async def test_a_team_gets_the_seal_of_a_leaver_that_missed_two_changes(tmp_path):
    old = make_swarm(tmp_path / "old", teams=[Team(prefix="crane/", agents=(2, 3))])
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    certify_offline(old, new, None)
    certify_offline(new, new, None)
    async with asyncio.timeout(30), running(new) as nodes:
        async with running(old[3:]) as (leaver,):
            await leaver.wait()
        async with running(old[3:]):
            assert (await decide_all(nodes[2:], "crane/jib", WEST))[0].label == "west"


@simulated
async def test_a_member_that_missed_a_genesis_awaits_no_older_seals(tmp_path):
    """Their holders may all have left."""
    folders, _ = make_moved_swarm(tmp_path)
    seals = [Seal.sign(Home(folder).signer, (1, ""), [], []) for folder in folders[1:]]
    certify_offline(folders, folders, None)
    async with running(folders[:1]) as (node,):
        for seal in seals:
            assert node.status()["awaits_seals"]
            deliver(node, Subject.SEAL_PART, [1, "", seal.author, 0, seal.encoded])
        assert not node.status()["awaits_seals"]


@simulated
async def test_a_leaver_ends_cleanly_at_the_next_change(tmp_path):
    folders = make_swarm(tmp_path)
    certify_offline(folders, folders[:3], None)
    certify_offline(folders[:3], folders[:3], None)
    text = Home(folders[0]).swarm.model_dump_json().encode()
    async with running(folders[3:]) as (leaver,):
        leaver._host.read(0, Envelope(Subject.SWARM, 1, text).encode())
        await leaver.wait()
    assert not leaver.succeeded
