"""What a keeper tells its host."""

import dataclasses
from collections.abc import Sequence

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import SlotCertificate
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.receipts import Receipt
from tmesh.payments.state import TransferResult
from tmesh.payments.validity import ValidTransfer


@dataclasses.dataclass(frozen=True)
class BeliefsWanted:
    """Effect that asks the host for a belief in each transfer. It must answer with `report`."""

    slot: Slot
    transfers: Sequence[ValidTransfer]


@dataclasses.dataclass(frozen=True)
class SlotApplied:
    """Notice that a slot is in the store. The host may drop its journal records after the commit.

    A rebuild applies the old slots again, and then gives no `results`.
    """

    slot: Slot
    results: Sequence[TransferResult]
    certificate: SlotCertificate


@dataclasses.dataclass(frozen=True)
class ReceiptArrived:
    """Notice that a receipt from another team is on disk."""

    receipt: Receipt


@dataclasses.dataclass(frozen=True)
class TransferRepeated:
    """Notice that an awaited `entry` was withdrawn, since another with its nonce has committed."""

    entry: SignedTransfer


@dataclasses.dataclass(frozen=True)
class TeamCaptured:
    """Notice that a team has more liars than it tolerates."""

    team: str
    reason: str


@dataclasses.dataclass(frozen=True)
class Rebuilding:
    """Notice that a rebuild needs another `advance`. Only its first notice has a `reason`.

    The queues are then empty, and earlier requests for beliefs are void.
    """

    reason: str = ""


Notice = BeliefsWanted | SlotApplied | ReceiptArrived | TransferRepeated | TeamCaptured | Rebuilding
