"""Judges wallets by their answers alone, against a model of balances and against the merge.

The model adds up the payments that the callers have ordered. It shares no code with the wallet.
Each breach names its rule, as docs/ledger.md has it in bold.
"""

import dataclasses
from collections import Counter, defaultdict
from typing import NamedTuple

from tmesh.payments import MayStillCommit, Receipt, Refused

THREE_ENDS = "Three ends"
PAYS_ONCE = "One id pays once"
SAME_PAYMENT = "Same payment"
MISSES_NOTHING = "A payee misses nothing"
ENOUGH_FUNDS = "No false lack of funds"
SPENDABLE = "Each known coin can be spent"
#: The promises of docs/ledger.md, such as that no output is spent twice.
PROMISES = "Promises"


class Breach(NamedTuple):
    rule: str
    detail: str


class Order(NamedTuple):
    """A payment, however a call may spell it. The memo starts with its invoice's name and a `;`."""

    is_issue: bool
    payer: bytes
    payee: bytes
    issuer: bytes
    asset: str
    amount: int
    memo: str
    #: The team that is to keep the payee's output, or None for any.
    team: str | None = None
    #: The further payees of `pay_many`, each as a key and its amount.
    others: tuple = ()

    @property
    def shares(self):
        """The amount of each payee."""
        return {self.payee: self.amount, **dict(self.others)}

    @property
    def outflow(self):
        """The amount that goes to other keys than the payer's."""
        return sum(amount for payee, amount in self.shares.items() if payee != self.payer)

    def is_met_by(self, transfer):
        """Tell whether a transfer pays exactly this, and returns all else to the payer."""
        count = len(self.shares)
        paid, change = transfer.outputs[:count], transfer.outputs[count:]
        return (
            {output.owner: output.amount for output in paid} == self.shares
            and all(output[:2] == (self.issuer, self.asset) for output in paid)
            and all(self.team in (None, output.team) for output in paid)
            and (transfer.memo, not transfer.inputs) == (self.memo, self.is_issue)
            and all(output.owner == self.payer for output in change)
        )


@dataclasses.dataclass
class Call:
    """One call that pays or issues, or of `lookup` if it has no `order`. Times are simulated."""

    order: Order | None
    began: float
    ended: float | None = None
    #: The result or the error. A caller whose node was killed knows as much as after a timeout.
    outcome: object = dataclasses.field(default_factory=lambda: MayStillCommit("no answer"))

    @property
    def is_final_no(self):
        """Whether the answer says that no transfer of the id can still commit."""
        is_refused = isinstance(self.outcome, Refused)
        return self.outcome is None or (is_refused and not self.outcome.may_commit)

    @property
    def cause(self):
        return self.outcome.cause if isinstance(self.outcome, Refused) else None

    def __str__(self):
        what = "lookup" if self.order is None else f"the call for {self.order.amount}"
        outcome = "a receipt" if isinstance(self.outcome, Receipt) else repr(str(self.outcome))
        return f"{what} from {self.began:.3f} s to {self.ended:.3f} s ends with {outcome}"


@dataclasses.dataclass
class Invoice:
    """All calls of one payer with one id. Different payers use equal ids, but no equal `name`."""

    name: str
    payer: bytes
    id: str
    #: Further causes for which a call may be refused, such as `disbelieved` if a judge doubts it.
    excuses: tuple = ()
    calls: list = dataclasses.field(default_factory=list)

    @property
    def orders(self):
        return list(dict.fromkeys(call.order for call in self.calls if call.order))

    @property
    def receipts(self):
        return [call.outcome for call in self.calls if isinstance(call.outcome, Receipt)]


class Payment(NamedTuple):
    """An order that has committed, with the merge's account of that."""

    order: Order
    id: bytes
    team: str
    height: int
    certified_at: float


