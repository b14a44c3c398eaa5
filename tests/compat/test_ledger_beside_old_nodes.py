"""Older nodes keep the ledgers that they know beside new ones, and refuse others in one line."""

import asyncio
import contextlib
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tests.compat.beside.compare import build_environment, has_release, unpack_release
from tests.compat.test_transactions_beside_old_nodes import run_release
from tests.ports import find_free_ports
from tests.sw.node.ledger.books import make_swarm
from tests.waiting import PATIENCE, run_patiently
from tmesh.node import testnet

#: The last release without a ledger, and the one with only version 1.
NO_LEDGER, VERSION_1 = "9ef5dfa6", "87078b20"

pytestmark = pytest.mark.skipif(not has_release(NO_LEDGER), reason="the history is missing")


@pytest.mark.parametrize(("release", "ledger"), [(NO_LEDGER, True), (VERSION_1, 2)])
def test_an_old_node_refuses_a_later_ledger_in_one_line(tmp_path, release, ledger):
    (folder,) = make_swarm(tmp_path, 1, ledger)
    done = subprocess.run(
        [sys.executable, "-m", "tmesh", "node", "start", folder],
        env=build_environment(unpack_release(release)),
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    (line,) = done.stderr.splitlines()
    assert done.returncode == 2
    assert "swarm.json: sections: ledger: " in line


@pytest.mark.long
def test_two_old_nodes_and_two_new_ones_pay_each_other_in_version_1(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folders = testnet.folders(Path("swarm"), 4, find_free_ports(4), ledger=True)

    def pay_round():
        ledgers = [tmesh.Client(folder).ledger for folder in folders]
        ledgers[0].issue(100, "credit")
        for payer, amount in (0, 90), (2, 70), (1, 40), (3, 5):
            ledgers[payer].pay(amount, "credit", {0: 2, 2: 1, 1: 3, 3: 0}[payer])
        return [[holding.amount for holding in ledger.balance()] for ledger in ledgers]

    async def work():
        async with contextlib.AsyncExitStack() as stack:
            for folder in folders[:2]:
                await stack.enter_async_context(run_release(folder, VERSION_1))
            for folder in folders[2:]:
                await stack.enter_async_context(run_release(folder, None))
            assert await asyncio.to_thread(pay_round) == [[15], [30], [20], [35]]
            assert [tmesh.Client(folder).status()["refused"] for folder in folders] == 4 * [0]

    run_patiently(work())
