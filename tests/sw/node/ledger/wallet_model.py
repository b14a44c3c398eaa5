"""A seeded run of callers that pay through a troubled swarm, and of the oracle that judges them.

The callers repeat their ids, also at the same time and with other arguments, and often give up.
Meanwhile nodes are killed or restored, the network splits, and the teams and members change. Once
the swarm is calm, each repeated call must end, and each member must be able to pay all that it has.

`python -m tests.sw.node.ledger.wallet_model SEEDS [FIRST]` runs further seeds, and prints breaches.
"""

import asyncio
import contextlib
import itertools
import logging
import random
import shutil
import sys
import tempfile
import traceback
import unicodedata
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.sw.node.ledger.troubled_swarm import POLL, Layout, TroubledSwarm
from tests.sw.node.ledger.wallet_oracle import (
    PAYS_ONCE,
    SPENDABLE,
    THREE_ENDS,
    Call,
    Invoice,
    Order,
    WalletOracle,
)
from tests.sw.node.swarms import InlineClock, now
from tmesh import LinkError, merge
from tmesh.consensus.wire import Signer
from tmesh.node.home import Home
from tmesh.node.ledger.offline import back_up_ledger
from tmesh.node.ledger.restore import restore_ledger
from tmesh.payments import MayStillCommit, Receipt, Refused, Transfer

#: Two overlapping teams. Agent 5 is in neither.
TEAMS = {"a/": (0, 1, 2, 3), "b/": (2, 3, 4)}

#: A seed takes the layout at its remainder.
LAYOUTS = [
    Layout(version, members, teams, follow)
    for members, teams, follow in [(4, {}, "all"), (6, TEAMS, "all"), (6, TEAMS, "own")]
    for version in (1, 2)
]

#: Simulated seconds: of trouble, of the longest wait in a calm swarm, and of spreading the news.
TROUBLE, PATIENCE, SPREAD = 7, 60, 4

#: The ends of calls, beside a receipt, that each run must meet.
RARE_ENDS = ("MayStillCommit", "id-reused", "no-funds")

#: A key outside the swarm, which gets all coins in the end.
STRANGER = Signer(0, bytes(range(32))).public


class Doubt(NamedTuple):
    """The belief of some `judges` in an invoice's transfers, `until` a time."""

    belief: float
    judges: list
    until: float


