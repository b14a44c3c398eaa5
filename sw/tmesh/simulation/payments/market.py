"""The users of simulated ledgers. They pay, lease pads, and try to spend coins twice."""

import dataclasses
import itertools
import math
import random
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Literal

from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import MAX_ENDS, Coin, Output, Transfer, split_output_id
from tmesh.payments.validity import ValidTransfer
from tmesh.payments.wallet import PaymentOrder, Wallet
from tmesh.simulation.payments.settings import PaymentSettings
from tmesh.simulation.payments.simulation import LedgerSimulation

CURRENCY = "credit"
PAD = "pad"

#: The amount of each first coin.
FIRST_AMOUNT = 100

#: A drone occupies a pad for this long after its lease has committed.
LEASE_SECONDS = 1.5

#: The mean belief of a sensor in the truth.
_SENSOR_BELIEF = 0.8

Purpose = Literal["payment", "lease", "double spend"]


@dataclasses.dataclass
class TransferRequest:
    """A transfer that an agent has submitted, and its verdict. Times are in simulated seconds."""

    purpose: Purpose
    agent: int
    entry: SignedTransfer = dataclasses.field(repr=False)
    transfer: Transfer
    asked_at: float
    #: For a lease: whether the pad was free in truth.
    is_free: bool | None = None
    #: When the agent learnt the verdict, if it has.
    decided_at: float | None = None
    #: Why the transfer has not committed, once it has a verdict.
    cause: Cause | None = None
    #: For a payment: whether it goes beyond the neighbouring teams, and when the coin arrived.
    is_distant: bool = False
    spendable_at: float | None = None

    @property
    def committed_at(self) -> float | None:
        """When the agent learnt of the commit, or None without one."""
        return self.decided_at if self.cause is None else None

    @property
    def is_crossing(self) -> bool:
        """Whether an output goes to another team."""
        return any(output.team != self.transfer.team for output in self.transfer.outputs)


