"""A node accepts only decisions of all members with the fault bound of the genesis."""

import asyncio
import contextlib
from pathlib import Path

import cbor2
import pytest

from tests.waiting import run_patiently
from tmesh.consensus.finality import Act, Certificate, Vote
from tmesh.node.catch_up import MessageKind
from tmesh.node.home import SWARM, Home
from tmesh.node.node import Node
from tmesh.node.storage.archive import Archive
from tmesh.node.storage.journal import Journal
from tmesh.node.storage.records import Records
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent import Agent, Decided, Persist
from tmesh_legacy.rounds.agent.message import VERSION, Bundle
from tmesh_legacy.rounds.decision import Decision

from .test_node import EAST, running, swarm

LABELS, LAST_EPOCH = ("east", "west"), 2**32 - 1

#: Decisions that member 1 makes up: with member 0, and alone.
PAIR, ALONE = Decision(b"pad", 0b11, 0, LABELS), Decision(b"pad", 0b10, 0, LABELS)


def make_invitation(folder: Path, decision: Decision) -> bytes:
    """Invite others to the last epoch of a decision, as the member of a folder."""
    signer, vote = Home(folder).signer, Vote(Act.ENTER, LAST_EPOCH, 0)
    votes = {vote: {signer.author: decision.sign(signer, vote)}}
    return Bundle(signer.author, decision.id, decision, (), votes).encoded


def certify_west(folders: list[Path], decision: Decision) -> Certificate:
    signers, vote = [Home(folder).signer for folder in folders], Vote(Act.COMMIT, 1, 1)
    signatures = {signer.author: decision.sign(signer, vote) for signer in signers}
    return Certificate.of(decision, vote, signatures)


async def send_until_handled(sender: Node, receiver: Node, message: bytes) -> None:
    while not any(receiver.status()[key] for key in ("refused", "open", "final")):
        sender._transport.send(receiver.status()["agent"], message)
        await asyncio.sleep(0.02)


@pytest.mark.parametrize(
    ("faults", "decision"),
    [(1, PAIR), (1, Decision(b"pad", 0b1111, 0, LABELS)), (0, Decision(b"pad", 0b1111, 1, LABELS))],
    ids=["two agents", "fewer faults", "more faults"],
)
def test_a_node_refuses_an_invitation_with_other_deciders(
    faults: int, decision: Decision, tmp_path: Path
) -> None:
    folders = swarm(tmp_path)
    members = Home(folders[0]).swarm.model_copy(update={"faults": faults})
    for folder in folders:
        (folder / SWARM).write_text(members.model_dump_json())

    async def work() -> None:
        async with running(folders) as nodes:
            await send_until_handled(nodes[1], nodes[0], make_invitation(folders[1], decision))
            assert nodes[0].status()["open"] == []
            assert (await nodes[0].decide("pad", EAST)).label == "east"

    run_patiently(work())


def test_a_node_announces_no_certificate_of_a_single_member(tmp_path: Path) -> None:
    """The valid certificate behind it in the same message still counts."""
    folders = swarm(tmp_path)
    valid = certify_west(folders, Decision.of_all(b"dock", 4, labels=LABELS))
    body = [certify_west(folders[1:2], ALONE).encoded, valid.encoded]

    async def work() -> None:
        async with running(folders[:2]) as (node, liar):
            announced = asyncio.ensure_future(anext(node.watch()))
            message = cbor2.dumps([VERSION, int(MessageKind.CERTIFICATES), body])
            await send_until_handled(liar, node, message)
            assert await announced == valid
            assert node.status()["certificates"] == 1
            assert node.status()["refused"]

    run_patiently(work())


def test_a_node_ignores_stored_decisions_of_other_deciders(tmp_path: Path) -> None:
    """It neither resumes them, nor shows them, nor offers them to a node that catches up."""
    folders = swarm(tmp_path)
    home = Home(folders[0])
    effects = Agent(home.swarm.genesis, home.signer).receive(make_invitation(folders[1], PAIR))
    with Journal(home.journal) as journal:
        records = Records(journal, ())
        for effect in effects:
            if isinstance(effect, Persist):
                records.add(effect.record)
        records.write()
        assert list(records)
    valid = certify_west(folders, Decision.of_all(b"dock", 4, labels=LABELS))
    with contextlib.closing(Archive(home.archive)) as archive:
        archive.add(certify_west(folders[1:2], ALONE))
        archive.add(valid)

    async def work() -> None:
        async with running(folders) as nodes:
            assert nodes[0].status()["open"] == []
            assert nodes[0].status()["final"] == [{"decision": "dock", "outcome": "west"}]
            assert await nodes[2].final(valid.decision) == valid
            assert nodes[2].status()["refused"] == 0
            assert (await nodes[0].decide("pad", EAST)).label == "east"

    run_patiently(work())
    with contextlib.closing(Archive(home.archive)) as archive:
        assert ALONE.id in archive  # evidence against its signer


def test_an_agent_accepts_subsets_unless_its_host_forbids_them(tmp_path: Path) -> None:
    folders = swarm(tmp_path)
    home, certificate = Home(folders[0]), certify_west(folders[:2], PAIR)
    assert Agent(home.swarm.genesis, home.signer).settle(certificate) == [Decided(certificate)]
    strict = Agent(home.swarm.genesis, home.signer, subsets=False)
    with pytest.raises(InvalidInput, match="not of all members"):
        strict.settle(certificate)
    with pytest.raises(InvalidInput, match="not of all members"):
        strict.open(PAIR)


def test_an_agent_stays_in_the_last_epoch_when_its_timer_expires(tmp_path: Path) -> None:
    folders = swarm(tmp_path)
    agent = Agent(Home(folders[0]).swarm.genesis, Home(folders[0]).signer)
    agent.receive(make_invitation(folders[1], PAIR))
    agent.expire((PAIR.id, LAST_EPOCH))
    assert agent.deliberations[PAIR.id].epoch == LAST_EPOCH
    certificate = certify_west(folders[:2], PAIR)
    assert Decided(certificate) in agent.settle(certificate)