class WalletRun:
    """One swarm's life. `oracle.breaches` lists its broken rules, and `events` counts the rest."""

    def __init__(self, place, seed, tasks):
        self.rng = random.Random(seed)
        self.oracle = WalletOracle()
        self.events = Counter()
        self.layout = LAYOUTS[seed % len(LAYOUTS)]
        self.has_judges = self.rng.random() < 0.7
        self.vouches = self.rng.random() < 0.5
        self.swarm = TroubledSwarm(place, self.layout, self.rng, tasks, self._make_options)
        self._tasks = tasks
        #: The pairs of an issuer and an asset's name.
        self._assets = []
        #: By an invoice's name.
        self._doubts = {}
        self._replayed = set()
        self._numbers = Counter()

    async def play(self):
        self.swarm.start()
        for member in self.swarm.members:
            self._attend(member)
        await self._hand_out_coins()
        self.swarm.network.loss = self.rng.choice([0, 0, 0.05])
        end = now() + TROUBLE
        async with asyncio.TaskGroup() as callers:
            callers.create_task(self._change_members())
            callers.create_task(self._make_trouble(end))
            callers.create_task(self._restore_nodes())
            while self._is_troubled(end):
                self._start_invoices(callers)
                await asyncio.sleep(self.rng.expovariate(3))
        await asyncio.sleep(SPREAD)
        await asyncio.gather(*map(self._settle, self.oracle.invoices))
        await self._finish()

    # Calls

    def _open_invoice(self, payer):
        if self.swarm.machines.index(payer) >= self.layout.members:
            # A successor goes on counting, since it would refuse its forerunner's ids.
            self._numbers.setdefault(payer, max(self._numbers.values(), default=0))
        self._numbers[payer] += 1
        call_id = f"invoice {self._numbers[payer]}"
        # A node queues few transfers for other teams, and one that has left its swarm pays none.
        excuses = ("queue-full",) * bool(self.layout.teams)
        invoice = Invoice(f"{call_id} of {payer.name}", payer.key, call_id, excuses)
        self.oracle.invoices.append(invoice)
        return invoice

    async def _call(self, invoice, order, timeout=None):
        """Make and record one call; a look-up without an `order`. Return it, if the node is up."""
        payer = self.swarm.find_machine(invoice.payer)
        if not payer.is_up:
            return Call(order, now())
        node, call = payer.node, Call(order, now())
        if node.agent is None:  # a departed member must sweep its coins
            invoice.excuses += ("wrong-team",)
        invoice.calls.append(call)
        try:
            if order is None:
                outcome = await node.ledger.lookup(invoice.id)
            else:
                arguments = self._spell(order, invoice, payer.swarm)
                method = node.ledger.pay_many if "payees" in arguments else node.ledger.pay
                method = node.ledger.issue if order.is_issue else method
                outcome = await method(**arguments, id=invoice.id, timeout=timeout)
        except (Refused, MayStillCommit) as error:
            outcome = error
            if isinstance(error, MayStillCommit) and error.id != invoice.id:
                self.oracle.report(THREE_ENDS, f"{invoice.name}: {error} lacks the id")
        except LinkError:
            if order is not None:
                raise
            outcome = call.outcome
        call.ended = now()
        if not payer.is_killed:
            call.outcome = outcome
        if call.is_final_no and call.cause in invoice.excuses:
            self._doubts.pop(invoice.name, None)  # only the refusal's finality now stops a replay
        self.events[call.cause or type(call.outcome).__name__] += 1
        return call

    def _spell(self, order, invoice, swarm):
        """Return an order's arguments, in one of the ways that mean the same payment."""
        arguments = {
            "asset": unicodedata.normalize(self.rng.choice(["NFC", "NFD"]), order.asset),
            "memo": order.memo,
            "team": order.team,
        }
        pairs = [(self._name_key(key, swarm), amount) for key, amount in order.shares.items()]
        if order.others or (not order.is_issue and self.rng.random() < 0.2):
            self.rng.shuffle(pairs)
            arguments["payees"] = self.rng.choice([list, dict])(pairs)
        else:
            ((arguments["to"], arguments["amount"]),) = pairs
        is_ambiguous = sum(name == order.asset for _, name in self._assets) > 1
        is_own = order.issuer == order.payer
        if not order.is_issue and (is_ambiguous or self.rng.random() < 0.5 or not is_own):
            arguments["issuer"] = self._name_key(order.issuer, swarm)
        if invoice.receipts and order.is_met_by(transfer := invoice.receipts[0].transfer):
            teams = {output.team for output in transfer.outputs[: len(pairs)]}
            arguments["team"] = self.rng.choice([None, *teams]) if len(teams) == 1 else None
        return arguments

    def _name_key(self, key, swarm):
        names = [key, key.hex()]
        for agent, card in enumerate(swarm.members):
            if card.key == key.hex():
                names += [agent, card.address, self.swarm.find_machine(key).name]
        return self.rng.choice(names)

    async def _insist(self, invoice, order):
        """Repeat a call until it has a verdict. Return False if even a calm swarm gives none."""
        deadline = now() + PATIENCE
        while now() < deadline:
            call = await self._call(invoice, order, deadline - now())
            if not isinstance(call.outcome, MayStillCommit):
                return True
            await asyncio.sleep(1)
        return False

    # The callers

    async def _hand_out_coins(self):
        """Give each member coins of three assets, of which two have one name."""
        first, second = self.rng.sample(self.swarm.members, 2)
        self._assets = [(first.key, "credit"), (second.key, "credit"), (second.key, "café")]
        await asyncio.sleep(0.7)
        calls = []
        for (issuer, asset), member in itertools.product(self._assets, self.swarm.members):
            invoice = self._open_invoice(self.swarm.find_machine(issuer))
            amount = self.rng.randint(20, 100)
            order = Order(True, issuer, member.key, issuer, asset, amount, f"{invoice.name};")
            calls.append(self._insist(invoice, order))
        await asyncio.gather(*calls)

    def _start_invoices(self, callers):
        """Start one invoice or a burst, which competes for one payer's coins."""
        payer, asset = self.rng.choice(self.swarm.members), self.rng.choice(self._assets)
        for _ in range(self.rng.choice([1, 1, 1, 2, 5])):
            invoice = self._open_invoice(payer)
            order = self._draw_order(invoice, *asset)
            if self.has_judges and self.rng.random() < 0.3:
                self._raise_doubt(invoice)
            callers.create_task(self._keep_calling(invoice, order, delay=0))
            for _ in range(self.rng.choice([0, 0, 1, 2])):
                again = self._alter(order) if self.rng.random() < 0.35 else order
                delay = self.rng.choice([0, 0.01, 0.1, 2]) * self.rng.random()
                callers.create_task(self._keep_calling(invoice, again, delay))

    def _draw_order(self, invoice, issuer, asset):
        keys = [STRANGER, *(machine.key for machine in self.swarm.machines)]
        payee, *further = self.rng.sample(keys, self.rng.choice([1, 1, 1, 2, 4]))
        is_issue = issuer == invoice.payer and self.rng.random() < 0.6
        amount = self.rng.randint(1, self.rng.choice([9, 9, 9, 120]))
        others = () if is_issue else tuple((key, self.rng.randint(1, 4)) for key in further)
        teams = [] if others else self.swarm.list_teams(payee)
        team = self.rng.choice(teams) if teams and self.rng.random() < 0.2 else None
        memo = f"{invoice.name};"
        return Order(is_issue, invoice.payer, payee, issuer, asset, amount, memo, team, others)

    def _alter(self, order):
        """Return an order that differs in one argument."""
        changes = [{"amount": order.amount + 1}, {"memo": f"{order.memo} again"}]
        if STRANGER not in order.shares:
            changes.append({"payee": STRANGER})
        if order.others and order.others[-1][0] != order.payer:
            changes.append({"others": order.others[:-1]})
        if order.issuer == order.payer and not order.others:
            changes.append({"is_issue": not order.is_issue})
        if not order.is_issue:
            others = [asset for asset in self._assets if asset != (order.issuer, order.asset)]
            changes += [{"issuer": issuer, "asset": asset} for issuer, asset in others]
        return order._replace(**self.rng.choice(changes))

    async def _keep_calling(self, invoice, order, delay):
        """Call with short timeouts, look the id up at times, and perhaps give up in doubt."""
        await asyncio.sleep(delay)
        for _ in range(6):
            timeout = self.rng.choice([0.01, 0.05, 0.5, 4]) * self.rng.uniform(0.2, 1)
            call = await self._call(invoice, order, timeout)
            if self.rng.random() < 0.3:
                await self._call(invoice, None)
            if self.rng.random() > (0.75 if isinstance(call.outcome, MayStillCommit) else 0.25):
                return
            await asyncio.sleep(self.rng.choice([0, 0.05, 1]) * self.rng.random())

    # Judges and bystanders

    def _raise_doubt(self, invoice):
        """Let all judges or some disbelieve an invoice or hesitate, for a while or for good."""
        machines = self.swarm.machines
        judges = self.rng.choice([machines, machines, machines[::2]])
        until = now() + self.rng.choice([0.2, 2, float("inf")])
        self._doubts[invoice.name] = Doubt(self.rng.choice([0, 0, 0.5]), judges, until)
        invoice.excuses += "disbelieved", "undecided"

    def _make_options(self, machine):
        async def judge(transfer, spent):
            doubt = self._doubts.get(transfer.memo.partition(";")[0])
            is_doubted = doubt and machine in doubt.judges and now() < doubt.until
            return doubt.belief if is_doubted else None

        return {"judge": judge, "vouch": self.vouches} if self.has_judges else {}

    def _attend(self, machine):
        self._tasks.create_task(self._follow_history(machine))
        self._tasks.create_task(self._watch_failures(machine))

    async def _follow_history(self, machine):
        """Follow `watch` from the last cursor, across the node's restarts and the follower's."""
        rows, cursor = self.oracle.followed[machine.key], "0"
        while True:
            ledger = await machine.await_ledger()
            with contextlib.suppress(LinkError):
                async with contextlib.aclosing(ledger.watch(after=cursor)) as stream:
                    async for row in stream:
                        rows.append((now(), row))
                        cursor = row.cursor
                        if self.rng.random() < 0.1:
                            break
            await asyncio.sleep(self.rng.uniform(POLL, 0.5))

    async def _watch_failures(self, machine):
        """List failed transfers again, as anybody can. A premature refusal then commits."""
        while True:
            ledger = await machine.await_ledger()
            with contextlib.suppress(LinkError):
                async for result in ledger.watch():
                    if result.receipt is None and result.entry.id not in self._replayed:
                        self._replayed.add(result.entry.id)
                        self._tasks.create_task(self._replay(result.entry))
            await asyncio.sleep(POLL)

    async def _replay(self, entry):
        swarm, team = self.swarm, Transfer.decode(entry.body).team
        for pause in 0.2, 2:
            await asyncio.sleep(pause * self.rng.random())
            members = [each for each in swarm.members if team in swarm.list_teams(each.key)]
            ledger = await self.rng.choice(members).await_ledger()
            with contextlib.suppress(Refused, MayStillCommit):
                await ledger.submit(entry, timeout=1)
                self.events["replayed commit"] += 1
                return

    # Trouble

    def _is_troubled(self, end):
        """The trouble lasts until `end`, or up to thrice as long to meet all `RARE_ENDS`."""
        is_complete = all(self.events[outcome] for outcome in RARE_ENDS)
        return now() < (end if is_complete else end + 2 * TROUBLE)

    async def _make_trouble(self, end):
        swarm = self.swarm
        while self._is_troubled(end):
            await asyncio.sleep(self.rng.expovariate(2))
            victims = self.rng.sample(swarm.members, self.rng.choice([1, 1, 1, 2, 4]))
            event = self.rng.choice(["kill", "kill at a write", "split", "heal"])
            self.events[event] += 1
            if event in ("split", "heal"):
                swarm.split(victims[:3] if event == "split" else [])
                continue
            for victim in victims:
                if event == "kill":
                    victim.kill()
                else:
                    victim.is_doomed = True
        swarm.calm_down()

    async def _restore_nodes(self):
        """Replace two nodes' files by backups, with and without `restore`.

        With teams, only a node's newest backup keeps the order of its history, and its cursors.
        """
        swarm = self.swarm
        for is_verified in True, False:
            victim = self.rng.choice(swarm.members)
            backup = swarm.place / "backups" / f"{victim.name} {is_verified}"
            await victim.await_ledger()
            back_up_ledger(victim.folder, backup)
            await asyncio.sleep(self.rng.uniform(0.2, TROUBLE / 2))
            await swarm.switch_off([victim])
            if self.layout.teams:
                back_up_ledger(victim.folder, backup)
            for file in victim.folder.glob("*.ledger*"):
                file.unlink()
            if is_verified and not self.layout.teams:
                restore_ledger(victim.folder, backup)
            else:
                shutil.copy(backup, Home(victim.folder).ledger)
            swarm.held.remove(victim)
            self.events["restore"] += 1

    async def _change_members(self):
        swarm = self.swarm
        changes = [swarm.replace_member] + [swarm.draw_new_cover] * 2 * bool(self.layout.teams)
        if self.layout.version == 1:
            changes.append(swarm.raise_version)
        for change in self.rng.sample(changes, min(len(changes), 2)):
            await asyncio.sleep(self.rng.uniform(0.2, TROUBLE / 2))
            if newcomer := await change():
                self._attend(newcomer)
            self.events[change.__name__] += 1

    # The calm end

    async def _settle(self, invoice):
        """Repeat the calls of an id that is paid or in doubt. A look-up must then have no doubt."""
        if self.swarm.find_machine(invoice.payer) not in self.swarm.members:
            return
        if (await self._call(invoice, None)).is_final_no:
            return
        for order in invoice.orders:
            if not await self._insist(invoice, order):
                self.oracle.report(PAYS_ONCE, f"{invoice.name} never ends: {invoice.calls[-1]}")
                return
        if isinstance((call := await self._call(invoice, None)).outcome, MayStillCommit):
            self.oracle.report(PAYS_ONCE, f"{invoice.name}: after all calls have ended, {call}")

    async def _finish(self):
        swarm, oracle = self.swarm, self.oracle
        if self.layout.follow == "own":
            await self._deposit_receipts()
        await asyncio.sleep(SPREAD)
        quiet_time = now()
        balances = {member: await member.node.ledger.balance() for member in swarm.members}
        await asyncio.gather(*itertools.starmap(self._pay_all, balances.items()))
        await asyncio.sleep(SPREAD)
        present = {member.key for member in swarm.members}
        oracle.check_calls(self._merge(), swarm.certified_at, present)
        for member, holdings in balances.items():
            oracle.check_balance(member.name, member.key, holdings, quiet_time)
            oracle.check_balance(member.name, member.key, await member.node.ledger.balance(), now())
            teams = [set(swarm.list_teams(member.key, n)) for n in range(len(swarm.files))]
            rows = await self._read_history(member.node.ledger)
            oracle.check_history(member.name, member.key, rows, set.intersection(*teams))

    def _merge(self):
        return merge([machine.folder for machine in self.swarm.machines])

    async def _deposit_receipts(self):
        """Hand a payee each receipt that the manual does not promise it: of teams without it."""
        payers = {invoice.name: invoice.payer for invoice in self.oracle.invoices}
        for transfer_id, (transfer, team, _, _) in sorted(self._merge().transfers.items()):
            payer = payers.get(transfer.memo.partition(";")[0])
            first, *later = transfer.outputs
            outputs = [first, *(output for output in later if output.owner != payer)]
            for paid, payee in itertools.product(outputs, self.swarm.members):
                is_outside = {team, paid.team}.isdisjoint(self.swarm.list_teams(payee.key))
                if payee.key == paid.owner and transfer.memo and is_outside:
                    known = (each.node.ledger.receipt(transfer_id) for each in self.swarm.members)
                    await payee.node.ledger.deposit(next(filter(None, known)))
                    self.events["deposit"] += 1

    async def _pay_all(self, member, holdings):
        """Pay each asset's whole balance at once, from whichever teams keep it."""
        totals = Counter()
        for holding in holdings:
            totals[holding.issuer, holding.asset] += holding.amount
            if holding.team not in self.swarm.list_teams(member.key):
                self.events["holding in another team"] += 1
        for (issuer, asset), amount in totals.items():
            invoice = self._open_invoice(member)
            order = Order(False, member.key, STRANGER, issuer, asset, amount, f"{invoice.name};")
            await self._insist(invoice, order)
            if not isinstance((call := invoice.calls[-1]).outcome, Receipt):
                self.oracle.report(SPENDABLE, f"{member.name} cannot pay all its {asset}: {call}")
                return

    async def _read_history(self, ledger):
        rows, cursor = [], "0"
        while page := await ledger.history(cursor, limit=self.rng.randint(1, 20)):
            rows += page
            cursor = page.cursor
        return rows


