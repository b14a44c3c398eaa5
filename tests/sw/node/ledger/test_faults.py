"""Under load, no crash, full disk or lost datagram loses a payment or pays it twice."""

import asyncio
import contextlib
import itertools
import random
import resource
import subprocess
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.ports import find_free_ports
from tests.sw.node.ledger.books import make_swarm
from tests.sw.node.swarms import Air, make_folders, read_cards, simulated
from tests.waiting import wait_until
from tmesh import Client, LinkError, Node, TMeshError, merge
from tmesh.node import testnet
from tmesh.node.home import SETTINGS, SWARM, Home
from tmesh.node.storage.journal import Journal
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.node.storage.wallet_tables import StoredCall
from tmesh.payments import MayStillCommit, SignedTransfer
from tmesh.support.errors import FileError

SUPPLY = 10**6
LOSS = 0.1
KILLS = 50


class Accounts:
    """The balances that follow from the acknowledged payments alone."""

    def __init__(self, keys):
        self.keys = keys
        self.balances = Counter(dict.fromkeys(keys, SUPPLY))
        self.receipts = {}

    def note(self, call_id, payer, payee, amount, receipt):
        assert receipt.transfer.outputs[0][2:4] == (amount, self.keys[payee])
        self.balances[self.keys[payer]] -= amount
        self.balances[self.keys[payee]] += amount
        self.receipts[call_id] = receipt

    def check(self, folders, read_balance):
        """Compare with each node's view of each account, and with the merge of all folders."""
        for folder, key in itertools.product(folders, self.keys):
            assert read_balance(folder, key) == self.balances[key]
        history = merge(folders)
        assert (history.pruned, history.unfounded, history.captured) == (set(), set(), {})
        assert {receipt.id for receipt in self.receipts.values()} <= history.sound


def read_balance_from_file(folder, key):
    with contextlib.closing(LedgerFile(Home(folder).ledger, read_only=True)) as file:
        return sum(coin.output.amount for coin in file.list_coins(key))


class Killed(TMeshError):
    """Ends a node just before or after one of its writes."""


class CrashingSwarm:
    """Nodes in one process that restart whenever they stop."""

    def __init__(self, rng, monkeypatch):
        self.rng = rng
        self.nodes = {}
        self.tasks = []
        self.kills = 0
        self.full_disks = 0
        self.doomed = set()
        self._crash_in(monkeypatch, Journal, "append", lambda journal: journal.path.parent)
        self._crash_in(monkeypatch, LedgerFile, "commit", lambda file: file._path.parent)

    def start(self, folder):
        self.tasks.append(asyncio.create_task(self._keep_running(folder)))

    async def call(self, folder, method, *arguments, **options):
        """Repeat a call with its id until it has an answer, as a careful user would."""
        while True:
            with contextlib.suppress(MayStillCommit, LinkError):
                if folder in self.nodes:
                    call = getattr(self.nodes[folder].ledger, method)
                    return await call(*arguments, **options, timeout=self.rng.uniform(0.1, 5))
            await asyncio.sleep(0.1)

    def fill_disk(self, folder):
        if folder in self.nodes:
            self.nodes[folder]._host.ledger.file._file.execute("PRAGMA max_page_count = 1")

    async def _keep_running(self, folder):
        while True:
            try:
                async with Node(folder) as node:
                    self.nodes[folder] = node
                    try:
                        await node.wait()
                    finally:
                        del self.nodes[folder]
                if not node.succeeded:
                    return
            except Killed:
                self.kills += 1
            except OSError as error:
                assert "disk is full" in str(error)  # noqa: PT017
                self.full_disks += 1
            await asyncio.sleep(self.rng.uniform(0, 1))

    def _crash_in(self, monkeypatch, owner, name, find_folder):
        write = getattr(owner, name)

        def crash_or_write(this, *arguments):
            is_killed = find_folder(this) in self.doomed and self.rng.random() < 0.2
            if not is_killed or self.rng.random() < 0.5:
                write(this, *arguments)
            if is_killed:
                self.doomed.remove(find_folder(this))
                raise Killed

        monkeypatch.setattr(owner, name, crash_or_write)


