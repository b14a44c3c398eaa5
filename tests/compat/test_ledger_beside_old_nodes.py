"""Nodes of the last release keep a ledger of each version beside new nodes."""

import asyncio
import contextlib
from pathlib import Path

import pytest

import tmesh
from tests.compat.beside.compare import LAST_RELEASE, has_release
from tests.compat.checks.releases import run_release
from tests.ports import find_free_ports
from tests.waiting import run_patiently
from tmesh.consensus.genesis import SectionRules
from tmesh.node import testnet

pytestmark = pytest.mark.skipif(not has_release(LAST_RELEASE), reason="the history is missing")


@pytest.mark.long
@pytest.mark.parametrize("ledger", [True, 2], ids=["version 1", "version 2"])
def test_two_old_nodes_and_two_new_ones_pay_each_other(ledger, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folders = testnet.folders(
        Path("swarm"), 4, find_free_ports(4), rules=SectionRules(ledger=ledger)
    )

    def pay_round():
        ledgers = [tmesh.Client(folder).ledger for folder in folders]
        ledgers[0].issue(100, "credit")
        for payer, amount in (0, 90), (2, 70), (1, 40), (3, 5):
            ledgers[payer].pay(amount, "credit", {0: 2, 2: 1, 1: 3, 3: 0}[payer])
        return [[holding.amount for holding in ledger.balance()] for ledger in ledgers]

    async def work():
        async with contextlib.AsyncExitStack() as stack:
            for folder in folders[:2]:
                await stack.enter_async_context(run_release(folder))
            for folder in folders[2:]:
                await stack.enter_async_context(run_release(folder, None))
            assert await asyncio.to_thread(pay_round) == [[15], [30], [20], [35]]
            assert [tmesh.Client(folder).status()["refused"] for folder in folders] == 4 * [0]

    run_patiently(work())
