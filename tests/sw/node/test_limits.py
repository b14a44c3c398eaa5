"""The edges of a node's checks: approvals, swarm files and callers that leave."""

import asyncio
import contextlib
import socket

import pytest

from tmesh.consensus.genesis import SectionRules
from tmesh.node import control
from tmesh.node.handover import successors
from tmesh.node.handover.heritage import Heritage
from tmesh.node.home import Home
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import InvalidInput

from . import stored_rounds
from .swarms import make_rounds_swarm, make_swarm, simulated


def propose(swarm, window=1.0):
    return swarm.successor(swarm.members, rules=SectionRules(window=window))


def test_a_node_approves_proposals_up_to_its_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(successors, "MAX_APPROVALS", 2)
    home = Home(*make_swarm(tmp_path, 1))
    store = successors.Successors(home)
    for window in (1.0, 2.0, 1.0):
        store.approve(propose(home.swarm, window))
    with pytest.raises(InvalidInput, match="2 proposals already"):
        store.approve(propose(home.swarm, 3.0))


def test_three_approvals_of_four_make_a_candidate(tmp_path):
    homes = [Home(folder) for folder in make_swarm(tmp_path)]
    store = successors.Successors(homes[0])
    store.approve(propose(homes[0].swarm))
    for home, candidates in zip(homes[:3], (0, 0, 1), strict=True):
        store.nominate(home.signer)
        assert len(store.candidates) == candidates


def test_only_the_last_change_of_members_may_lack_its_certificate(tmp_path):
    proposal = propose(Home(*make_swarm(tmp_path, 1)).swarm)
    proposal.check()
    with pytest.raises(InvalidInput, match="did not choose"):
        propose(proposal).check()


def test_an_archive_names_a_missing_key(tmp_path):
    home = Home(*make_swarm(tmp_path, 1))
    archive = Archive(home.archive, home.swarm)
    with contextlib.closing(archive), pytest.raises(KeyError, match="missing"):
        archive[b"missing"]


def test_a_lock_of_rounds_is_inherited_as_a_choice_without_backing(tmp_path):
    home = Home(*make_rounds_swarm(tmp_path, 1))
    lock = stored_rounds.certify(
        [home.signer], b"pad", ["east", "west"], 1, stored_rounds.LOCK, agents=1
    )
    with contextlib.closing(Archive(home.archive, home.swarm)) as archive:
        heritage = Heritage(home, archive)
        heritage.add_lock(lock)
        (value,) = heritage.find_values(lock.slot)
    assert (value.result, value.backed) == ("west", False)


@simulated
async def test_a_call_ends_only_once_its_caller_has_closed_both_directions():
    near, far = socket.socketpair()
    reader, writer = await asyncio.open_connection(sock=near)
    call = asyncio.Future()
    with contextlib.closing(writer):
        watch = asyncio.create_task(control._cancel_on_hang_up(call, reader, writer))
        with far:
            far.shutdown(socket.SHUT_WR)
            await asyncio.sleep(5)
            assert not call.done()
        await watch
    assert call.cancelled()
