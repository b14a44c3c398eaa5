"""The callback `judge` gives a node's beliefs, and cannot stall its ledger."""

import asyncio
import contextlib
import threading
from functools import partial
from unittest import mock

import numpy as np
import pytest

from tests.sw.node.ledger.books import count_credit, dismiss_judges, make_swarm, read_state, running
from tests.sw.node.ledger.test_calls import expect_refusal
from tests.sw.node.swarms import simulated
from tests.waiting import PATIENCE, run_patiently
from tmesh.node.ledger.judge import JudgeRunner
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Cause, Output, SignedTransfer, Transfer
from tmesh.payments.validity import ValidTransfer

KEY = bytes(32)


def believe(belief, memo="doubtful"):
    async def judge(transfer, spent):
        return belief if transfer.memo == memo else None

    return judge


@pytest.mark.parametrize(
    ("beliefs", "cause"),
    [
        ((0.9, 0.8, 0.7, 0.0), None),
        ((0.1, 0.2, 0.3, 1.0), Cause.DISBELIEVED),
        ((0.9, 0.9, 0.1, 0.1), Cause.UNDECIDED),
    ],
)
@simulated
async def test_the_beliefs_decide_and_a_refused_payment_can_never_commit(tmp_path, beliefs, cause):
    folders = make_swarm(tmp_path)
    async with running(folders, list(map(believe, beliefs))) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        call = nodes[0].ledger.pay(30, "credit", 1, memo="doubtful", id="a")
        if cause is None:
            await call
            assert await count_credit(nodes) == [70, 30, 0, 0]
            return
        assert not (await expect_refusal(call, cause)).may_commit
    file = LedgerFile(next(folders[0].glob("*.ledger")), read_only=True)
    entry = file.find_call("a").entry
    file.close()
    dismiss_judges(folders)
    async with running(folders) as nodes:  # all now believe in it, and a liar lists it again
        await expect_refusal(nodes[3].ledger.submit(entry), Cause.EXPIRED)
        assert await count_credit(nodes) == [100, 0, 0, 0]
        await nodes[0].ledger.pay(30, "credit", 1, memo="doubtful", id="a")
        assert await count_credit(nodes) == [70, 30, 0, 0]


@simulated
async def test_a_payment_that_commits_while_it_is_cancelled_succeeds(tmp_path):
    doubts = [0.0] * 4

    async def judge(transfer, spent):
        return doubts.pop() if spent and doubts else 1.0

    async def list_again(ledger):
        async for result in ledger.watch():
            if result.cause == Cause.DISBELIEVED:
                return await ledger.submit(SignedTransfer(*result.entry))

    async with running(make_swarm(tmp_path), judge) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        liar = asyncio.create_task(list_again(nodes[3].ledger))
        assert (await nodes[0].ledger.pay(30, "credit", 1)).id == (await liar).id


@simulated
async def test_only_beliefs_guard_a_lease(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders, believe(0.9, "drone 2")) as nodes:
        pad = Output(nodes[0].ledger.key, "pad", 1)
        await nodes[0].ledger.submit(Transfer([], [pad]))
        (free,) = await nodes[1].ledger.coins(b"")
        unwanted, wanted = (Transfer([free.id], [pad], f"drone {agent}") for agent in (1, 2))
        calls = nodes[1].ledger.submit(unwanted), nodes[2].ledger.submit(wanted)
        refusal, receipt = await asyncio.gather(*calls, return_exceptions=True)
        assert refusal.cause in (Cause.DISBELIEVED, Cause.RIVAL)
        assert await nodes[3].ledger.coins(b"") == receipt.transfer.list_coins()
        await expect_refusal(nodes[1].ledger.submit(Transfer([free.id], [])), Cause.SPENT_INPUT)


@simulated
async def test_a_hanging_judge_delays_no_block_beyond_delta(tmp_path):
    async def hang(transfer, spent):
        await asyncio.Event().wait()

    async with running(make_swarm(tmp_path), [hang, None, None, None]) as nodes:
        await nodes[0].ledger.issue(100, "credit", timeout=0.4)
        assert nodes[0].status()["ledger"]["judge_failures"] == 1
        assert read_state(nodes[0])["slots"] == 2


def list_transfers(*memos):
    owned = Output(KEY, "credit", 1, KEY)
    return [ValidTransfer(KEY, Transfer([], [owned], memo), [owned], []) for memo in memos]


def test_each_failure_of_a_judge_costs_only_its_own_belief():
    answers = {"a": 0.25, "b": None, "c": True, "d": np.False_, "e": 7, "f": np.nan, "g": "yes"}

    def judge(transfer, spent):
        return answers[transfer.memo]

    runner = JudgeRunner(judge, 60)
    beliefs = run_patiently(runner.collect_beliefs(list_transfers("unknown", *answers)))
    assert beliefs == [0.5, 0.25, 1, 1, 0, 0.5, 0.5, 0.5]
    assert runner.failures == 4


