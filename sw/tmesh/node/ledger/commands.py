"""The ledger's calls on the control socket, as one record each; see `tmesh.node.commands`."""

from typing import NamedTuple

from tmesh.node.ledger.keys import KeyName, Payees

#: The rows of one page of a history: by default, and at most.
PAGE_ROWS = 100
MAX_PAGE_ROWS = 1000


class IssueCall(NamedTuple):
    amount: int
    asset: str
    to: KeyName | None = None
    memo: str = ""
    team: str | None = None
    id: str | None = None
    timeout: float | None = None


class PayCall(NamedTuple):
    amount: int
    asset: str
    to: KeyName
    issuer: KeyName | None = None
    memo: str = ""
    team: str | None = None
    id: str | None = None
    timeout: float | None = None


class PayManyCall(NamedTuple):
    payees: Payees
    asset: str
    issuer: KeyName | None = None
    memo: str = ""
    team: str | None = None
    id: str | None = None
    timeout: float | None = None


class LookupCall(NamedTuple):
    id: str


class BalanceCall(NamedTuple):
    owner: KeyName | None = None
    asset: str | None = None
    issuer: KeyName | None = None


class CoinsCall(NamedTuple):
    owner: KeyName | None = None


class DepositCall(NamedTuple):
    receipt: str


class HistoryCall(NamedTuple):
    after: str | None = None
    limit: int = PAGE_ROWS


class BackupCall(NamedTuple):
    file: str


class SubmitCall(NamedTuple):
    body: str
    proofs: str | None = None
    timeout: float | None = None


class ReceiptCall(NamedTuple):
    id: str


class WatchCall(NamedTuple):
    after: str | None = None
    ready: bool = False


class MakePadCall(NamedTuple):
    name: str
    term: int
    team: str | None = None
    timeout: float | None = None


class RemovePadCall(NamedTuple):
    name: str
    team: str | None = None
    timeout: float | None = None


class LeaseCall(NamedTuple):
    pads: str | list[str]
    issuer: KeyName | None = None
    team: str | None = None
    payment: str | None = None
    timeout: float | None = None


class ReleaseCall(NamedTuple):
    pads: str | list[str]
    issuer: KeyName | None = None
    team: str | None = None
    timeout: float | None = None


class PadsCall(NamedTuple):
    pass


type Order = IssueCall | PayCall | PayManyCall
type PadCall = MakePadCall | RemovePadCall | LeaseCall | ReleaseCall
type LedgerCall = (
    IssueCall
    | PayCall
    | PayManyCall
    | LookupCall
    | BalanceCall
    | CoinsCall
    | DepositCall
    | HistoryCall
    | BackupCall
    | SubmitCall
    | ReceiptCall
    | WatchCall
    | MakePadCall
    | RemovePadCall
    | LeaseCall
    | ReleaseCall
    | PadsCall
)
