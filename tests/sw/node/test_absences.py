"""Nodes await a member again once its heartbeats show that it is back."""

import asyncio

import pytest

from tests.sw.node.swarms import Air, decide_all, make_swarm, now, running, simulated, split
from tmesh import Transaction
from tmesh.node.absences import Absences

PAY = Transaction("pay", 0.9)


async def commits_with_slow_member(nodes, resource):
    """The commit needs the report of node 0, which comes long after the first beat."""
    others = asyncio.create_task(decide_all(nodes[1:], resource, [PAY, PAY, None]))
    await asyncio.sleep(0.5)
    await nodes[0].decide(resource, PAY)
    return (await others)[0].commits("pay")


@pytest.fixture
def slow_member(monkeypatch):
    """Delay the datagrams of node 0, so that none reaches a slot within its first beat."""
    transmit = Air.transmit

    def delay(self, source, target):
        return [seconds + 0.12 * (source == 0) for seconds in transmit(self, source, target)]

    monkeypatch.setattr(Air, "transmit", delay)


@simulated
async def test_a_member_is_awaited_after_each_quick_restart(tmp_path, slow_member):
    folders = make_swarm(tmp_path)
    async with running(folders[1:]) as others:
        for turn in range(5):
            async with running(folders[:1]) as (node,):
                await asyncio.sleep(1)
                assert await commits_with_slow_member([node, *others], f"coin {turn}")
            await decide_all(others, f"missed {turn}", PAY)


@simulated
async def test_a_dead_member_delays_only_one_decision(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        split(0)
        await decide_all(nodes[1:], "first", PAY)
        for number in range(8):
            start = now()
            await decide_all(nodes[1:], "later", PAY, number)
            assert now() - start < 0.5
            await asyncio.sleep(1)


def test_a_member_with_heartbeats_but_no_openings_is_awaited_ever_more_rarely():
    absences = Absences()
    absences.find_returned({3}, {})
    misses = 1
    for second in range(1000):
        absences.note_absent({3: misses}, second)
        misses += absences.find_returned({3}, {3: second}) == 1 << 3
    assert misses == 10
