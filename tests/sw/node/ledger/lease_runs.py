"""Seeded runs in which members compete for pads, beside liars, splits, kills and drifting clocks.

The judge shares no code with the leases. It knows the true time, the spans in which each honest
program has believed to hold a pad, and the merged blocks.
`python -m tests.sw.node.ledger.lease_runs SEEDS [FIRST]` runs further seeds.
"""

import asyncio
import contextlib
import dataclasses
import itertools
import random
import sys
from collections import Counter
from unittest import mock

from tests.sw.node.ledger import fleet_runs
from tests.sw.node.ledger.troubled_swarm import Layout, Machine, TroubledSwarm
from tests.sw.node.swarms import now
from tmesh import TMeshError, merge
from tmesh.node.ledger import tenant
from tmesh.node.ledger.service import LedgerService
from tmesh.payments import Output, Refused, Transfer
from tmesh.payments.leases import PadRules

#: The term of each pad that the members compete for.
TERMS = {"a": 2, "b": 3, "c": 5}

#: The simulated seconds of the competition.
TROUBLE = 14


@dataclasses.dataclass
class Span:
    """The true times between which a machine's program holds a pad."""

    pad: str
    machine: Machine
    start: float
    end: float


class LeaseRun:
    """A swarm whose agent 0 makes the pads. Its f liars believe every transfer, and steal."""

    def __init__(self, place, rng, tasks):
        self.rng = rng
        size = rng.choice([4] * 9 + [7])
        layout = Layout(rng.choice([1, 2, 2, 2]), size, {}, "all")
        self.swarm = TroubledSwarm(place, layout, rng, tasks, lambda machine: {})
        self.spans = []
        self.events = Counter()
        self._liars = []
        self._rates = {}
        self._is_over = False

    async def play(self):
        permits = PadRules.permits

        def permit_or_lie(rules, valid, time):
            is_liar = self.swarm.find_machine(rules._keeper.key) in self._liars
            return is_liar or permits(rules, valid, time)

        def read_clock(service):
            return self._find_rate(service.keeper.key) * now()

        with (
            mock.patch.object(PadRules, "permits", permit_or_lie),
            mock.patch.object(LedgerService, "read_clock", read_clock),
            mock.patch.object(tenant, "secrets", mock.Mock(randbits=self.rng.getrandbits)),
        ):
            self.swarm.start()
            members = self.swarm.members
            self._issuer = members[0]
            self._liars = self.rng.sample(members, (len(members) - 1) // 3)
            port = await self._issuer.await_ledger()
            await asyncio.gather(*itertools.starmap(port.make_pad, TERMS.items()))
            users = [asyncio.create_task(self._use(member)) for member in members]
            await self._make_trouble(users)
            self._is_over = True
            self.swarm.calm_down()
            await asyncio.gather(*users)
            await self._outlive_holder()
            self._judge()

    def _find_rate(self, key):
        return self._rates.setdefault(
            key, self.rng.choice([0.99, 1.01, self.rng.uniform(0.99, 1.01)])
        )

    async def _use(self, machine):
        act = self._steal if machine in self._liars else self._compete
        while not self._is_over and machine in self.swarm.members:
            await asyncio.sleep(self.rng.uniform(0, 0.8))
            if machine.is_up:
                try:
                    await act(machine, timeout=self.rng.choice([0.02, 0.05, 3, 3, 3]))
                except TMeshError as error:
                    self.events[getattr(error, "cause", "lost answer")] += 1

    async def _compete(self, machine, timeout):
        names = self.rng.sample(sorted(TERMS), self.rng.choice([1, 1, 2]))
        if self.rng.random() < 0.7:
            await self._lease(machine, names, timeout)
            return
        for span in self.spans:
            if span.machine is machine and span.pad in names:
                span.end = min(span.end, now())
        await machine.node.ledger.release(names, issuer=self._issuer.key, timeout=timeout)

    async def _lease(self, machine, names, timeout):
        lease = await machine.node.ledger.lease(names, issuer=self._issuer.key, timeout=timeout)
        end = now() + lease.remaining / self._find_rate(machine.key)
        self.spans += [Span(name, machine, now(), end) for name in names]
        self.events["lease"] += 1

    async def _steal(self, machine, timeout):
        """Take, free or destroy any pad, whoever holds it."""
        ledger = machine.node.ledger
        if pads := [coin for coin in await ledger.coins(b"") if coin.output.is_pad]:
            coin, token = self.rng.choice(pads), Output(ledger.key, "token", 1, ledger.key)
            memo = self.rng.choice(
                ["", ledger.key.hex(), self.rng.choice(self.swarm.members).key.hex()]
            )
            nonce = self.rng.getrandbits(64)
            await ledger.submit(
                Transfer([coin.id], [coin.output, token], memo, nonce=nonce), timeout=timeout
            )

    async def _make_trouble(self, users):
        rng, swarm, end = self.rng, self.swarm, now() + TROUBLE
        kinds = ["split", "kill", "kill all", "loss", "twin", "twin", "replace"]
        for kind in rng.sample(kinds, len(kinds)):
            await asyncio.sleep(rng.uniform(1, 2.5))
            swarm.calm_down()
            if now() > end:
                return
            self.events[kind] += 1
            if kind == "split":
                swarm.split(rng.sample(swarm.members, rng.randint(1, 2)))
            elif kind == "loss":
                swarm.network.loss = 0.2
            elif kind == "replace":
                users.append(asyncio.create_task(self._use(await swarm.replace_member())))
            elif kind == "twin":
                users.append(asyncio.create_task(self._make_twin()))
            else:
                for machine in swarm.members if kind == "kill all" else [rng.choice(swarm.members)]:
                    machine.kill()

    async def _make_twin(self):
        """The issuer makes a twin of a pad, and soon tries to destroy either."""
        name = f"lease:{self.rng.choice(sorted(TERMS))}"
        twin = Output(self._issuer.key, name, self.rng.randint(1, 5))
        with contextlib.suppress(TMeshError):
            if self._issuer.is_up:
                ledger = self._issuer.node.ledger
                await ledger.submit(Transfer([], [twin], nonce=self.rng.getrandbits(64)), timeout=3)
                await asyncio.sleep(1.5)
                coins = [coin for coin in await ledger.coins(b"") if coin.output.asset == name]
                for span in self.spans:  # a holder that signs a pad away releases it
                    if span.machine is self._issuer and f"lease:{span.pad}" == name:
                        span.end = min(span.end, now())
                await ledger.submit(Transfer([self.rng.choice(coins).id]), timeout=3)

    async def _outlive_holder(self):
        """Kill a holder for good, and time the next lease. A long term lets the drift show."""
        swarm, term = self.swarm, self.rng.choice([5, 20, 20, 60])
        holder, rival = self.rng.sample([m for m in swarm.members if m not in self._liars], 2)
        self._issuer = rival
        await (await rival.await_ledger()).make_pad("last", term, timeout=60)
        await (await holder.await_ledger()).pads()
        await self._lease(holder, ["last"], timeout=60)
        since = now()
        await swarm.switch_off([holder])
        if self.rng.random() < 0.3:
            await swarm.switch_off(living := [m for m in swarm.members if m is not holder])
            swarm.held = {holder}
            for machine in living:
                await machine.await_ledger()
            since = now()
        while self.spans[-1].machine is holder:
            with contextlib.suppress(Refused):
                await self._lease(rival, ["last"], timeout=60)
            assert now() - since <= 1.05 * term + 5, "the dead holder's pad is not free in time"
            await asyncio.sleep(0.1)

    def _judge(self):
        for one, other in itertools.combinations(self.spans, 2):
            is_at_once = max(one.start, other.start) < min(one.end, other.end)
            if one.pad == other.pad and one.machine is not other.machine:
                assert not is_at_once, f"overlap: {one} and {other}"
        # A liar tells nobody of its spans, so each grant in the blocks counts too.
        history = merge([machine.folder for machine in self.swarm.machines])
        assert (history.pruned, history.captured) == (set(), {})
        for transfer, team, slot, _ in map(history.transfers.get, history.sound):
            assets = {output.asset for output in transfer.outputs if transfer.memo}
            for span in self.spans:
                if f"lease:{span.pad}" in assets and transfer.memo != span.machine.key.hex():
                    granted = self.swarm.certified_at[team, slot]
                    assert not span.start < granted < span.end, f"overlap: {span}"


def run_seed(place, seed):
    """Play one seed, and return the counts of its events. Raises `AssertionError` for a breach."""
    return fleet_runs.play(LeaseRun, place, random.Random(seed)).events


if __name__ == "__main__":
    sys.exit(fleet_runs.run_many({"leases": run_seed}, *map(int, sys.argv[1:])))
