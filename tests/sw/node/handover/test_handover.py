"""A slot keeps its value across changes of members."""

import asyncio
import shutil

import pytest
from scipy.spatial.transform import Rotation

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
from tmesh.consensus.finality.rules import Rules
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.node.handover import seal_transfer
from tmesh.node.home import SWARM, Home
from tmesh.node.members import name_reserved_slot
from tmesh.node.node import Node
from tmesh.node.testnet import find_members
from tmesh.support.errors import InvalidInput


async def change_members(nodes, folders, rules=None):
    """Let running nodes approve the members with these folders, and give newcomers the file."""
    home = nodes[0]._home
    proposal = home.swarm.successor(read_cards(folders), rules=rules)
    results = await asyncio.gather(*(node.amend(proposal) for node in nodes))
    assert {result.label for result in results} == {"yes"}
    await asyncio.gather(*(node.wait() for node in nodes))
    assert all(node.succeeded for node in nodes)
    for folder in folders:
        if not (folder / SWARM).exists():
            shutil.copy(home.folder / SWARM, folder)


async def commit_without_certificate(folders, resource, evidence, monkeypatch):
    """Let all nodes commit to a value, while none of them counts the commits."""
    with monkeypatch.context() as patch:
        patch.setattr(Rules, "_finish", lambda self, state, replies: state)
        async with running(folders) as nodes:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(decide_all(nodes, resource, evidence), 0.5)


def certify_offline(folders, new_folders, rules):
    """Change the members with the old keys, so that no running node ends its open slots."""
    swarm, signers = Home(folders[0]).swarm, [Home(folder).signer for folder in folders]
    proposal = swarm.successor(read_cards(new_folders), rules=rules)
    if swarm.sections is None:
        result = stored_rounds.approve(signers, proposal)
    else:
        slot, topic = name_reserved_slot(swarm.genesis), Topic(Form.COMMIT, 1)
        value = tmesh.fuse([proposal.genesis.id.hex()]).verdict
        signed = {s.author: sign_item(s, slot, topic, value.digest).signature for s in signers}
        certificate = SlotCertificate.assemble(slot, topic, value, signed, swarm.genesis.keys.votes)
        result = certificate.to_labelled(swarm.genesis)
    for folder in {*folders, *new_folders}:
        proposal.certified(result).save(folder / SWARM)


STARTS = pytest.mark.parametrize("make", [make_swarm, make_rounds_swarm], ids=["new", "migrated"])


@STARTS
@simulated
async def test_final_slots_and_beliefs_outlast_a_new_member(tmp_path, make):
    old = make(tmp_path / "old")
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    async with running(old[:3]) as nodes:
        first, *_ = await decide_all(nodes, "pad", EAST)
        for node in nodes:
            node.believe("dock", WEST)
        await change_members(nodes, new)
    async with running(new) as nodes:
        assert {result.label for result in await decide_all(nodes, "pad", WEST)} == {"east"}
        assert (await nodes[3].decide("dock", {"east": 0.6, "west": 0.4})).label == "west"
    Home(new[3]).swarm.verify(first)


@STARTS
@simulated
async def test_strangers_inherit_a_value_that_may_be_final(tmp_path, make, monkeypatch):
    """A Byzantine member could hold the certificate that no honest one has."""
    monkeypatch.setattr(seal_transfer, "PART_BYTES", 100)
    old, new = make(tmp_path / "old"), make_folders(tmp_path / "new", 4)
    await commit_without_certificate(old, "pad", EAST, monkeypatch)
    certify_offline(old, new, SectionRules())
    async with running(new) as nodes, running(old[:2]) as leavers:
        calls = asyncio.ensure_future(decide_all(nodes, "pad", WEST))
        await asyncio.sleep(10)
        assert not calls.done()  # two seals are no quorum
        assert nodes[0].status()["awaits_seals"]
        with pytest.raises(InvalidInput, match="has left"):
            await leavers[0].decide("pad", WEST)
        async with running(old[2:3]) as last:
            assert {(result.label, result.late) for result in await calls} == {("east", True)}
            await asyncio.gather(*(leaver.wait() for leaver in leavers + last))
        assert not leavers[0].succeeded


@simulated
async def test_a_lock_passes_through_a_genesis_that_never_ran(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path)
    await commit_without_certificate(folders, "meet", tmesh.Point([1]), monkeypatch)
    for window in (1.0, 3.0):
        certify_offline(folders, folders, SectionRules(window=window))
    async with running(folders) as nodes:
        assert (await decide_all(nodes, "meet", tmesh.Point([2])))[0].value == [1]


@STARTS
@simulated
async def test_a_node_that_was_off_gets_the_new_swarm_file(tmp_path, make):
    folders = make(tmp_path)
    old_file = (folders[0] / SWARM).read_bytes()
    async with running(folders[:3]) as nodes:
        await change_members(nodes, folders, SectionRules(window=1.0))
    async with running(folders) as nodes:
        await nodes[3].wait()
    assert Home(folders[3]).swarm.sections.window == 1
    (folders[0] / SWARM).write_bytes(old_file)
    with pytest.raises(InvalidInput, match="members were replaced"):
        await Node(folders[0]).__aenter__()


