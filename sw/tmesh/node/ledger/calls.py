"""The calls of `node.ledger`."""

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable
from typing import NamedTuple

from tmesh.consensus.wire.curve import is_weak
from tmesh.consensus.wire.encoding import octets
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.encoding import DIGEST_BYTES, normalise_label
from tmesh.node.home import Home
from tmesh.node.ledger.keys import KeyName, find_key, find_payee
from tmesh.node.ledger.payer import Payer
from tmesh.node.ledger.requests import choose_id
from tmesh.node.ledger.service import LedgerService
from tmesh.node.member_names import MemberNames
from tmesh.node.members import Member
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, MayStillCommit, Refused
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import MAX_AMOUNT, Coin, Output, Transfer, split_output_id
from tmesh.payments.wallet import PaymentOrder
from tmesh.support import checks
from tmesh.support.errors import FileError, InvalidInput, LinkError

log = logging.getLogger("tmesh.node")


class Holding(NamedTuple):
    """An owner's total of one asset in one team."""

    issuer: bytes
    asset: str
    team: str
    amount: int


class Ledger:
    """The ledger as the owner of a running node uses it; `tmesh.Node.ledger` returns it::

        await node.ledger.issue(100, "credit")
        receipt = await node.ledger.pay(30, "credit", to=2)

    A call returns a `Receipt` only if its transfer has committed. Otherwise it raises `Refused`
    with the cause, or `MayStillCommit` after its `timeout` or if the node stops. A bad argument
    raises `InvalidInput`.

    An owner or issuer is a member's agent number, `HOST:PORT` or card's name, or any public key.
    """

    def __init__(self, service: LedgerService, home: Home, explain: Callable[[str], str]) -> None:
        self._service = service
        self._keeper = service.keeper
        self._secret = home.secret
        self._members = MemberNames(home.folder)
        self._payer = Payer(service, home.secret)
        self._explain_wait = explain

    @property
    def key(self) -> bytes:
        """The node's public key, which owns its coins and issues its assets."""
        return self._keeper.key

    @property
    def swarm_id(self) -> bytes:
        """The id that `Transfer.sign` needs."""
        return self._keeper.roster.swarm_id

    async def issue(
        self,
        amount: int,
        asset: str,
        *,
        to: KeyName | None = None,
        memo: str = "",
        team: str | None = None,
        id: str | None = None,
        timeout: float | None = None,
    ) -> Receipt:
        """Create an amount of the node's own asset with this name, by default for the node itself.

        `pay` explains the other arguments.
        """
        payee = self.key if to is None else find_payee(to, self._members)
        order = _check_order(PaymentOrder(self.key, asset, amount, payee, memo, team))
        async with self._limit_wait(timeout, call_id := choose_id(id)):
            return await self._payer.issue(order, call_id)

    async def pay(
        self,
        amount: int,
        asset: str,
        to: KeyName,
        *,
        issuer: KeyName | None = None,
        memo: str = "",
        team: str | None = None,
        id: str | None = None,
        timeout: float | None = None,
    ) -> Receipt:
        """Pay from the node's coins. Many calls may run at once.

        Parameters
        ----------
        issuer
            That of the asset. It is needed only if the node has two assets of this name.
        memo
            Up to 255 bytes of public text.
        team
            The prefix of the team that is to keep the payee's output. By default, a member gets it
            in one of its teams, and any other key in the team that pays.
        id
            Calls with one id pay once, also across restarts, and return one receipt. After a
            refusal, such a call tries again. By default, each call gets a new id.
        timeout
            The most seconds to wait.
        """
        issuer_key = b"" if issuer is None else find_key("issuer", issuer, self._members)
        payee = find_payee(to, self._members)
        order = _check_order(PaymentOrder(issuer_key, asset, amount, payee, memo, team))
        async with self._limit_wait(timeout, call_id := choose_id(id)):
            return await self._payer.pay(order, call_id)

    async def balance(self, owner: KeyName | None = None) -> list[Holding]:
        """Return the total of each asset in each team, of the node or an `owner`; see `coins`."""
        return sum_coins(await self.coins(owner))

    async def coins(self, owner: KeyName | None = None) -> list[Coin]:
        """List the unspent outputs of the node or of another `owner`, as this node knows them.

        The owner ``b""`` lists those without an owner. For all but the node's own key, the list
        covers only the node's teams. The call first waits up to 4Δ for blocks on their way.
        """
        if owner is None:
            owner = self.key
        key = b"" if owner in (b"", "") else find_key("owner", owner, self._members)
        teams = self._keeper.roster.list_teams(key)
        if key != self.key and teams and set(teams).isdisjoint(self._keeper.teams):
            raise InvalidInput("owner: it shares no team with this node, so ask its own node")
        self._check_running()
        await self._service.catch_up()
        self._check_running()
        coins = self._service.file.list_coins(key)
        return [coin for coin in coins if key == self.key or coin.output.team in self._keeper.teams]

    async def submit(
        self, transfer: Transfer | SignedTransfer, *, timeout: float | None = None
    ) -> Receipt:
        """Have a block judge a transfer that the application has built.

        The node signs a `Transfer` with its own key, and adds the receipts of inputs from other
        teams. A transfer that has committed before returns its receipt again. A refusal is final
        only if `Refused.may_commit` is false.
        """
        self._check_running()
        entry = self._sign(transfer) if isinstance(transfer, Transfer) else transfer
        if not isinstance(entry, SignedTransfer):
            raise InvalidInput("transfer must be a Transfer, or the result of its method `sign`")
        octets("proofs", entry.proofs)
        try:
            decoded = Transfer.decode(entry.body)
        except InvalidInput as error:
            raise Refused(Cause.MALFORMED, str(error)) from None
        self._check_payees(decoded)
        detail = ""
        try:
            async with self._limit_wait(timeout, None, decoded.team):
                outcome = await self._service.await_verdict(entry, decoded.team)
        except Refused as refusal:  # an earlier call may have listed it
            outcome, detail = refusal.cause, refusal.detail
        if isinstance(outcome, Receipt):
            return outcome
        replica = self._keeper.replicas.get(decoded.team)
        has_failed = replica is not None and replica.state.has_failed(decoded)
        raise Refused(outcome, detail, may_commit=not has_failed and not outcome.is_permanent)

    def receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a transfer that the node knows to have committed, or else None."""
        self._check_running()
        return self._keeper.find_receipt(octets("id", transfer_id, DIGEST_BYTES))

    def watch(self) -> AsyncGenerator[TransferResult, None]:
        """Yield each verdict of the node's teams from now on, and each payment into these teams."""
        return self._service.results.stream()

    def _sign(self, transfer: Transfer) -> SignedTransfer:
        transfer.encode()  # that checks the inputs
        makers = dict.fromkeys(split_output_id(name)[0] for name in transfer.inputs)
        receipts = filter(None, map(self._service.file.find_receipt, makers))
        foreign = [data for data in receipts if Receipt.decode(data).transfer.team != transfer.team]
        return transfer.sign(self.swarm_id, [self._secret], foreign)

    def _check_payees(self, transfer: Transfer) -> None:
        """Refuse to pay a weak key, whose coins are frozen from version 2 on. Version 1 warns."""
        weak = [out.owner for out in transfer.outputs if out.owner and is_weak(out.owner)]
        if not weak or self._keeper.find_receipt(transfer.id):
            return
        reason = f"the owner {weak[0].hex()} is a weak key, which signs nothing in version 2"
        if VERSIONS[self._keeper.roster.version].refuses_weak_keys:
            raise InvalidInput(f"outputs: {reason}")
        log.warning("submit: %s, and for which anybody may sign in version 1", reason)

    def _check_running(self) -> None:
        if self._service.has_stopped:
            raise LinkError("the node is not running")

    @contextlib.asynccontextmanager
    async def _limit_wait(
        self, timeout: float | None, call_id: str | None, team: str | None = None
    ) -> AsyncIterator[None]:
        """Turn each end without a final verdict into `MayStillCommit`."""
        seconds = None if timeout is None else checks.positive("timeout", timeout)
        self._check_running()
        try:
            async with asyncio.timeout(seconds):
                yield
        except MayStillCommit:
            raise
        except TimeoutError:
            cause = self._explain_wait(next(iter(self._keeper.teams), "") if team is None else team)
            raise MayStillCommit(f"no verdict after {seconds:g} s, as {cause}", call_id) from None
        except (LinkError, FileError) as error:
            raise MayStillCommit(str(error), call_id) from error


