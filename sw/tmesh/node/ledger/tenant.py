"""Takes and releases pads for a node. `tmesh.payments.leases` has the rules that members apply."""

import itertools
import secrets
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.settler import NotListed, Settler
from tmesh.node.ledger.terms import Lease, Terms
from tmesh.node.ledger.waits import catch_up
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.transfers import Coin, Output, Transfer, split_output_id
from tmesh.payments.wallet import PaymentOrder, Wallet
from tmesh.support.errors import InvalidInput

#: A signature counts only if a transfer needs it. So each lease spends or issues a coin of this
#: asset of the holder.
TOKEN = "lease token"


class PadName(NamedTuple):
    """All that identifies a pad."""

    issuer: bytes
    asset: str
    team: str


class Tenant:
    """Signs the leases of the node whose ledgers `service` runs, and whose key is `secret`."""

    def __init__(self, service: LedgerService, secret: bytes) -> None:
        self._service = service
        self._keeper = service.keeper
        self._wallet = Wallet(service.keeper, secret, partial(secrets.randbits, 64))
        self._settler = Settler(service, self._wallet.reserved)
        self._terms = Terms()
        service.call_at_stop(self._terms.end)

    async def plan_pad(self, name: PadName, term: int) -> Transfer:
        """Return the transfer that makes one of the node's own pads, or that last made it."""
        await catch_up(self._service)
        keeper = self._keeper
        for coin in keeper.store.find_pads(*name):
            if coin.output.amount != term:
                raise InvalidInput(f"term: the pad exists with {coin.output.amount} s; remove it")
            if receipt := keeper.find_receipt(split_output_id(coin.id)[0]):
                return receipt.transfer
        # A repetition signs the same transfer, so no lost answer can make a twin.
        pad = Output(name.issuer, name.asset, term, team=name.team)
        transfers = (Transfer([], [pad], nonce=n, team=name.team) for n in itertools.count())
        return next(each for each in transfers if not keeper.find_receipt(each.id))

    async def take(self, names: Sequence[PadName], payment: Transfer) -> Lease:
        """Take or renew all pads or none, together with the ends of `payment`. Raises `Refused`."""
        while self._terms.has_release(releases := self._terms.count_releases(names)):
            await self._service.events.await_change()
        failures = 0
        while True:
            pads = await self._await_available(names, payment)
            ends = self._service.read_clock() + min(pad.output.amount for pad in pads)
            if receipt := await self._hand_over(pads, self._keeper.key.hex(), payment, failures):
                return self._terms.grant(releases, Lease(receipt, ends, self._service.read_clock))
            failures += 1

    async def release(self, names: Sequence[PadName]) -> Receipt | None:
        """Free those pads that name this node as their holder. Return None if none does.

        It then raises `Refused` if a name has no pad, since the caller may have meant another.
        """
        with self._terms.releasing(names):
            is_fresh = not await catch_up(self._service)
            for failures in itertools.count():
                coins = (coin for name in names for coin in self._keeper.store.find_pads(*name))
                rules, key = self._service.pads, self._keeper.key
                if not (own := [coin for coin in coins if rules.find_last_holder(coin) == key]):
                    break
                if receipt := await self._hand_over(own, "", Transfer(), failures):
                    return receipt
        for name in names:
            if is_fresh and not self._keeper.store.find_pads(*name):
                raise self._refuse_name(name, "none")
        return None

    async def remove(self, name: PadName) -> None:
        """Destroy one of the node's own pads, and its twins. Raises `Refused` if one is held."""
        with self._terms.releasing([name]):
            await catch_up(self._service)
            while coins := self._keeper.store.find_pads(*name):
                free = min(coins, key=self._measure_wait)
                self._check_free(free)
                await self._settle(name.team, [free.id], [], "", failures=0)

    async def _await_available(self, names: Sequence[PadName], payment: Transfer) -> list[Coin]:
        """Return the pads that the node may take. Only a fresh ledger can refuse them."""
        is_fresh = False
        while True:
            try:
                return self._find_available(names, payment)
            except Refused:  # the block that frees or makes a pad may be on its way
                if is_fresh:
                    raise
            if not (is_fresh := not await catch_up(self._service)):
                await self._service.events.await_change()

    def _find_available(self, names: Sequence[PadName], payment: Transfer) -> list[Coin]:
        if self._keeper.replicas[names[0].team].state.list_spent(payment):
            raise Refused(Cause.SPENT_INPUT, "it is an input of the payment")
        pads = []
        for name in names:
            if len(coins := self._keeper.store.find_pads(*name)) != 1:
                raise self._refuse_name(name, "several" if coins else "none")
            self._check_free(coins[0])
            pads += coins
        return pads

    def _refuse_name(self, name: PadName, made: str) -> Refused:
        if name.issuer != self._keeper.key:
            return Refused(Cause.NO_PAD, f"{name.issuer.hex()} has {made} of {name.asset!r}")
        advice = "for another member's pad, give its --issuer"
        return Refused(Cause.NO_PAD, f"this node has {made} of {name.asset!r}; {advice}")

    def _measure_wait(self, coin: Coin) -> float:
        """Return the seconds until this node may take a pad."""
        pad = self._service.pads.describe(coin, self._service.read_clock())
        return 0.0 if pad.holder == self._keeper.key else pad.free_in

    def _check_free(self, coin: Coin) -> None:
        if seconds := self._measure_wait(coin):
            raise Refused(Cause.HELD, f"{coin.output.asset!r} may be free in {seconds:.1f} s")

    async def _hand_over(
        self, pads: Sequence[Coin], memo: str, payment: Transfer, failures: int
    ) -> Receipt | None:
        """Make some pads again with a memo. A lease keeps its token, and a release burns it."""
        key, team = self._keeper.key, pads[0].output.team
        tokens = self._keeper.store.list_own_coins(key, TOKEN, [team], self._wallet.reserved)
        spent = list(itertools.islice(tokens, 1))
        made = [Output(key, TOKEN, 1, key, team)] if memo or not spent else []
        inputs = [*(coin.id for coin in (*pads, *spent)), *payment.inputs]
        outputs = [*(pad.output for pad in pads), *made, *payment.outputs]
        return await self._settle(team, inputs, outputs, memo, failures)

    async def _settle(
        self,
        team: str,
        inputs: Sequence[bytes],
        outputs: Sequence[Output],
        memo: str,
        failures: int,
    ) -> Receipt | None:
        """Sign a transfer with a fresh nonce. Return None if another must take its place."""
        order = PaymentOrder(b"", "", {}, memo, failures=failures)
        try:
            return await self._settler.settle(self._wallet.sign(team, inputs, outputs, order))
        except NotListed as failure:
            raise failure.refusal from None
