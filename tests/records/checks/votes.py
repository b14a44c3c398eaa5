"""Repeats the votes on transactions in the record of 0.11.0."""

import dataclasses

import tmesh
from tests.records.releases import V11
from tmesh.fusion import collapse, encode_evidence

VOTES = V11.read("votes")

#: The record's integer for the belief or the entropy 1.
BELIEF_SCALE = 2**16


def to_transaction(stored):
    if stored is None:
        return None
    name, belief = stored if isinstance(stored, list) else ("pay", stored)
    return tmesh.Transaction(name, belief / BELIEF_SCALE)


def pin_vote(fused):
    entropy = None if fused.entropy is None else round(fused.entropy * BELIEF_SCALE)
    value = fused.verdict
    return [value.encoded.hex(), value.digest.hex()[:16], [*fused.pruned], fused.witnesses, entropy]


def check_vote(device, name):
    """Collapse a stored vote as a node does, check its pin, and return the result."""
    vote = VOTES[name]
    evidence = map(to_transaction, vote["beliefs"])
    reports = {agent: encode_evidence(own, agent) for agent, own in enumerate(evidence)}
    fused = collapse(reports, len(reports), vote["faults"], device)
    assert pin_vote(fused) == vote["pin"], name
    return fused


def describe_verdict(value):
    fields = {"kind": value.kind, "backed": value.backed, "digest": value.digest.hex()}
    return dataclasses.asdict(value.result) | fields
