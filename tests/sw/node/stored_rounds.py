"""Writes what nodes of the retired protocol *rounds* stored, from the bytes in docs/formats."""

import contextlib
import hashlib
import json
import sqlite3

import cbor2

from tmesh.consensus.finality import Certificate
from tmesh.node.home import SWARM, Home
from tmesh.node.members import Swarm
from tmesh.node.storage.journal import Journal

LOCK, COMMIT = 1, 2

RULES = {
    **{"k": 64, "amplify": "purify", "kappa": 8, "epsilon": 0.1, "beta": 1, "f": 16, "cap": 0.5},
    **{"averaging": 40, "level": "closure", "spot": 4, "horizon": 5, "beat": 0.1, "grace": 3},
    **{"patience": 18, "epoch_beats": 600, "early": True},
}


def build_swarm(cards, before=None):
    """Return a swarm of *rounds*, or a proposal of one that replaces the swarm `before`."""
    fields = {"faults": (len(cards) - 1) // 3, "rules": RULES}
    fields["members"] = [card.model_dump() for card in cards]
    if before is not None:
        keys = [member.key for member in before.members]
        last = {"keys": keys, "faults": before.faults, "rules": RULES}
        fields["earlier"] = [*before.model_dump()["earlier"], last]
    return Swarm.parse(json.dumps(fields))


def save_swarm(swarm, folders):
    for folder in folders:
        swarm.save(folder / SWARM)


def certify(signers, resource, labels, outcome, act=COMMIT, *, number=0, agents=4, faults=None):
    """Return the signers' certificate or lock of `labels[outcome]`, among so many `agents`."""
    faults = (agents - 1) // 3 if faults is None else faults
    decision = [resource, number, list(labels), _pack(range(agents)), faults]
    vote = cbor2.dumps(["tmesh vote 1", _hash_decision(decision), act, 1, outcome])
    signers = sorted(signers, key=lambda signer: signer.author)
    signatures = b"".join(signer.sign(vote) for signer in signers)
    proof = _pack(signer.author for signer in signers), signatures
    return Certificate.decode(
        cbor2.dumps(["tmesh certificate 2", decision, act, 1, outcome, *proof])
    )


def approve(signers, proposal, act=COMMIT, outcome=1):
    """Return the certificate or lock of the vote on a proposed swarm."""
    resource = b"tmesh members " + proposal.genesis.id.hex().encode()
    agents = len(proposal.earlier[-1].keys)
    return certify(signers, resource, ["no", "yes"], outcome, act, agents=agents)


def write_archive(folder, *certificates):
    with contextlib.closing(sqlite3.connect(Home(folder).archive)) as file, file:
        file.execute("CREATE TABLE IF NOT EXISTS certificates (decision BLOB UNIQUE, bytes BLOB)")
        for data in (certificate.encoded for certificate in certificates):
            row = _hash_decision(cbor2.loads(data)[1]), data
            file.execute("INSERT INTO certificates VALUES (?, ?)", row)


def write_journal(folder, *proofs):
    """Record that the node has committed to each lock, or has seen each certificate."""
    with Journal(Home(folder).journal) as journal:
        for data in (proof.encoded for proof in proofs):
            _, decision, _, epoch, outcome, *_ = cbor2.loads(data)
            body = cbor2.dumps([[[COMMIT, epoch, outcome, bytes(64)]], data])
            journal.append(cbor2.dumps([b"\2" + _hash_decision(decision) + body]))


def _pack(agents):
    bitmask = sum(1 << agent for agent in agents)
    return bitmask.to_bytes((bitmask.bit_length() + 7) // 8, "little")


def _hash_decision(decision):
    return hashlib.sha256(cbor2.dumps(["tmesh decision 2", *decision])).digest()
