"""A ledger of signed events that agents can merge in any order, and the types of its interface."""

from tmesh.consensus.wire.keys import KeySet, Signer
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import CorruptJournal, InvalidEvent, InvalidMessage, InvalidSignature
from tmesh_legacy.ledger.event import Event, Kind, Reference
from tmesh_legacy.ledger.ledger import Admission, Equivocation, Ledger
from tmesh_legacy.ledger.reconcile import Exchange, reconcile

__all__ = [
    "Admission",
    "CorruptJournal",
    "Equivocation",
    "Event",
    "Exchange",
    "InvalidEvent",
    "InvalidMessage",
    "InvalidSignature",
    "Journal",
    "KeySet",
    "Kind",
    "Ledger",
    "Reconciler",
    "Reference",
    "Signer",
    "reconcile",
]
