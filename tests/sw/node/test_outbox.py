"""A host writes the records of a turn before it sends the turn's messages."""

import asyncio
import errno
import os
from unittest import mock

from tmesh.consensus.seam import Persist, Send
from tmesh.node.storage import journal
from tmesh.node.storage.records import stored

from .swarms import make_swarm, running, simulated

RECORDS = [b"a" * 40, b"b" * 40]


@simulated
async def test_the_messages_of_a_turn_leave_in_order_after_a_single_write(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        host, path, sent = node._host, node._home.journal, []
        host.voter.gossip.send = lambda *message: sent.append((*message, stored(path)))
        host.act([Persist(RECORDS[0]), Send(2, b"first")])
        host.act([Persist(RECORDS[1]), Send(1, b"second")])
        await asyncio.sleep(0)
        host.act([Send(1, b"next")])
        await asyncio.sleep(0)
        assert sent == [(2, b"first", RECORDS), (1, b"second", RECORDS), (1, b"next", RECORDS)]
        assert len(journal.stored(path)) == 1


@simulated
async def test_a_failed_write_stops_the_host_before_it_sends(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        host = node._host
        host.voter.gossip.send = mock.Mock()
        with mock.patch.object(os, "fsync", side_effect=OSError(errno.ENOSPC, "disk full")):
            host.act([Persist(RECORDS[0]), Send(1, b"vote")])
            await asyncio.sleep(0)
        host.act([Send(1, b"later")])
        await asyncio.sleep(2)
        assert host.stopped.exception().errno == errno.ENOSPC
        host.voter.gossip.send.assert_not_called()