def test_a_blocking_judge_takes_only_a_few_threads():
    release = threading.Event()
    hanging = []

    def judge(transfer, spent):
        if transfer.memo == "hang":
            hanging.append(threading.current_thread())
            release.wait()
        return 1.0

    async def judge_blocks():
        runner = JudgeRunner(judge, 0.2)
        return [await runner.collect_beliefs(list_transfers("hang", "b")) for _ in range(6)]

    try:
        assert run_patiently(judge_blocks()) == [[0.5, 0.5]] * 6
        assert len(hanging) <= 4
    finally:
        release.set()


@simulated
async def test_a_judge_whose_sensor_was_cancelled_has_no_opinion():
    sensor = asyncio.get_running_loop().create_future()

    async def judge(transfer, spent):
        return await sensor

    runner = JudgeRunner(judge, 0.1)
    assert [await runner.collect_beliefs(list_transfers("a")) for _ in range(2)] == [[0.5]] * 2


class Unprintable(BaseException):
    def __repr__(self):
        raise SystemExit


class Explosive:
    """An answer that raises when anybody looks at it."""

    def __getattribute__(self, name):
        raise KeyboardInterrupt


def fail_on_bad(error, transfer, spent):
    if transfer.memo == "bad":
        raise error
    return 0.75


async def fail_later(error, transfer, spent):
    await asyncio.sleep(0)
    return fail_on_bad(error, transfer, spent)


class FailingObject:
    def __init__(self, error):
        self.error = error

    async def __call__(self, transfer, spent):
        return await fail_later(self.error, transfer, spent)


def ask_about_blocks(runner, count, *memos):
    async def ask():
        return [await runner.collect_beliefs(list_transfers(*memos)) for _ in range(count)]

    return run_patiently(ask())


@pytest.mark.parametrize(
    "make_judge",
    [
        lambda error: partial(fail_on_bad, error),
        lambda error: partial(fail_later, error),
        FailingObject,
    ],
    ids=["function", "coroutine function", "object"],
)
@pytest.mark.parametrize(
    "error",
    [
        SystemExit,
        KeyboardInterrupt,
        GeneratorExit,
        StopIteration,
        asyncio.CancelledError,
        TimeoutError,
        Unprintable,
    ],
)
def test_a_judge_is_asked_again_whatever_it_raises(make_judge, error, caplog):
    runner = JudgeRunner(make_judge(error), PATIENCE)
    assert ask_about_blocks(runner, 6, "bad", "good") == [[0.5, 0.75]] * 6
    assert [record.name for record in caplog.records] == ["tmesh.node"] * 6


@pytest.mark.parametrize("is_async", [False, True])
def test_an_answer_that_raises_is_no_opinion(is_async):
    async def answer_later(transfer, spent):
        return Explosive()

    runner = JudgeRunner(answer_later if is_async else lambda *_: Explosive(), PATIENCE)
    assert ask_about_blocks(runner, 6, "a") == [[0.5]] * 6


def test_a_judge_that_cancels_its_own_task_costs_only_that_belief():
    async def judge(transfer, spent):
        if transfer.memo == "bad":
            asyncio.current_task().cancel()
        await asyncio.sleep(0)
        return 0.75

    assert ask_about_blocks(JudgeRunner(judge, PATIENCE), 6, "bad", "good") == [[0.5, 0.75]] * 6


def test_a_thread_that_cannot_start_takes_no_place():
    runner = JudgeRunner(lambda *_: 0.75, PATIENCE)
    with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("no new thread")):
        assert ask_about_blocks(runner, 6, "a") == [[0.5]] * 6
    assert ask_about_blocks(runner, 1, "a") == [[0.75]]


@simulated
async def test_a_judge_that_swallows_its_cancellation_is_asked_until_four_calls_hang():
    release = asyncio.Event()
    asked = []

    async def judge(transfer, spent):
        asked.append(transfer)
        while not release.is_set():
            with contextlib.suppress(asyncio.CancelledError):
                await release.wait()
        return 0.75

    runner, loop = JudgeRunner(judge, 1), asyncio.get_running_loop()
    began = loop.time()
    beliefs = [await runner.collect_beliefs(list_transfers("a")) for _ in range(6)]
    release.set()
    assert beliefs == [[0.5]] * 6
    assert len(asked) == 4
    assert loop.time() - began == pytest.approx(4, abs=0.01)
    await asyncio.sleep(1)
    assert await runner.collect_beliefs(list_transfers("a")) == [0.75]


@simulated
async def test_late_coroutines_are_cancelled_and_do_not_hang():
    asked = []

    async def judge(transfer, spent):
        asked.append(transfer)
        await asyncio.Event().wait()

    runner = JudgeRunner(judge, 1)
    for _ in range(6):
        await runner.collect_beliefs(list_transfers("a"))
    assert len(asked) == 6


def test_the_blocks_of_many_teams_at_once_do_not_count_as_hanging():
    all_asked = threading.Barrier(6, timeout=PATIENCE)

    def judge(transfer, spent):
        all_asked.wait()
        return 0.75

    async def ask_at_once():
        runner = JudgeRunner(judge, PATIENCE)
        return await asyncio.gather(
            *(runner.collect_beliefs(list_transfers("a")) for _ in range(6))
        )

    assert run_patiently(ask_at_once()) == [[0.75]] * 6
