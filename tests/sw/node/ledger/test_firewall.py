"""Two teams of node processes, each in a network namespace, are cut apart by the firewall."""

import contextlib
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.waiting import PATIENCE, wait_until
from tmesh import Client, merge
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.node import testnet
from tmesh.payments import MayStillCommit, Refused, Transfer
from tmesh.support.errors import LinkError

pytestmark = pytest.mark.long

TEAMS = [Team(prefix="a/", agents=[0, 1, 2, 3]), Team(prefix="b/", agents=[4, 5, 6, 7])]

#: Each payer's two payees, whom it pays in turn: one in its own team, and one in the other.
PAYEES = {0: (3, 6), 1: (3, 6), 4: (7, 2), 5: (7, 2)}
FUNDS = 100_000

#: The payments that each running payer must add in each phase.
PAYMENTS_PER_PHASE = 10

CUT = """
table inet cut {
    chain input { type filter hook input priority 0; iifname "eth0" drop; }
}
"""
HEAL = "delete table inet cut"


@contextlib.contextmanager
def open_namespace(*command):
    """Yield the process that holds a new namespace, and the command that enters it."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([*command, "sh", "-c", "echo; exec cat"], **pipes) as holder:
        if not holder.stdout.readline():
            pytest.skip("this user cannot create network namespaces")
        yield holder.pid, ["nsenter", f"-t{holder.pid}", "-U", "-n", "--preserve-credentials"]


@pytest.fixture
def machines():
    """Yield the commands that enter two machines, which share only a cable."""
    if not all(map(shutil.which, ["unshare", "nsenter", "ip", "nft"])):
        pytest.skip("needs unshare, nsenter, and Debian's iproute2 and nftables")
    with (
        open_namespace("unshare", "-rn") as (_, first),
        open_namespace(*first, "unshare", "-n") as (pid, second),
    ):
        cable = f"ip link add name eth0 type veth peer name eth0 netns {pid}"
        if subprocess.run([*first, *cable.split()]).returncode:
            pytest.skip("the kernel has no veth")
        if subprocess.run([*first, "nft", "--check", "-f", "-"], input=CUT, text=True).returncode:
            pytest.skip("the kernel has no nftables")
        for host, machine in enumerate([first, second], 1):
            steps = f"link set lo up\naddress add 10.9.0.{host}/24 dev eth0\nlink set eth0 up"
            subprocess.run([*machine, "ip", "-batch", "-"], input=steps, text=True, check=True)
        yield first, second


def set_firewalls(machines, script):
    for machine in machines:
        subprocess.run([*machine, "nft", "-f", "-"], input=script, text=True, check=True)


class Load:
    """Each payer pays without a pause, and repeats a call with its id until it has a receipt."""

    def __init__(self, ledgers):
        self.receipts = {payer: [] for payer in PAYEES}
        self.interrupted = set()
        self._ledgers = ledgers
        self._is_ending = threading.Event()
        self._is_abandoned = threading.Event()
        self._threads = []

    @contextlib.contextmanager
    def run(self):
        with ThreadPoolExecutor(len(PAYEES)) as pool:
            self._threads = [pool.submit(self._pay, payer) for payer in PAYEES]
            try:
                yield
                self._is_ending.set()
                for thread in self._threads:
                    thread.result(PATIENCE)
            finally:
                self._is_abandoned.set()

    def await_payments(self, payers=PAYEES):
        goals = {payer: len(self.receipts[payer]) + PAYMENTS_PER_PHASE for payer in payers}

        def is_reached():
            for thread in self._threads:
                assert not thread.done(), thread.result()
            return all(len(self.receipts[payer]) >= goal for payer, goal in goals.items())

        wait_until(is_reached)

    def count_payments(self, payee):
        return sum(
            len(self.receipts[payer][payees.index(payee) :: 2])
            for payer, payees in PAYEES.items()
            if payee in payees
        )

    def _pay(self, payer):
        receipts = self.receipts[payer]
        while not self._is_abandoned.is_set():
            payee = PAYEES[payer][len(receipts) % 2]
            try:
                receipts.append(self._ledgers[payer].pay(1, "credit", payee, id=str(len(receipts))))
            except MayStillCommit, LinkError:
                self.interrupted.add(payer)
                time.sleep(0.1)
            else:
                if self._is_ending.is_set():
                    return


def count_credit(ledger):
    return sum(holding.amount for holding in ledger.balance())


def spend_once(ledger, coin):
    """Spend a coin, fail to spend it again, and return the receipt."""
    transfer = Transfer([coin.id], [coin.output], team=coin.output.team)
    receipt = ledger.submit(transfer)
    with pytest.raises(Refused, match="spent-input"):
        ledger.submit(transfer._replace(nonce=1))
    return receipt


def test_both_sides_of_a_firewall_commit_and_then_merge_to_one_digest(tmp_path, machines):
    timing = {"beat": testnet.BEAT, "delta": 5 * testnet.BEAT}
    rules = SectionRules(teams=TEAMS, ledger=True, arithmetic=5, hashed_proposals=True, **timing)
    folders = testnet.folders(tmp_path, 8, 7000, lambda node: f"10.9.0.{1 + node // 4}", rules)
    ledgers = [Client(folder, timeout=60).ledger for folder in folders]
    load = Load(ledgers)

    def enter(node, command):
        return [*machines[node // 4], *command]

    with contextlib.ExitStack() as stack:
        processes = stack.enter_context(testnet.running(folders, enter))
        receipts = [ledgers[payer].issue(FUNDS, "credit") for payer in PAYEES]
        with load.run():
            load.await_payments()
            set_firewalls(machines, CUT)
            sent = {payee: load.count_payments(payee) for payee in (2, 6)}
            load.await_payments()
            processes[folders[0]].kill()
            load.await_payments([1, 4, 5])
            # Only the call of each payer that was under way at the cut can have crossed since.
            assert all(count_credit(ledgers[payee]) <= sent[payee] + 2 for payee in sent)
            stack.enter_context(testnet.running(folders[:1], enter, lambda node, peer: peer < 4))
            load.await_payments()
            set_firewalls(machines, HEAL)
            load.await_payments()
        assert 0 in load.interrupted

        balances = [
            FUNDS - len(load.receipts[node]) if node in PAYEES else load.count_payments(node)
            for node in range(8)
        ]
        wait_until(lambda: list(map(count_credit, ledgers)) == balances)
        receipts += [receipt for own in load.receipts.values() for receipt in own]
        crossed = [(ledgers[payee], coin) for payee in (2, 6) for coin in ledgers[payee].coins()]
        assert len(crossed) == balances[2] + balances[6]
        with ThreadPoolExecutor(16) as pool:
            receipts += pool.map(spend_once, *zip(*crossed, strict=True))

        committed = {receipt.id for receipt in receipts}
        for folder in folders:
            wait_until(lambda folder=folder: merge([folder]).sound >= committed, pause=0.5)
    histories = [merge([folder]) for folder in folders] + [merge(folders)]
    assert len({history.digest for history in histories}) == 1
    assert (histories[0].transfers.keys(), histories[0].captured) == (committed, {})
    print(f"{len(committed)} transfers, of which {len(crossed)} crossed")
