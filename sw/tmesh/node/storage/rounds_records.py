"""Reads the records in stored journals of the retired protocol *rounds*.

A record has a byte for its kind, the id of its decision, and a body.
"""

from typing import Any

from tmesh.consensus.finality import Certificate, Vote
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.wire.encoding import array, loaded, octets
from tmesh.node.result_text import format_slot
from tmesh.node.storage.journal import LARGEST

_KINDS = {b"\1": "opening", b"\2": "votes", b"\3": "statement", b"\4": "fraud proof"}
_HEAD_BYTES = 33


def is_of_rounds(record: bytes) -> bool:
    """Tell whether a record has one of the kinds of *rounds*."""
    return record[:1] in _KINDS


def read_quorum(record: bytes) -> Certificate | None:
    """Return the lock or certificate that a record holds beside the agent's votes, if any."""
    if _KINDS.get(record[:1]) != "votes":
        return None
    _, proof = _read_pair(record)
    return Certificate.decode(proof) if proof else None


def describe_record(record: bytes) -> str:
    """Return a line for a record. Raises `InvalidInput` if the record is malformed."""
    kind, content = _KINDS[record[:1]], record[_HEAD_BYTES:].hex()
    if kind == "opening":
        decision, opinions = _read_pair(record)
        resource, number, labels, _, _ = array("decision", decision, 5)
        slot = Slot(octets("resource", resource), number)
        content = f"of {format_slot(slot)}, with the labels {labels} and the opinions {opinions}"
    elif kind == "votes":
        signed, proof = _read_pair(record)
        votes = [Vote.checked(*array("vote", vote, 4)[:3]) for vote in array("votes", signed)]
        parts = [f"{vote.act.name.lower()} {vote.outcome} in epoch {vote.epoch}" for vote in votes]
        content = ", ".join([*parts, "a quorum's proof"] if proof else parts)
    return f"{record[1:_HEAD_BYTES].hex()[:16]}: {kind} {content}"


def _read_pair(record: bytes) -> list[Any]:
    return array("record", loaded(record[_HEAD_BYTES:], LARGEST), 2)
