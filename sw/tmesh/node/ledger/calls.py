"""The calls of `node.ledger`."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable
from functools import partial
from pathlib import Path
from typing import overload

from tmesh.consensus.wire.curve import is_weak
from tmesh.consensus.wire.encoding import octets
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.encoding import MAX_LABEL_BYTES, normalise_label
from tmesh.node.home import Home
from tmesh.node.ledger.commands import PAGE_ROWS
from tmesh.node.ledger.keys import KeyName, Payees, find_key, find_payee, list_pairs
from tmesh.node.ledger.listings import HistoryPage, LedgerRows
from tmesh.node.ledger.offline import back_up_ledger
from tmesh.node.ledger.payer import Payer
from tmesh.node.ledger.reader import LedgerReader
from tmesh.node.ledger.requests import check_id, choose_id
from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.tenant import PadName, Tenant
from tmesh.node.ledger.terms import Lease, check_payment, name_pads
from tmesh.node.ledger.waits import await_verdict, catch_up, run_call, run_query
from tmesh.node.member_names import MemberNames
from tmesh.payments.account import Cursor, HistoryRow
from tmesh.payments.account import Holding as Holding
from tmesh.payments.leases import Pad
from tmesh.payments.receipts import Receipt, find_input_receipts
from tmesh.payments.refusals import Cause, MayStillCommit, Refused
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import MAX_AMOUNT, Coin, Transfer, encode_text
from tmesh.payments.wallet import MAX_PAYEES, PaymentOrder
from tmesh.support import checks
from tmesh.support.errors import FileError, InvalidInput, LinkError

log = logging.getLogger("tmesh.node")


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
        self._folder = home.folder
        self._reader = LedgerReader(service)
        self._payer = Payer(service, home.secret)
        self._tenant = Tenant(service, home.secret)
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
        order = _check_order(self.key, _check_asset(asset), {payee: amount}, memo, team)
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
            That of the asset. By default, it is this node.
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
        payees = {find_payee(to, self._members): amount}
        return await self._pay(payees, asset, issuer, memo, team, id, timeout)

    async def pay_many(
        self,
        payees: Payees,
        asset: str,
        *,
        issuer: KeyName | None = None,
        memo: str = "",
        team: str | None = None,
        id: str | None = None,
        timeout: float | None = None,
    ) -> Receipt:
        """Pay up to 15 payees by one transfer, so that either all get their amount or none.

        `payees` maps each payee to its amount, or lists such pairs. No key may come twice, and
        the order does not matter. `pay` explains the other arguments, which hold for all payees.
        """
        pairs = list_pairs(payees)
        if not 1 <= len(pairs) <= MAX_PAYEES:
            raise InvalidInput(f"payees: give 1 to {MAX_PAYEES} of them, not {len(pairs):,}")
        amounts: dict[bytes, int] = {}
        for name, amount in pairs:
            if (key := find_payee(name, self._members, "payees")) in amounts:
                raise InvalidInput(f"payees: the key {key.hex()} comes twice; add up its amounts")
            amounts[key] = amount
        return await self._pay(amounts, asset, issuer, memo, team, id, timeout)

    async def lookup(self, id: str) -> Receipt | None:
        """Return the receipt of the payment or issue with this `id`. It never pays.

        None means that no transfer of this id has committed, or ever can. Raises `MayStillCommit`
        if that is still open, or if the node may lack blocks.
        """
        look_up = partial(self._payer.look_up, check_id(id))
        with contextlib.suppress(MayStillCommit):
            if receipt := await run_query(self._service, look_up):
                return receipt
        doubts = await catch_up(self._service, spares_judge=True)
        if (receipt := await run_query(self._service, look_up)) is None and doubts:
            raise MayStillCommit(f"the node knows no commit, but {doubts[0]}", id)
        return receipt

    async def balance(
        self,
        owner: KeyName | None = None,
        *,
        asset: str | None = None,
        issuer: KeyName | None = None,
    ) -> LedgerRows[Holding]:
        """Return the total of each asset in each team, of the node or an `owner`; see `coins`.

        `asset` and `issuer` select some rows. Anybody can send a node ever more assets.
        """
        spelling = None if asset is None else _check_spelling(asset)
        issuer_key = None if issuer is None else find_key("issuer", issuer, self._members)
        return await self._reader.list_holdings(self._find_owner(owner), spelling, issuer_key)

    async def coins(self, owner: KeyName | None = None) -> LedgerRows[Coin]:
        """List the unspent outputs of the node or of another `owner`, as this node knows them.

        The owner ``b""`` lists those without an owner. For all but the node's own key, the list
        covers only the node's teams. The call first waits up to 4Δ for blocks on their way.
        """
        return await self._reader.list_coins(self._find_owner(owner))

    async def history(self, after: str | None = None, *, limit: int = PAGE_ROWS) -> HistoryPage:
        """List up to `limit` of the node's incoming and outgoing payments, the oldest first.

        `after` is the cursor of the last row or page that the caller has, or "0" for the start.
        Raises `InvalidInput` if it does not fit this node's history, as after a restore.
        """
        return await self._reader.read_page(Cursor.parse(after), limit)

    async def submit(
        self, transfer: Transfer | SignedTransfer, *, timeout: float | None = None
    ) -> Receipt:
        """Have a block judge a transfer that the application has built.

        The node signs a `Transfer` with its own key, and adds the receipts of inputs from other
        teams. A transfer that has committed before returns its receipt again. A refusal is final
        only if `Refused.may_commit` is false.
        """
        self._service.check_running()
        if isinstance(transfer, Transfer):
            transfer = await run_query(self._service, partial(self._sign, transfer))
        if not isinstance(transfer, SignedTransfer):
            raise InvalidInput("transfer must be a Transfer, or the result of its method `sign`")
        octets("proofs", transfer.proofs)
        try:
            decoded = Transfer.decode(transfer.body)
        except InvalidInput as error:
            raise Refused(Cause.MALFORMED, str(error)) from None
        async with self._limit_wait(timeout, None, decoded.team):
            return await run_call(self._service, partial(self._submit, transfer, decoded))

    async def make_pad(
        self, name: str, term: int, *, team: str | None = None, timeout: float | None = None
    ) -> Receipt:
        """Make a pad that a member can lease for `term` seconds at a time, unless it exists.

        Raises `InvalidInput` if it exists with another term. `lease` explains `team`.
        """
        (pad,) = self._name_pads([name], None, team)
        term = checks.integer("term", term, 1, MAX_AMOUNT)
        async with self._limit_wait(timeout, None, pad.team):
            transfer = await run_call(self._service, partial(self._tenant.plan_pad, pad, term))
            return await self.submit(transfer)

    async def remove_pad(
        self, name: str, *, team: str | None = None, timeout: float | None = None
    ) -> None:
        """Destroy one of the node's own pads, if it exists. Raises `Refused` while it is held."""
        (pad,) = self._name_pads([name], None, team)
        async with self._limit_wait(timeout, None, pad.team):
            await run_call(self._service, partial(self._tenant.remove, pad))

    async def lease(
        self,
        pads: str | Iterable[str],
        *,
        issuer: KeyName | None = None,
        team: str | None = None,
        payment: Transfer | None = None,
        timeout: float | None = None,
    ) -> Lease:
        """Take or renew one pad, or up to 15 at once, either all or none.

        The node holds them while the result's `remaining` is positive. Raises `Refused` with the
        cause `held` if another member holds one. A failed renewal leaves the old term as it is.

        Parameters
        ----------
        issuer
            The pads' maker, by default this node.
        team
            The prefix of the team that keeps them. Only a node in several teams needs it.
        payment
            Further inputs and outputs, such as a fee, which commit only together with the lease.
        """
        names = self._name_pads(pads, issuer, team)
        if payment is not None:
            self._check_payees(check_payment(payment))
        async with self._limit_wait(timeout, None, names[0].team):
            take = partial(self._tenant.take, names, payment or Transfer())
            return await run_call(self._service, take)

    async def release(
        self,
        pads: str | Iterable[str],
        *,
        issuer: KeyName | None = None,
        team: str | None = None,
        timeout: float | None = None,
    ) -> Receipt | None:
        """Give pads back, and return the receipt, or None if the node had none of them.

        Each `Lease` with one of the pads ends as this call begins, however the call ends. A name
        without any pad is refused as `no-pad`, unless another pad has been released.
        """
        names = self._name_pads(pads, issuer, team)
        async with self._limit_wait(timeout, None, names[0].team):
            return await run_call(self._service, partial(self._tenant.release, names))

    async def pads(self) -> LedgerRows[Pad]:
        """List the pads of the node's teams, with their holders. Only a `Lease` gives a right."""
        return await self._reader.list_pads()

    def receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a transfer that the node knows to have committed, or else None.

        The first 8 bytes of the id suffice. Any thread may call this, such as a judge's.
        """
        self._service.check_running()
        return self._reader.find_receipt(transfer_id)

    async def deposit(self, receipt: Receipt) -> None:
        """Tell the node of a payment to its key, which committed in a team that it does not follow.

        The node then fetches that team's blocks, and can spend the coins. Raises `InvalidInput` if
        the receipt is false, or pays nothing to the node. A repetition changes nothing.
        """
        if not isinstance(receipt, Receipt):
            raise InvalidInput("receipt must be a Receipt; `Receipt.decode` reads its bytes")
        await run_query(self._service, partial(self._keeper.deposit, receipt))
        self._service.file.commit()
        self._service.plan_step()

    @overload
    def watch(self, after: None = None) -> AsyncGenerator[TransferResult]: ...

    @overload
    def watch(self, after: str) -> AsyncGenerator[HistoryRow]: ...

    def watch(self, after: str | None = None) -> AsyncGenerator[TransferResult | HistoryRow]:
        """Yield each verdict of the node's teams from this call on, and each payment into them.

        With a cursor `after`, yield the rows of `history` instead: first the stored ones, and then
        each new one, without a gap or a repeat.
        """
        if after is None:
            return self._service.events.results.stream()
        return self._reader.follow_history(Cursor.parse(after))

    async def backup(self, file: str | Path) -> None:
        """Copy the node's ledger into one `file`, which `tmesh.merge` also reads."""
        self._service.check_running()
        await asyncio.to_thread(back_up_ledger, self._folder, file)

    async def _pay(
        self,
        payees: dict[bytes, int],
        asset: str,
        issuer: KeyName | None,
        memo: str,
        team: str | None,
        call_id: str | None,
        timeout: float | None,
    ) -> Receipt:
        issuer_key = b"" if issuer is None else find_key("issuer", issuer, self._members)
        order = _check_order(issuer_key, _check_spelling(asset), payees, memo, team)
        async with self._limit_wait(timeout, call_id := choose_id(call_id)):
            return await self._payer.pay(order, call_id)

    async def _submit(self, entry: SignedTransfer, transfer: Transfer) -> Receipt:
        self._check_payees(transfer)
        detail = ""
        try:
            outcome = await await_verdict(self._service, entry, transfer.team)
        except Refused as refusal:  # an earlier call may have listed it
            outcome, detail = refusal.cause, refusal.detail
        if isinstance(outcome, Receipt):
            return outcome
        is_final = self._keeper.has_failed(transfer) or outcome.is_permanent
        raise Refused(outcome, detail, may_commit=not is_final)

    def _name_pads(self, pads: object, issuer: KeyName | None, team: str | None) -> list[PadName]:
        key = self.key if issuer is None else find_key("issuer", issuer, self._members)
        teams = self._keeper.teams
        if team is None and len(teams) == 1:
            team = teams[0]
        if team is None or team not in teams:
            raise InvalidInput(f"team: a pad needs one of this node's teams, which are {teams}")
        return [PadName(key, asset, team) for asset in name_pads(pads)]

    def _find_owner(self, owner: KeyName | None) -> bytes:
        if owner is None:
            return self.key
        key = b"" if owner in (b"", "") else find_key("owner", owner, self._members)
        teams = self._keeper.roster.list_teams(key)
        if key != self.key and teams and set(teams).isdisjoint(self._keeper.teams):
            raise InvalidInput("owner: it shares no team with this node, so ask its own node")
        return key

    def _sign(self, transfer: Transfer) -> SignedTransfer:
        transfer.encode()  # that checks the inputs
        receipts = find_input_receipts(
            transfer.inputs, transfer.team, self._service.file.find_receipt
        )
        return transfer.sign(self.swarm_id, [self._secret], receipts)

    def _check_payees(self, transfer: Transfer) -> None:
        """Refuse to pay a weak key, whose coins are frozen from version 2 on. Version 1 warns."""
        weak = [out.owner for out in transfer.outputs if out.owner and is_weak(out.owner)]
        if not weak or self._keeper.find_receipt(transfer.id):
            return
        reason = f"the owner {weak[0].hex()} is a weak key, which signs nothing in version 2"
        if VERSIONS[self._keeper.roster.version].refuses_weak_keys:
            raise InvalidInput(f"outputs: {reason}")
        log.warning("submit: %s, and for which anybody may sign in version 1", reason)

    @contextlib.asynccontextmanager
    async def _limit_wait(
        self, timeout: float | None, call_id: str | None, team: str | None = None
    ) -> AsyncIterator[None]:
        """Turn each end without a final verdict into `MayStillCommit`."""
        seconds = None if timeout is None else checks.positive("timeout", timeout)
        self._service.check_running()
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


def _check_asset(asset: object) -> str:
    """Return the name of a new asset in NFC. Raises `InvalidInput` for a bad one."""
    try:
        return normalise_label(asset)
    except InvalidInput as error:
        raise InvalidInput(f"asset: {error}") from None


def _check_spelling(asset: str) -> str:
    """Return an asset's name as it is given, if a coin can have that, and else in NFC."""
    try:
        encode_text("asset", asset, 1, MAX_LABEL_BYTES)
    except InvalidInput:
        return _check_asset(asset)
    return asset


def _check_order(
    issuer: bytes, asset: str, payees: dict[bytes, int], memo: str, team: str | None
) -> PaymentOrder:
    """Return an order with plain integers as its amounts. Raises `InvalidInput` for a bad field."""
    amounts = {key: checks.integer("amount", each, 1, MAX_AMOUNT) for key, each in payees.items()}
    if sum(amounts.values()) > MAX_AMOUNT:  # merges could not gather more into one coin
        raise InvalidInput(f"payees: their amounts must add up to at most {MAX_AMOUNT}")
    encode_text("team", "" if team is None else team)
    encode_text("memo", memo)
    return PaymentOrder(issuer, asset, amounts, memo, team)