@simulated
async def test_users_who_disagree_can_still_change_the_members(tmp_path):
    folders = make_swarm(tmp_path)
    swarm = Home(folders[0]).swarm
    slow, quick = (swarm.successor(swarm.members, rules=SectionRules(window=w)) for w in (9.0, 1.0))
    async with running(folders) as nodes:
        wishes = zip(nodes, [slow, slow, quick, quick], strict=True)
        calls = [asyncio.create_task(node.amend(proposal)) for node, proposal in wishes]
        await asyncio.sleep(10)
        assert not any(call.done() for call in calls)
        await nodes[0].amend(quick)
        results = await asyncio.gather(*calls, return_exceptions=True)
    assert ["chose another" in str(result) for result in results] == [True, True, False, False]
    assert {Home(folder).swarm.genesis for folder in folders} == {quick.genesis}


@simulated
async def test_a_member_cannot_use_up_the_reserved_slot(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        rogue = nodes[3]._host
        rogue.act(rogue.agent.open(name_reserved_slot(rogue.runtime.swarm.genesis), "0" * 64))
        await asyncio.sleep(10)
        assert nodes[0].status()["open"] == []
        await change_members(nodes[:3], folders[:3])


@simulated
async def test_a_team_without_its_seals_blocks_only_its_own_resources(tmp_path):
    old = make_swarm(tmp_path / "old", teams=[Team(prefix="crane/", agents=(2, 3))])
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    async with running(old) as nodes:
        await decide_all(nodes[2:], "crane/hook", EAST)
        await change_members(nodes, new)
    async with running(new) as nodes:
        assert (await decide_all(nodes, "pad", WEST))[3].label == "west"
        calls = asyncio.ensure_future(decide_all(nodes[2:], "crane/jib", WEST))
        await asyncio.sleep(10)
        assert not calls.done()
        async with running(old[3:]):
            assert [result.label for result in await calls] == ["west", "west"]
        assert (await nodes[3].decide("crane/hook", WEST)).label == "east"
    swarm = Home(new[0]).swarm
    with pytest.raises(InvalidInput, match="prefixes stay"):
        swarm.successor(swarm.members, rules=SectionRules())


@simulated
async def test_two_old_certificates_of_one_slot_are_reported(tmp_path):
    folders = make_rounds_swarm(tmp_path)
    signers = [Home(folder).signer for folder in folders]
    for folder, winner in zip(folders, ["a", "a", "b", "b"], strict=True):
        certificate = stored_rounds.certify(signers, b"pad", [winner, "free"], 0)
        stored_rounds.write_archive(folder, certificate)
    async with running(folders) as nodes:
        await decide_all(nodes, "pad", EAST, 1)
        with pytest.raises(
            InvalidInput, match="conflict: rounds decided or locked it as 'a' and as 'b'"
        ):
            await nodes[0].decide("pad", EAST)


@simulated
async def test_a_newcomer_does_not_get_the_frame_of_the_leaver(tmp_path):
    old = make_swarm(tmp_path / "old")
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    ring = [{j % 4: Rotation.identity() for j in (i - 1, i + 1)} for i in range(4)]
    async with running(old) as nodes:
        frames, *_ = await decide_all(nodes, "align", list(map(tmesh.Frames, ring)))
        await change_members(nodes, new)
    assert list(find_members(old)) == old[:3]
    wind = tmesh.Direction([1, 0, 0], frames=frames)
    async with running(new) as nodes:
        results = await decide_all(nodes, "wind", [wind, wind, None, None])
        with pytest.raises(InvalidInput, match="decide frames again"):
            await nodes[3].decide("wind", wind)
    assert results[2].own_value == pytest.approx([1, 0, 0], abs=1e-3)
    assert results[3].own_value is None


@simulated
async def test_leavers_wait_a_while_for_a_member_that_knows_only_them(tmp_path):
    old = make_swarm(tmp_path / "old")
    new = [old[3], *make_folders(tmp_path / "new", 3)]
    async with running(old[:3]) as nodes:
        await change_members(nodes, new)
    async with running(old[:3] + new[1:]):
        await asyncio.sleep(10)
        async with running(old[3:]) as (straggler,):
            await asyncio.wait_for(straggler.wait(), 10)
    assert Home(old[3]).swarm.generation == 1


@simulated
async def test_the_log_names_only_present_members_and_by_their_agent_numbers(tmp_path, caplog):
    old = make_swarm(tmp_path)
    new = [old[0], *make_folders(tmp_path, 1), *old[2:]]
    async with running([old[0], *old[2:]]) as nodes:
        await change_members(nodes, new)
    caplog.set_level("INFO")
    caplog.clear()
    async with running([new[0], *new[2:]]):
        async with running(new[1:2]):
            await asyncio.sleep(8)
        await asyncio.sleep(8)
    lines = {line.partition(":")[0] for line in caplog.messages if line.startswith("peer")}
    assert lines == {*(f"peer {agent} answers" for agent in range(4)), "peer 1 is lost"}
