"""A shop sends invoices by memo, is killed at random, and books each payment exactly once.

Four nodes run on this machine. Agent 0 is the bank, agent 1 a customer, and agent 2 the shop.
The shop's program and its node are both killed while the customer pays.
"""

import argparse
import contextlib
import multiprocessing
import random
import sqlite3
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tmesh
from tmesh.node.testnet import folders, running
from tmesh.payments import MayStillCommit

BANK, CUSTOMER, SHOP = range(3)

TABLES = """
CREATE TABLE invoices (memo TEXT PRIMARY KEY, amount INTEGER);
CREATE TABLE payments (id BLOB PRIMARY KEY, memo TEXT, amount INTEGER);
CREATE TABLE progress (cursor TEXT);
INSERT INTO progress VALUES ('0');
"""


def run_shop(folder, path, bank):
    """Book each payment to the node in `folder`, for ever. Any moment may be the last."""
    ledger = tmesh.Client(folder).ledger
    books = sqlite3.connect(path, timeout=60)
    while True:
        try:
            book_payments(ledger, books, bank)
        except tmesh.LinkError:  # the node is off
            time.sleep(0.1)
        except tmesh.InvalidInput:  # it was restored, and the cursor does not fit
            with books:
                books.execute("UPDATE progress SET cursor = '0'")


def book_payments(ledger, books, bank):
    (cursor,) = books.execute("SELECT cursor FROM progress").fetchone()
    for row in ledger.watch(after=cursor):
        with books:  # one transaction, so a crash keeps both writes or neither
            # Anybody can issue an asset with this name, so the issuer must fit too.
            if row.direction == "in" and (row.issuer, row.asset) == (bank, "credit"):
                payment = row.id, row.memo, row.amount
                books.execute("INSERT OR IGNORE INTO payments VALUES (?, ?, ?)", payment)
            books.execute("UPDATE progress SET cursor = ?", [row.cursor])


def pay_invoice(ledger, memo, amount):
    """Pay once. The invoice's memo is the call's id, so a repetition is safe."""
    while True:
        with contextlib.suppress(MayStillCommit):
            return ledger.pay(amount, "credit", SHOP, issuer=BANK, memo=memo, id=memo, timeout=10)


class KillableShop:
    """The processes of the shop's program and of its node."""

    def __init__(self, node, folder, path, bank):
        self.node = node
        self.arguments = folder, path, bank
        self.start_program()

    def start_program(self):
        spawner = multiprocessing.get_context("spawn")
        self.program = spawner.Process(target=run_shop, args=self.arguments, daemon=True)
        self.program.start()

    def kill_and_restart(self):
        """Kill both, each at a random moment."""
        for kill in random.sample([self.node.kill, self.program.kill], 2):
            time.sleep(random.uniform(0, 0.1))
            kill()
        self.stop()
        command = [sys.executable, "-m", "tmesh", "node", "start", self.arguments[0]]
        self.node = subprocess.Popen(command, stderr=subprocess.DEVNULL)
        self.start_program()

    def stop(self):
        self.program.kill()
        self.node.kill()
        self.program.join()
        self.node.wait()


def await_payments(books, count):
    while books.execute("SELECT count(*) FROM payments").fetchone()[0] < count:
        time.sleep(0.02)


def trade(shop, customer, books, invoices, kills):
    """Send the invoices in batches, and kill the shop in the middle of each."""
    with ThreadPoolExecutor(8) as pool:
        sent = 0
        for batch in range(kills + 1):
            numbers = range(sent, invoices * (batch + 1) // (kills + 1))
            bills = [(f"invoice {number + 1}", random.randint(1, 9)) for number in numbers]
            with books:
                books.executemany("INSERT INTO invoices VALUES (?, ?)", bills)
            payments = [pool.submit(pay_invoice, customer, *bill) for bill in bills]
            await_payments(books, sent + bool(bills))
            if batch < kills:
                shop.kill_and_restart()
            for payment in payments:
                payment.result()
            sent = numbers.stop
    await_payments(books, invoices)


def print_books(books, ledger):
    paid = "SELECT count(*) FROM payments WHERE (memo, amount) = (invoices.memo, invoices.amount)"
    counts = [count for (count,) in books.execute(f"SELECT ({paid}) FROM invoices")]
    print(f"invoices: {len(counts)}")
    print(f"booked once: {counts.count(1)}")
    print(f"missed or doubled: {len(counts) - counts.count(1)}")
    print("credit in the books:", *books.execute("SELECT sum(amount) FROM payments").fetchone())
    print("credit in the shop's wallet:", ledger.balance()[0].amount)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=7498, help="the first of four UDP ports")
    parser.add_argument("--invoices", type=int, default=100)
    parser.add_argument("--kills", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as place, contextlib.ExitStack() as stack:
        homes = folders(Path(place), 4, options.port, ledger=True)
        nodes = stack.enter_context(running(homes))
        ledgers = [tmesh.Client(home).ledger for home in homes]
        ledgers[BANK].issue(9 * options.invoices, "credit", to=CUSTOMER)

        path = Path(place, "books.sqlite")
        books = stack.enter_context(contextlib.closing(sqlite3.connect(path, timeout=60)))
        books.executescript(TABLES)
        shop = KillableShop(nodes[homes[SHOP]], homes[SHOP], path, ledgers[BANK].key)
        stack.callback(shop.stop)

        trade(shop, ledgers[CUSTOMER], books, options.invoices, options.kills)
        print_books(books, ledgers[SHOP])
