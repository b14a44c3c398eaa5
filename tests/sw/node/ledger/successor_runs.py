"""Seeded runs in which a payer's disk dies again and again, and each successor repeats its calls.

Each invoice has its own memo, so the oracle needs only the merged blocks.
`python -m tests.sw.node.ledger.successor_runs SEEDS [FIRST]` runs further seeds.
"""

import asyncio
import contextlib
import random
import shutil
import sys
from collections import Counter
from unittest import mock

from tests.sw.node.ledger import fleet_runs
from tests.sw.node.ledger.troubled_swarm import Layout, TroubledSwarm
from tmesh import TMeshError, merge
from tmesh.node.home import SECRET, SWARM, Home
from tmesh.node.ledger.offline import sweep_coins
from tmesh.node.ledger.restore import restore_ledger
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer
from tmesh.payments.account import derive_call_nonce
from tmesh.payments.wallet import Wallet

#: The agent 3 pays. With teams, it has coins in both.
LAYOUTS = [
    Layout(2, 4, {}, "all"),
    Layout(1, 4, {}, "all"),
    Layout(2, 5, {"a/": (0, 1, 2, 3), "b/": (1, 2, 3, 4)}, "own"),
    Layout(2, 7, {"a/": (0, 1, 2, 3), "b/": (3, 4, 5, 6)}, "all"),
]
PAYER = 3
PATIENCE = fleet_runs.PATIENCE


class SuccessorRun:
    """A payer whose program repeats all its invoices after each replacement."""

    def __init__(self, place, rng, tasks):
        self.place = place
        self.rng = rng
        self.swarm = TroubledSwarm(place, rng.choice(LAYOUTS), rng, tasks, lambda machine: {})
        #: By an invoice's id: the payee's key.
        self.invoices = {}
        #: The ids that a lying forerunner has used up, and those that a caller was told are paid.
        self.squatted, self.told = set(), set()
        #: All that the payer has signed. A liar may list any of it at any time.
        self.signed = []
        self.events = Counter()

    async def play(self):
        sign = Wallet.sign

        def sign_and_leak(wallet, *arguments):
            self.signed.append(sign(wallet, *arguments))
            return self.signed[-1]

        self.swarm.start()
        self._bank = self.swarm.members[0]
        bank = await self._bank.await_ledger()
        for team in [*(self.swarm.layout.teams or [""])] * 4:
            await bank.issue(50, "credit", to=PAYER, team=team, timeout=PATIENCE)
        with mock.patch.object(Wallet, "sign", sign_and_leak):
            for _ in range(self.rng.randint(1, 3)):
                dead = await self._pay_until_death()
                successor = await self._replace(dead)
                await self.sweep(dead, successor)
                leaked, self.signed = self.signed, []
                await self._lie(dead)
                await asyncio.gather(
                    *map(self._relist, leaked[-8:]), *map(self._pay, self.invoices)
                )
        await asyncio.sleep(2)
        history = merge([machine.folder for machine in self.swarm.machines])
        assert (history.pruned, history.captured) == (set(), {})
        memos = Counter(history.transfers[each].transfer.memo for each in history.sound)
        for call_id in self.invoices:
            assert memos[call_id] <= 1, f"{call_id} is paid twice"
            assert memos[call_id] or call_id in self.squatted, f"{call_id} is not paid"

    async def _pay(self, call_id):
        ledger = await self.swarm.members[PAYER].await_ledger()
        order = {"issuer": self._bank.key, "memo": call_id, "id": call_id, "timeout": PATIENCE}
        try:
            await ledger.pay(3, "credit", self.invoices[call_id], **order)
        except Refused as refusal:
            if not (refusal.cause == Cause.ID_REUSED and refusal.committed):
                raise
            receipt = await ledger.lookup(call_id)
            assert receipt.transfer.memo == call_id or call_id in self.squatted
            self.events["inherited" if call_id in self.told else "inherited, never told"] += 1
        self.told.add(call_id)

    async def _pay_until_death(self):
        """Start some payments, and let the disk die while others are undecided."""
        rng, swarm, payer = self.rng, self.swarm, self.swarm.members[PAYER]

        async def pay_new(delay):
            call_id = f"invoice {len(self.invoices)}"
            self.invoices[call_id] = rng.choice(swarm.members[:PAYER] + swarm.members[4:]).key
            await asyncio.sleep(delay)
            with contextlib.suppress(MayStillCommit):
                if payer.is_up:
                    await self._pay(call_id)

        await asyncio.gather(pay_new(0), pay_new(0))
        if rng.random() < 0.3:
            swarm.split([payer])
        calls = asyncio.gather(*(pay_new(rng.uniform(0, 0.1)) for _ in range(5)))
        await asyncio.sleep(rng.uniform(0.05, 0.2))
        await swarm.switch_off([payer])
        await calls
        swarm.calm_down()
        self.events["undecided"] += len(self.invoices.keys() - self.told)
        return payer

    async def _replace(self, dead):
        successor = await self.swarm.replace_dead(dead)
        if self.rng.random() < 0.5:
            await self.swarm.switch_off([successor])
            await (await self._bank.await_ledger()).backup(
                backup := self.place / f"{dead.name}.backup"
            )
            restore_ledger(successor.folder, backup)
            self.swarm.held.remove(successor)
        return successor

    async def sweep(self, dead, successor):
        """Do the manual's steps with the sealed key, until no coin is left."""
        old, backup = self.place / f"{dead.name} unsealed", self.place / f"{successor.name}.copy"
        old.mkdir()
        shutil.copy(dead.folder / SECRET, old)
        shutil.copy(successor.folder / SWARM, old)
        ledger = await successor.await_ledger()
        while True:
            while (await ledger.balance(dead.key)).warnings:
                await asyncio.sleep(0.5)
            await ledger.backup(backup)
            if not (entries := sweep_coins(old, successor.key, backup)):
                return
            await asyncio.gather(*(self._relist(entry, successor, PATIENCE) for entry in entries))

    async def _lie(self, dead):
        """The old key uses up a coming id, and copies the nonce of a paid one."""
        if self.rng.random() < 0.5:
            ledger, team = await self._bank.await_ledger(), self.swarm.list_teams(self._bank.key)[0]
            self.squatted.add(coming := f"invoice {len(self.invoices)}")
            for call_id in coming, self.rng.choice(sorted(self.told)):
                self.squatted.add(call_id)
                nonce = derive_call_nonce(dead.key, call_id)
                dust = Transfer(
                    [], [Output(dead.key, "dust", 1, b"", team)], nonce=nonce, team=team
                )
                await self._relist(dust.sign(ledger.swarm_id, [Home(dead.folder).secret]))
            self.events["lie"] += 1

    async def _relist(self, entry, machine=None, timeout=3):
        team = Transfer.decode(entry.body).team
        members = (m for m in self.swarm.members if team in self.swarm.list_teams(m.key))
        with contextlib.suppress(TMeshError):
            await (await (machine or next(members)).await_ledger()).submit(entry, timeout=timeout)


def run_seed(place, seed):
    """Play one seed, and return the counts of its events. Raises `AssertionError` for a breach."""
    return fleet_runs.play(SuccessorRun, place, random.Random(seed)).events


if __name__ == "__main__":
    sys.exit(fleet_runs.run_many({"successors": run_seed}, *map(int, sys.argv[1:])))