class _Finished(Exception):
    """Ends the nodes and their followers, since a `TaskGroup` has no other way."""


def run_seed(place, seed):
    """Play one seed in the empty folder `place`, and return its `WalletRun`."""

    async def play():
        with contextlib.ExitStack() as patches:
            try:
                async with asyncio.timeout(10 * PATIENCE), asyncio.TaskGroup() as tasks:
                    run = WalletRun(place, seed, tasks)
                    patches.enter_context(run.swarm.patch_nodes())
                    await run.play()
                    raise _Finished
            except* _Finished:
                pass
        return run

    with asyncio.Runner(loop_factory=InlineClock) as runner:
        return runner.run(play())


def main(seeds, first=0):
    """Run some seeds, and return the exit status: 1 if any of them fails."""
    logging.disable(logging.ERROR)
    events, failed = Counter(), []
    for seed in range(first, first + seeds):
        with tempfile.TemporaryDirectory() as place:
            try:
                run = run_seed(Path(place), seed)
            except Exception as error:
                problems = traceback.format_exception(error)
            else:
                events += run.events
                problems = [f"{rule}: {detail}" for rule, detail in run.oracle.breaches]
        print(f"seed {seed}: {'fails' if problems else 'passes'}", *problems, sep="\n", flush=True)
        failed += [seed] * bool(problems)
    print(", ".join(f"{event}: {count}" for event, count in sorted(events.items())))
    print(f"{len(failed)} of {seeds} seeds fail: {failed}")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
