"""The ledger's rules: transfers that spend earlier outputs, decided in blocks. It does no I/O.

Read the modules in this order. docs/ledger.md has the promises, and docs/formats.md the
formats.

1. `transfers`: what a transfer is, and how its owners sign it.
2. `validity`: when it may commit, and `refusals`: the causes for which it may not.
3. `state`: how certified blocks change a team's outputs, which `store` keeps.
4. `receipts`: how anybody checks a commit, with the members in the `roster`.
5. `replica`: when a member reports, with the entries of its `queue`.
6. `copies`: how blocks and receipts enter a member's store by `logs`, and how it repairs that.
7. `keeper`: one member's part in all ledgers, with `notices` to its host. It reaches other teams by
   `forwarding`, along `routes`.
8. `wallet`: how a member chooses its coins, and `account`: its holdings and payments. `sweep` moves
   the coins of a departed member, and `leases` judges the transfers of pads.
9. `history`: the merge, which checks the teams' ledgers against each other. It reads the blocks
   that `certified` has verified.

`tmesh.fusion.blocks.versions` has the one table of all that differs between the rules' versions.
"""

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh.fusion.blocks.agenda import SignedTransfer
    from tmesh.payments.account import HistoryRow
    from tmesh.payments.receipts import Receipt
    from tmesh.payments.refusals import Cause, MayStillCommit, Refused
    from tmesh.payments.state import TransferResult
    from tmesh.payments.transfers import Coin, Output, Transfer
else:
    _SOURCES = {
        "tmesh.fusion.blocks.agenda": "SignedTransfer",
        "tmesh.payments.account": "HistoryRow",
        "tmesh.payments.receipts": "Receipt",
        "tmesh.payments.refusals": "Cause MayStillCommit Refused",
        "tmesh.payments.state": "TransferResult",
        "tmesh.payments.transfers": "Coin Output Transfer",
    }
    __getattr__, __dir__ = load_on_demand(__name__, _SOURCES)

__all__ = [
    "Cause",
    "Coin",
    "HistoryRow",
    "MayStillCommit",
    "Output",
    "Receipt",
    "Refused",
    "SignedTransfer",
    "Transfer",
    "TransferResult",
]
