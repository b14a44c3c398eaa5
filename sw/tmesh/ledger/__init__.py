"""A ledger of signed events that agents can merge in any order, and the types of its interface."""

from tmesh.errors import CorruptJournal, InvalidEvent, InvalidMessage, InvalidSignature
from tmesh.ledger.event import Event, Kind, Reference
from tmesh.ledger.ledger import Admission, Equivocation, Ledger
from tmesh.ledger.reconcile import Exchange, reconcile
from tmesh.storage.journal import Journal
from tmesh.wire.keys import KeySet, Signer
from tmesh.wire.reconciliation import Reconciler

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