@pytest.mark.slow
@pytest.mark.long_cases(seed=range(1, 10))
@pytest.mark.parametrize("seed", range(10))
@simulated
async def test_crashes_at_any_write_and_a_change_of_members_lose_nothing(
    tmp_path, monkeypatch, seed
):
    rng = random.Random(seed)
    Air.links = lambda source, target: rng.random() > LOSS
    old, (newcomer,) = make_swarm(tmp_path), make_folders(tmp_path, 1)
    payers, new = old[:3], [*old[:3], newcomer]
    accounts = Accounts([Home(folder).signer.public for folder in payers])
    swarm = CrashingSwarm(rng, monkeypatch)
    bank, is_done = accounts.keys[0], False

    async def keep_paying(payer, lane):
        for number in itertools.takewhile(lambda _: not is_done, itertools.count()):
            call_id, payee, amount = f"{payer} {lane} {number}", rng.randrange(3), rng.randint(1, 9)
            order = amount, "credit", accounts.keys[payee]
            receipt = await swarm.call(payers[payer], "pay", *order, issuer=bank, id=call_id)
            accounts.note(call_id, payer, payee, amount, receipt)

    async def crash_until(kills):
        while swarm.kills < kills:
            swarm.doomed.update(
                rng.sample(list(swarm.nodes), min(len(swarm.nodes), rng.choice([1, 1, 4])))
            )
            await asyncio.sleep(rng.uniform(0.5, 2))
        swarm.doomed.clear()

    async def approve(folder, proposal):
        while Home(folder).swarm.genesis != proposal.genesis:
            with contextlib.suppress(LinkError, KeyError):
                await swarm.nodes[folder].amend(proposal)
            await asyncio.sleep(0.1)

    for folder in old:
        swarm.start(folder)
    for key in accounts.keys:
        await swarm.call(old[0], "issue", SUPPLY, "credit", to=key, id=key.hex())
    await asyncio.sleep(3)
    load = asyncio.gather(*(keep_paying(payer, lane) for payer in range(3) for lane in range(3)))
    await crash_until(KILLS // 2)
    while not swarm.full_disks:
        swarm.fill_disk(old[1])
        await asyncio.sleep(1)
    proposal = Home(old[0]).swarm.successor(read_cards(new))
    await asyncio.gather(*(approve(folder, proposal) for folder in old))
    Home(old[0]).swarm.save(newcomer / SWARM)
    swarm.start(newcomer)
    await crash_until(KILLS)
    is_done = True
    await load
    await asyncio.sleep(15)
    for task in swarm.tasks:
        task.cancel()
    outcomes = await asyncio.gather(*swarm.tasks, return_exceptions=True)
    assert not [outcome for outcome in outcomes if isinstance(outcome, Exception)]
    assert len(accounts.receipts) > 50
    accounts.check(new, read_balance_from_file)


@pytest.mark.long
def test_processes_take_fifty_kills_a_full_disk_and_lost_datagrams(tmp_path):
    rng = random.Random(1)
    folders = testnet.folders(tmp_path, 4, find_free_ports(4), ledger=True)
    for folder in folders:
        with (folder / SETTINGS).open("a") as settings:
            settings.write(f"channel = {{minimum = 0.001, loss = {LOSS}}}\n")
    accounts = Accounts([Home(folder).signer.public for folder in folders])
    processes, is_done, noting = {}, threading.Event(), threading.Lock()

    def start(folder):
        command = [sys.executable, "-m", "tmesh", "node", "start", folder]
        processes[folder] = subprocess.Popen(command, stderr=subprocess.DEVNULL)

    def call(folder, method, *arguments, **options):
        while True:
            with contextlib.suppress(MayStillCommit, LinkError):
                return getattr(Client(folder, 30).ledger, method)(*arguments, **options)
            time.sleep(0.2)

    def keep_paying(payer, lane):
        own = random.Random(f"{payer} {lane}")
        for number in itertools.takewhile(lambda _: not is_done.is_set(), itertools.count()):
            call_id, payee, amount = f"{payer} {lane} {number}", own.randrange(4), own.randint(1, 9)
            order = amount, "credit", accounts.keys[payee]
            receipt = call(folders[payer], "pay", *order, issuer=0, id=call_id)
            with noting:
                accounts.note(call_id, payer, payee, amount, receipt)

    def read_balance(folder, key):
        return sum(holding.amount for holding in call(folder, "balance", key))

    def count_slots(folder):
        call(folder, "balance")
        return Client(folder).status()["ledger"]["teams"][""]["slots"]

    with ThreadPoolExecutor(8) as threads:
        try:
            for folder in folders:
                start(folder)
            for key in accounts.keys:
                call(folders[0], "issue", SUPPLY, "credit", to=key, id=key.hex())
            wait_until(lambda: all(map(read_balance, folders, accounts.keys)))
            load = [
                threads.submit(keep_paying, *pair) for pair in itertools.product(range(4), "ab")
            ]
            for kill in range(KILLS + 1):
                victim = rng.choice(folders)
                call(victim, "balance")  # it runs again, and may still be catching up
                time.sleep(rng.uniform(0, 0.5))
                if kill == KILLS // 2:  # no file of the node can grow any more
                    resource.prlimit(processes[victim].pid, resource.RLIMIT_FSIZE, (1, 1))
                    assert processes[victim].wait() == 2
                processes[victim].kill()
                processes[victim].wait()
                start(victim)
            is_done.set()
            for lane in load:
                lane.result()
            wait_until(lambda: len(set(map(count_slots, folders))) == 1)
            print(f"{len(accounts.receipts)} payments")
            accounts.check(folders, read_balance)
        finally:
            is_done.set()
            threads.shutdown()
            for process in processes.values():
                process.kill()
                process.wait()


def test_a_file_takes_no_write_after_a_failed_one(tmp_path):
    call = StoredCall(SignedTransfer(bytes(20_000), b""))
    with contextlib.closing(LedgerFile(tmp_path / "a.ledger")) as file:
        file._file.execute("PRAGMA max_page_count = 1")
        with pytest.raises(FileError, match="full"):
            file.write_call("a", call)
        with pytest.raises(FileError, match="full"):  # outside a transaction, it would stay
            file.open_team("").write_slot(0, None)
