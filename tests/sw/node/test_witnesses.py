"""A new swarm waits for enough witnesses, and a slot that waits delays nothing else."""

import asyncio
import contextlib

import pytest

from tests.sw.node.swarms import decide_all, make_swarm, now, running, simulated
from tmesh import Transaction
from tmesh.node.health import explain_wait

LAND = Transaction("land", 0.9)


async def decide_later(node, seconds, resource, evidence):
    await asyncio.sleep(seconds)
    return await node.decide(resource, evidence)


async def call_in_vain(node, count):
    calls = (asyncio.wait_for(node.decide(f"door {n}", "open"), 0.1) for n in range(count))
    outcomes = await asyncio.gather(*calls, return_exceptions=True)
    assert all(isinstance(outcome, TimeoutError) for outcome in outcomes)


@pytest.mark.parametrize("rules", [{}, {"witnesses": 1}], ids=["default", "an older swarm"])
@simulated
async def test_an_early_member_never_decides_alone(tmp_path, rules):
    async with running(make_swarm(tmp_path, **rules)) as (first, *others):
        calls = [decide_later(node, 4, "door", "closed") for node in others]
        results = await asyncio.gather(first.decide("door", "open"), *calls)
    assert [result.value for result in results] == 4 * ["closed"]


@pytest.mark.parametrize("count", [4, 7])
@simulated
async def test_slow_beliefs_still_commit(tmp_path, count):
    async with running(make_swarm(tmp_path, count)) as nodes:
        calls = (decide_later(node, 3 * n, "pad", LAND) for n, node in enumerate(nodes))
        assert all(result.commits("land") for result in await asyncio.gather(*calls))


@simulated
async def test_a_rival_kind_cannot_spend_the_slot_of_a_transaction(tmp_path):
    async with running(make_swarm(tmp_path)) as (liar, *honest):
        liar.believe("pad", "nothing")
        calls = (decide_later(node, 1.5 * n**2, "pad", LAND) for n, node in enumerate(honest))
        first, *_ = await asyncio.gather(*calls)
    assert first.value.name == "land"


@simulated
async def test_a_transaction_ends_once_too_many_have_abstained(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        results = await decide_all(nodes, "pad", [LAND, LAND, None, None])
    assert results[0].value.verdict == "undecided"


@pytest.mark.parametrize(("evidence", "needed"), [("open", 2), (LAND, 3)])
@simulated
async def test_a_waiting_caller_is_told_what_it_waits_for(tmp_path, caplog, evidence, needed):
    async with running(make_swarm(tmp_path)) as nodes:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(nodes[0].decide("pad", evidence, 4), 60)
        reason = explain_wait(nodes[0].status(), "pad", number=4)
    assert reason.startswith(f"1 of {needed} needed members have given evidence")
    assert caplog.text.count(reason) == 1


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
@simulated
async def test_unanswered_calls_delay_neither_a_payment_nor_a_newer_call(tmp_path, restarts):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders[1:]) as others, contextlib.AsyncExitStack() as stack:
        (caller,) = await stack.enter_async_context(running(folders[:1]))
        for node in others:
            node.believe("way", "east")
        await caller.ledger.issue(100, "credit")
        await call_in_vain(caller, 100)
        if restarts:
            await stack.aclose()
            (caller,) = await stack.enter_async_context(running(folders[:1]))
        for number in range(12):
            start = now()
            await caller.ledger.pay(1, "credit", to=1)
            assert now() - start < 0.5
            await asyncio.sleep(3.1 if number == 0 else 0.7)
            start = now()
            assert (await caller.decide("way", "east", number)).value == "east"
            assert now() - start < 0.5

        # The old calls still get their turns.
        others[0].believe("door 50", "open")
        assert (await caller.final("door 50")).value == "open"