class WalletOracle:
    """Collects what the callers see, and lists the `breaches` once it gets the merge."""

    def __init__(self):
        self.invoices = []
        self.breaches = []
        #: By key: the rows that a follower of `watch` has got, each with its time.
        self.followed = defaultdict(list)
        #: The payments that have committed. `check_calls` finds them.
        self.payments = []

    def report(self, rule, detail):
        self.breaches.append(Breach(rule, detail))

    # Calls

    def check_calls(self, merged, certified_at, present):
        """Compare all answers with the merge. `present` has the keys of the present members."""
        if merged.pruned or merged.unfounded or merged.captured or merged.unlisted:
            self.report(PROMISES, f"the merge finds a fault: {merged.to_dict()}")
        commits = defaultdict(list)
        for transfer_id, commit in merged.transfers.items():
            commits[commit.transfer.memo.partition(";")[0]].append((transfer_id, commit))
        for invoice in self.invoices:
            payments = []
            for transfer_id, (transfer, team, slot, height) in commits[invoice.name]:
                if orders := [order for order in invoice.orders if order.is_met_by(transfer)]:
                    time = certified_at[team, slot]
                    payments.append(Payment(orders[0], transfer_id, team, height, time))
                else:
                    self.report(SAME_PAYMENT, f"{invoice.name}: no call has ordered {transfer}")
            self.payments += payments
            self._check_receipts(invoice, payments, is_settled=invoice.payer in present)
            for payment in payments:
                self._check_refusals(invoice, payment)
        for invoice in self.invoices:
            self._check_causes(invoice)
        self._check_outputs(merged)

    def _check_receipts(self, invoice, payments, is_settled):
        """The id has at most one commit, and each receipt is of that commit and of its call."""
        committed, told = {each.id for each in payments}, {each.id for each in invoice.receipts}
        if len(committed) > 1:
            self.report(PAYS_ONCE, f"{invoice.name} has {len(committed)} commits")
        elif told - committed:
            self.report(THREE_ENDS, f"{invoice.name} has a receipt that the merge lacks")
        elif is_settled and committed - told:
            self.report(THREE_ENDS, f"{invoice.name} has committed, and no call says so")
        for call in invoice.calls:
            is_paid = call.order and isinstance(call.outcome, Receipt)
            if is_paid and not call.order.is_met_by(call.outcome.transfer):
                self.report(SAME_PAYMENT, f"{invoice.name}: {call} of another payment")

    def _check_refusals(self, invoice, payment):
        """After a final refusal, only a later call can pay. After a commit, its call is paid."""
        tries = [call.began for call in invoice.calls if call.order == payment.order]
        for call in invoice.calls:
            if not call.is_final_no:
                continue
            if call.ended < payment.certified_at:
                is_true = any(call.ended <= began <= payment.certified_at for began in tries)
            else:
                is_true = call.cause == "id-reused" and call.order != payment.order
            if not is_true:
                commit = f"it commits at {payment.certified_at:.3f} s"
                self.report(THREE_ENDS, f"{invoice.name}: {call}, but {commit}")

    def _check_causes(self, invoice):
        """Each refusal has a true cause, and each error that leaves a doubt names the id."""
        for call in invoice.calls:
            error = call.outcome
            if isinstance(error, Refused) and error.may_commit and error.id != invoice.id:
                self.report(THREE_ENDS, f"{invoice.name}: {call}, which lacks the id")
            # Calls that wait together share a refusal, so any order so far may be its reason.
            orders = {each.order for each in invoice.calls if each.began <= call.ended} - {None}
            if call.cause == "id-reused":
                if orders == {call.order}:
                    self.report(SAME_PAYMENT, f"{invoice.name}: {call}, but no call differs")
            elif call.cause == "no-funds":
                if all(order.is_issue or self._can_afford(order, call) for order in orders):
                    self.report(ENOUGH_FUNDS, f"{invoice.name}: {call}")
            elif call.cause == "unknown-team":  # a new cover has taken the payee out of that team
                if all(order.team is None for order in orders):
                    self.report(THREE_ENDS, f"{invoice.name}: {call}, but it names no team")
            elif call.cause is not None and call.cause not in invoice.excuses:
                self.report(THREE_ENDS, f"{invoice.name}: {call}, for no reason")

    def _can_afford(self, order, call):
        """Tell whether the income that the payer had seen covers an order, and all spent so far."""
        asset = order.issuer, order.asset
        income = sum(
            row.amount
            for time, row in self.followed[order.payer]
            if time < call.began and row.direction == "in" and (row.issuer, row.asset) == asset
        )
        spent = sum(
            paid.outflow
            for paid, *_, certified_at in self.payments
            if (paid.payer, paid.issuer, paid.asset) == (order.payer, *asset)
            and not paid.is_issue
            and certified_at <= call.ended
        )
        return income - spent >= sum(order.shares.values())

    # Balances

    def compute_balances(self, until=float("inf")):
        """Add up the orders that have committed until a time, by owner, issuer and asset."""
        balances = Counter()
        for order, *_, certified_at in self.payments:
            if certified_at <= until:
                for payee, amount in order.shares.items():
                    balances[payee, order.issuer, order.asset] += amount
                    if not order.is_issue:
                        balances[order.payer, order.issuer, order.asset] -= amount
        return {account: amount for account, amount in balances.items() if amount}

    def check_balance(self, name, key, holdings, time):
        """Compare a node's answer to `balance` at a quiet time with the model."""
        told = Counter()
        for holding in holdings:
            told[key, holding.issuer, holding.asset] += holding.amount
        balances = self.compute_balances(time).items()
        expected = {account: amount for account, amount in balances if account[0] == key}
        if told != expected:
            self.report(SPENDABLE, f"{name} has {_show(told)}, and not {_show(expected)}")

    def _check_outputs(self, merged):
        """The merge's unspent outputs equal the model, so no gathering of coins has moved any."""
        transfers = [commit.transfer for commit in merged.transfers.values()]
        spent = {output_id for transfer in transfers for output_id in transfer.inputs}
        unspent = Counter()
        for transfer in transfers:
            for output_id, output in transfer.list_coins():
                if output_id not in spent:
                    unspent[output.owner, output.issuer, output.asset] += output.amount
        if unspent != self.compute_balances():
            self.report(PROMISES, "the merge's unspent outputs differ from the model's balances")

    # Histories

    def check_history(self, name, key, rows, steady_teams):
        """Compare a node's whole history with the merge's, and with its follower's rows.

        The node was always in the `steady_teams`. Of any other team it may have only a receipt,
        which tells no payer and comes in no fixed order.
        """

        def describe(direction, amount, asset, issuer, payer, payee, memo, team, height, id):
            payer = payer if team in steady_teams or direction == "out" else None
            return direction, amount, asset, issuer, payer, payee, memo, team, height, id

        expected = Counter(describe(*row) for row in self._list_rows(key))
        told = Counter(describe(*row[:-1]) for row in rows)
        for problem, wrong in ("lacks", expected - told), ("should not have", told - expected):
            for direction, amount, *_, memo, team, height, _ in wrong:
                row = f"{direction} {amount} for {memo!r} at height {height} of {team!r}"
                self.report(MISSES_NOTHING, f"the history of {name} {problem} the row {row}")
        payers = {payment.id: payment.order.payer for payment in self.payments}
        if any(row.payer not in (None, payers.get(row.id)) for row in rows):
            self.report(MISSES_NOTHING, f"the history of {name} names a false payer")
        for team in steady_teams:
            heights = [row.height for row in rows if row.team == team]
            if heights != sorted(heights):
                self.report(MISSES_NOTHING, f"the history of {name} has {team!r} out of order")
        if (followed := [row for _, row in self.followed[key]]) != rows:
            counts = f"{len(followed)} rows differ from the history's {len(rows)}"
            self.report(MISSES_NOTHING, f"the follower of {name}: its {counts}")

    def _list_rows(self, key):
        for order, transfer_id, team, height, _ in self.payments:
            asset, commit = (order.asset, order.issuer), (order.memo, team, height, transfer_id)
            if key in order.shares and (key != order.payer or order.is_issue):
                yield "in", order.shares[key], *asset, order.payer, key, *commit
            elif key == order.payer and (payees := list(order.shares.keys() - {key})):
                payee = payees[0] if len(payees) == 1 else None
                yield "out", order.outflow, *asset, key, payee, *commit


def _show(balances):
    return {f"{asset} of {by.hex()[:4]}": n for (_, by, asset), n in sorted(balances.items())}
