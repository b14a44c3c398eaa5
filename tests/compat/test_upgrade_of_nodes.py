"""Four running nodes of the last release upgrade by the changelog's step, and lose no payment."""

import asyncio
import contextlib
from pathlib import Path

import pytest

import tmesh
from tests.compat.beside.compare import LAST_RELEASE, has_release
from tests.compat.release_nodes import run_release
from tests.ports import find_free_ports
from tests.waiting import await_condition, run_patiently
from tmesh.consensus.genesis import SectionRules
from tmesh.node import testnet
from tmesh.payments import MayStillCommit

pytestmark = pytest.mark.skipif(not has_release(LAST_RELEASE), reason="the history is missing")


@pytest.mark.parametrize(
    "ledger", [pytest.param(True, marks=pytest.mark.long), 2], ids=["version 1", "version 2"]
)
def test_a_payment_that_waits_during_the_upgrade_commits_once(ledger, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rules = SectionRules(ledger=ledger)
    folders = testnet.folders(Path("swarm"), 4, find_free_ports(4), rules=rules)
    clients = [tmesh.Client(folder) for folder in folders]
    bank, shop = clients[0].ledger, clients[1].ledger

    def pay_before():
        bank.issue(100, "credit")
        bank.pay(60, "credit", 1, id="wage")
        shop.pay(10, "credit", 2, id="first")  # the old release stores the meaning of this name

    def pay_without_a_quorum():
        with pytest.raises(MayStillCommit):
            shop.pay(20, "credit", 3, id="second", timeout=2)

    def pay_after():
        bank.pay(60, "credit", 1, id="wage")
        shop.pay(10, "credit", 2, id="first")
        shop.pay(20, "credit", 3, id="second")
        shop.pay(5, "credit", 3, id="third")
        return [[row.amount for row in client.ledger.balance()] for client in clients]

    def count_older_peers():
        problems = [peer["problem"] or "" for peer in clients[3].status()["peers"].values()]
        return sum("older release" in problem for problem in problems)

    async def work():
        async with contextlib.AsyncExitStack() as stack:
            runs = [await stack.enter_async_context(contextlib.AsyncExitStack()) for _ in folders]

            async def restart(agent, release):
                await runs[agent].aclose()
                await runs[agent].enter_async_context(run_release(folders[agent], release))

            await asyncio.gather(*(restart(agent, LAST_RELEASE) for agent in range(4)))
            await asyncio.to_thread(pay_before)
            await asyncio.gather(restart(2, None), restart(3, None))
            await await_condition(lambda: count_older_peers() == 2)
            await asyncio.to_thread(pay_without_a_quorum)
            await asyncio.gather(restart(0, None), restart(1, None))
            assert await asyncio.to_thread(pay_after) == [[40], [25], [10], [25]]

    run_patiently(work())