def sum_coins(coins: Iterable[Coin]) -> list[Holding]:
    """Add up coins by issuer, asset and team."""
    totals = Counter[tuple[bytes, str, str]]()
    for _, output in coins:
        totals[output.issuer, output.asset, output.team] += output.amount
    return [Holding(*asset, amount) for asset, amount in sorted(totals.items())]


def warn_of_lost_coins(leaver: Member, holdings: Iterable[Holding] | None) -> list[str]:
    """Warn of each of the `holdings` of a member that a proposal removes; None means unknown."""
    if holdings is None:
        return [f"the departing member {leaver.address} may own coins in teams without this node"]
    return [
        f"the departing member {leaver.address} owns {holding.amount:,} {holding.asset} of "
        f"{holding.issuer.hex()}, which only its key can spend; pay them on first, or keep the key"
        for holding in holdings
    ]


def _check_order(order: PaymentOrder) -> PaymentOrder:
    """Return an order with its asset's name in NFC. Raises `InvalidInput` for a bad field."""
    try:
        asset = normalise_label(order.asset)
    except InvalidInput as error:
        raise InvalidInput(f"asset: {error}") from None
    amount = checks.integer("amount", order.amount, 1, MAX_AMOUNT)
    output = Output(order.payee, asset, amount, team="" if order.team is None else order.team)
    Transfer([], [output], order.memo).encode()  # that checks the texts
    return order._replace(asset=asset, amount=amount)
