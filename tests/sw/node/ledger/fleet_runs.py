"""Seeded runs in which all nodes lose power, or some are restored from old backups.

Each payment has its own memo, so the oracle needs only the merged blocks and the callers' receipts.
`python -m tests.sw.node.ledger.fleet_runs SEEDS [FIRST]` runs further seeds of both kinds.
"""

import asyncio
import contextlib
import itertools
import logging
import random
import shutil
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path
from unittest import mock

from tests.sw.node.ledger.troubled_swarm import Layout, TroubledSwarm
from tests.sw.node.swarms import InlineClock
from tmesh import merge
from tmesh.node.home import Home
from tmesh.node.ledger import service
from tmesh.node.ledger.restore import restore_ledger
from tmesh.node.storage import records
from tmesh.payments import MayStillCommit, Refused

FUNDS = 1000

#: Simulated seconds that suffice for any call in a calm swarm.
PATIENCE = 60


class FleetRun:
    """Four members that pay each other. Nodes stay off while they are in `swarm.held`."""

    def __init__(self, place, rng, tasks):
        self.place = place
        self.rng = rng
        layout = Layout(rng.choice([1, 2, 2]), 4, {}, "all")
        self.swarm = TroubledSwarm(place, layout, rng, tasks, lambda machine: {})
        #: By a call's id: its payer, its payee and its amount.
        self.orders = {}
        #: By a call's id: the receipt that its caller was given.
        self.told = {}
        self._numbers = itertools.count()

    async def start(self):
        self.swarm.start()
        bank = await self.swarm.members[0].await_ledger()
        for member in self.swarm.members:
            await bank.issue(FUNDS, "credit", to=member.key, timeout=PATIENCE)

    async def pay(self, call_id=None, timeout=PATIENCE):
        """Make a new call from a running node, or repeat one. Tell whether it has committed."""
        if call_id is None:
            call_id = f"call {next(self._numbers)}"
            payer = self.rng.choice([each for each in self.swarm.members if each.is_up])
            payee = self.rng.choice([each for each in self.swarm.members if each is not payer])
            self.orders[call_id] = payer, payee, self.rng.randint(1, 9)
        payer, payee, amount = self.orders[call_id]
        ledger = await payer.await_ledger()
        try:
            receipt = await ledger.pay(
                amount, "credit", payee.key, issuer=0, memo=call_id, id=call_id, timeout=timeout
            )
        except MayStillCommit:
            return False
        except Refused as refusal:  # each call has its funds, and nobody lies
            raise AssertionError(f"{call_id} is refused") from refusal
        if not payer.is_killed:
            assert self.told.setdefault(call_id, receipt).id == receipt.id, f"{call_id} paid twice"
        return True

    async def switch_on(self, machines):
        self.swarm.held -= set(machines)
        for machine in machines:
            await machine.await_ledger()

    async def finish(self):
        """Repeat each call in a calm swarm, and compare all balances with the orders."""
        await self.switch_on(self.swarm.members)
        for call_id in self.orders:
            assert await self.pay(call_id), f"{call_id} does not end"
        history = merge([machine.folder for machine in self.swarm.machines])
        assert (history.pruned, history.captured) == (set(), {})
        memos = Counter(history.transfers[each].transfer.memo for each in history.sound)
        assert all(memos[call_id] == 1 for call_id in self.orders), memos
        balances = Counter(dict.fromkeys(self.swarm.members, FUNDS))
        for payer, payee, amount in self.orders.values():
            balances.update({payer: -amount, payee: amount})
        await asyncio.sleep(2)
        for member, amount in balances.items():
            assert [row.amount for row in await member.node.ledger.balance()] == [amount]


async def lose_power(run):
    """Kill all nodes at one instant, so that each loses all that it has not synced."""
    rng, swarm = run.rng, run.swarm

    async def keep_paying():
        while any(machine.is_up for machine in swarm.members) and await run.pay():
            if len(run.told) >= wanted:
                cut_power()

    async def read_history(machine, spread):
        await asyncio.sleep(rng.uniform(0, spread))
        await run.switch_on([machine])
        return machine, await machine.node.ledger.history(limit=1000)

    def cut_power():
        swarm.held.update(swarm.members)
        for machine in swarm.members:
            machine.kill()

    for _ in range(4):
        if rng.random() < 0.4:  # a payee that was away has no vote in its journal
            await swarm.switch_off(rng.sample(swarm.members, 1))
        # The power fails right after a caller was told, or else at a random time.
        wanted = len(run.told) + rng.randint(1, 8)
        timer = asyncio.get_running_loop().call_later(rng.uniform(0.05, 1.5), cut_power)
        await asyncio.gather(*(keep_paying() for _ in range(rng.randint(1, 3))))
        timer.cancel()
        await swarm.switch_off(swarm.members)
        await asyncio.sleep(2)
        # A node that starts long before the others can only warn.
        spread = rng.choice([0, 0, 2])
        answers = (read_history(machine, spread) for machine in swarm.members)
        for machine, rows in await asyncio.gather(*answers):
            told = {receipt.id for name, receipt in run.told.items() if machine in run.orders[name]}
            is_whole = told <= {row.id for row in rows}
            assert is_whole or (spread and rows.warnings), f"{machine.name}: {rows.warnings}"