class SimulatedMarket:
    """Makes the requests of the `honest` agents, and implements `LedgerUsers`.

    Each of these agents is a *resident* of one of its teams, which keeps all its coins. So each
    team gets the same load, however many members it shares with others. With `follows_links`,
    a link makes two teams neighbours, and not only a common member.

    Attributes
    ----------
    requests
        All requests so far, and in `pending` those without a verdict.
    skipped
        The number of payments and double spends for which no resident had a free coin.
    on_commit
        Gets each request that commits, with its result.
    """

    def __init__(
        self,
        settings: PaymentSettings,
        simulation: LedgerSimulation,
        signers: Sequence[Signer],
        honest: Sequence[int],
        rng: random.Random,
        *,
        follows_links: bool = False,
    ) -> None:
        self._settings = settings
        self._simulation = simulation
        self._signers = signers
        self._rng = rng
        self._roster = simulation.keepers[0].roster
        self._keys = self._roster.genesis.keys
        self._bank = Signer(0, rng.randbytes(32))
        self._residents = _assign_residents(self._roster, honest)
        self._neighbouring = _find_neighbouring(self._roster, list(self._residents), follows_links)
        #: The payments whose coins have not arrived, by payee and transfer id.
        self._underway: dict[tuple[int, bytes], TransferRequest] = {}
        self._reserved = set[bytes]()
        self._occupied_until = dict.fromkeys(self._residents, -math.inf)
        self._pads: dict[str, Coin] = {}
        self._is_free: dict[bytes, bool] = {}
        self.requests: list[TransferRequest] = []
        self.pending: dict[tuple[int, SignedTransfer], TransferRequest] = {}
        self.skipped = 0
        self.on_commit: Callable[[TransferRequest, TransferResult], None] = lambda *_: None

    def issue_coins(self, team: str) -> list[SignedTransfer]:
        """Return the transfers by which a bank creates a team's first coins, and its pad."""
        bank = self._bank.public
        outputs = [
            Output(bank, CURRENCY, FIRST_AMOUNT, self._keys[agent], team)
            for agent in self._residents.get(team, ())
            for _ in range(self._settings.coins)
        ]
        batches = [outputs[start : start + MAX_ENDS] for start in range(0, len(outputs), MAX_ENDS)]
        issues = [Transfer([], batch, nonce=n, team=team) for n, batch in enumerate(batches)]
        if self._settings.leases:
            issues.append(Transfer([], [Output(bank, PAD, 1, team=team)], team=team))
            [self._pads[team]] = issues[-1].list_coins()
        return [issue.sign(self._roster.swarm_id, [self._bank.secret]) for issue in issues]

    def start(self) -> None:
        """Schedule the requests. Those of one team and purpose come at even intervals."""
        settings = self._settings
        for team in self._residents:
            for rate, request in (settings.load, self._pay), (settings.leases, self._lease):
                if rate:
                    times = itertools.count(self._rng.random() / rate, 1 / rate)
                    self._schedule(times, partial(request, team))
        for _ in range(settings.double_spends if self._residents else 0):
            self._schedule(iter([self._rng.random() * settings.duration]), self._spend_twice)

    def repeat_requests(self, agent: int) -> None:
        """Submit the pending requests of an agent again, since a restart has emptied its queue."""
        for request in list(self.pending.values()):
            if request.agent == agent:
                self._submit(request)

    def believe(self, valid: ValidTransfer) -> float:
        if (is_free := self._is_free.get(valid.id)) is None:
            return 1.0
        mean = _SENSOR_BELIEF if is_free else 1 - _SENSOR_BELIEF
        return min(max(self._rng.gauss(mean, self._settings.sensor_noise), 0.0), 1.0)

    def note_result(self, agent: int, result: TransferResult) -> None:
        if result.cause is None:
            self.note_receipt(agent, result.entry.id)
        if (request := self.pending.get((agent, result.entry))) is None:
            return
        self._close(request, result.cause)
        if result.cause is None:
            if request.purpose == "lease":
                [self._pads[request.transfer.team]] = request.transfer.list_coins()
                self._occupied_until[request.transfer.team] = self._now + LEASE_SECONDS
            self.on_commit(request, result)

    def note_receipt(self, agent: int, transfer_id: bytes) -> None:
        """Hear that an agent's wallet has got its outputs of a transfer."""
        if request := self._underway.pop((agent, transfer_id), None):
            request.spendable_at = self._now

    @property
    def _now(self) -> float:
        return self._simulation.network.now

    def _schedule(self, times: Iterator[float], request: Callable[[], None]) -> None:
        def ask() -> None:
            request()
            self._schedule(times, request)

        if (time := next(times, math.inf)) < self._settings.duration:
            self._simulation.call_later(max(time - self._now, 0), ask)

    # The three purposes

    def _pay(self, team: str) -> None:
        if (owner := self._draw_owner(team)) is None:
            return
        payer, coins = owner
        target = self._draw_target(team)
        payee = self._rng.choice([a for a in self._residents[target] if a != payer] or [payer])
        amount = self._rng.randint(1, sum(coin.output.amount for coin in coins[:2]))
        order = PaymentOrder(self._bank.public, CURRENCY, {self._keys[payee]: amount}, team=target)
        keeper, secret = self._simulation.keepers[payer], self._signers[payer].secret
        wallet = Wallet(keeper, secret, partial(self._rng.getrandbits, 64))
        wallet.reserved = self._reserved
        try:
            entry = wallet.plan_payment(order).payment
        except Refused:  # a very large team's receipts fit no entry
            entry = None
        if entry is None:
            self.skipped += 1
        else:
            request = self._ask("payment", payer, entry)
            request.is_distant = target not in (team, *self._neighbouring[team])
            self._underway[payee, entry.id] = request

    def _lease(self, team: str) -> None:
        agent = self._rng.choice(self._residents[team])
        pad = self._pads[team]
        nonce = self._rng.getrandbits(64)
        lease = Transfer([pad.id], [pad.output], f"leased to {agent}", nonce=nonce, team=team)
        self._is_free[lease.id] = self._now >= self._occupied_until[team]
        self._ask("lease", agent, lease.sign(self._roster.swarm_id))

    def _spend_twice(self) -> None:
        """Let an owner hand two transfers of one coin to their payees, who both submit them."""
        team = self._rng.choice(list(self._residents))
        if (owner := self._draw_owner(team)) is None:
            return
        cheat, (coin, *_) = owner
        receipt = self._simulation.keepers[cheat].store.find_receipt(split_output_id(coin.id)[0])
        others = [agent for agent in self._residents[team] if agent != cheat]
        for nonce, payee in enumerate(self._rng.sample(others if others[1:] else [cheat] * 2, 2)):
            output = coin.output._replace(owner=self._keys[payee])
            entry = Transfer([coin.id], [output], nonce=nonce, team=team).sign(
                self._roster.swarm_id, [self._signers[cheat].secret], filter(None, [receipt])
            )
            self._ask("double spend", payee, entry)

    def _draw_owner(self, team: str) -> tuple[int, list[Coin]] | None:
        """Return a random resident with its free coins, the largest first, or skip the request."""
        residents = self._residents[team]
        for agent in self._rng.sample(residents, len(residents)):
            keeper = self._simulation.keepers[agent]
            owned = keeper.store.list_own_coins(self._bank.public, CURRENCY, keeper.roster.prefixes)
            if coins := [coin for coin in owned if coin.id not in self._reserved]:
                return agent, coins
        self.skipped += 1
        return None

    def _draw_target(self, team: str) -> str:
        """Return the payee's team. That is the payer's `team`, if the drawn kind does not exist."""
        share = self._rng.random()
        if share < self._settings.crossing:
            return self._rng.choice(self._neighbouring[team] or [team])
        if share < self._settings.crossing + self._settings.distant:
            near = {team, *self._neighbouring[team]}
            return self._rng.choice([t for t in self._residents if t not in near] or [team])
        return team

    # Requests

    def _ask(self, purpose: Purpose, agent: int, entry: SignedTransfer) -> TransferRequest:
        transfer, is_free = Transfer.decode(entry.body), self._is_free.get(entry.id)
        request = TransferRequest(purpose, agent, entry, transfer, self._now, is_free)
        self.requests.append(request)
        self.pending[agent, entry] = request
        self._reserved.update(transfer.inputs)
        self._submit(request)
        return request

    def _submit(self, request: TransferRequest) -> None:
        try:
            self._simulation.submit(request.agent, request.entry, request.transfer.team)
        except Refused as refusal:
            self._close(request, refusal.cause)

    def _close(self, request: TransferRequest, cause: Cause | None) -> None:
        del self.pending[request.agent, request.entry]
        request.decided_at = self._now
        request.cause = cause
        if cause is not None and request.purpose == "payment":
            self._reserved.difference_update(request.transfer.inputs)


def _find_neighbouring(
    roster: SwarmRoster, teams: Sequence[str], follows_links: bool
) -> dict[str, list[str]]:
    """Return for each of some `teams` those that share a member, or also a link."""
    neighbouring = {}
    for team in teams:
        reach = members = roster.teams[team].members
        for agent in bits(members) if follows_links else ():
            reach |= roster.genesis.neighbours[agent]
        neighbouring[team] = [t for t in teams if t != team and roster.teams[t].members & reach]
    return neighbouring


def _assign_residents(roster: SwarmRoster, agents: Sequence[int]) -> dict[str, list[int]]:
    """Spread agents evenly over their teams. A team without a resident gets no entry."""
    choices = {agent: roster.list_teams(roster.genesis.keys[agent]) for agent in agents}
    residents = {team: list[int]() for team in roster.teams}
    for agent in sorted(agents, key=lambda agent: len(choices[agent])):
        if choices[agent]:
            residents[min(choices[agent], key=lambda team: len(residents[team]))].append(agent)
    return {team: own for team, own in residents.items() if own}