async def restore_nodes(run):
    """Restore some nodes while the only one with all blocks is off, and pay beside a laggard."""
    rng, swarm = run.rng, run.swarm
    backups = {machine: [None] for machine in swarm.members}
    witness, laggard, *_ = rng.sample(swarm.members, 4)
    for stage in range(3):
        if stage == 1:
            await swarm.switch_off([laggard])
        await asyncio.gather(*(run.pay() for _ in range(rng.randint(1, 4))))
        for machine, own in backups.items():
            if machine.is_up and stage < 2:
                own.append(run.place / "backups" / f"{machine.name} {stage}")
                await machine.node.ledger.backup(own[-1])
    await witness.node.ledger.balance()
    await swarm.switch_off(swarm.members, is_clean=rng.random() < 0.7)
    others = [machine for machine in swarm.members if machine is not witness]
    for machine in rng.sample(others, rng.randint(1, 3)):
        backup, path = (
            rng.choice(backups[rng.choice([machine, witness])]),
            Home(machine.folder).ledger,
        )
        for file in machine.folder.glob("*.ledger*"):
            file.unlink()
        if backup is not None and rng.random() < 0.5:
            restore_ledger(machine.folder, backup)
        elif backup is not None:
            shutil.copy(backup, path)
    await run.switch_on(others)
    repeats = [call_id for call_id, (payer, *_) in run.orders.items() if payer is not witness]
    calls = asyncio.gather(*map(run.pay, [*repeats, None, None, None]))
    await asyncio.sleep(rng.uniform(0.5, 4))
    await run.switch_on([witness])
    assert all(await calls)


class _Finished(Exception):
    """Ends the nodes, since a `TaskGroup` has no other way."""


def play(make_run, place, rng, story=lambda run: run.play()):
    """Make a run with a `TroubledSwarm`, await its `story` in simulated time, and return it."""

    async def play_story():
        with contextlib.ExitStack() as patches:
            patches.enter_context(mock.patch.object(records, "WASTE", rng.choice([0, 0, 1 << 22])))
            patches.enter_context(mock.patch.object(service, "BATCH_ROWS", rng.choice([30, 8192])))
            try:
                async with asyncio.timeout(10 * PATIENCE), asyncio.TaskGroup() as tasks:
                    run = make_run(place, rng, tasks)
                    patches.enter_context(run.swarm.patch_nodes())
                    await story(run)
                    raise _Finished
            except* _Finished:
                pass
        return run

    with asyncio.Runner(loop_factory=InlineClock) as runner:
        return runner.run(play_story())


def run_seed(place, trouble, seed):
    """Play one seed of `lose_power` or `restore_nodes`. Raises `AssertionError` for a breach."""

    async def story(run):
        await run.start()
        await trouble(run)
        await run.finish()

    play(FleetRun, place, random.Random(seed), story)


def run_many(runners, seeds, first=0):
    """Call each of the named `runners` with some seeds, and return the exit status."""
    logging.disable(logging.ERROR)
    failed, events = 0, Counter()
    for name, seed in itertools.product(runners, range(first, first + seeds)):
        with tempfile.TemporaryDirectory() as place:
            try:
                events.update(runners[name](Path(place), seed=seed))
            except* Exception as group:
                print(f"{name}, seed {seed}: {group.exceptions[0]!r}", flush=True)
                failed += 1
    for event, count in sorted(events.items()):
        print(f"{event}: {count:,}")
    print(f"{failed} of {len(runners) * seeds} runs fail")
    return int(bool(failed))


if __name__ == "__main__":
    troubles = {
        each.__name__: partial(run_seed, trouble=each) for each in (lose_power, restore_nodes)
    }
    sys.exit(run_many(troubles, *map(int, sys.argv[1:])))
