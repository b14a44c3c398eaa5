"""The page's formats and the agent both give the stored test vectors."""

import json
from pathlib import Path

from tmesh.consensus.sections.items import Form, Topic, prove_fraud
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.proposal import Listing, encode_proposal, find_proposer

from .harness import PAD, Swarm
from .vectors import build_vectors

STORED = json.loads((Path(__file__).parents[4] / "docs/sections-vectors.json").read_bytes())
VECTORS = {name: bytes.fromhex(text) for name, text in STORED["vectors"].items()}


def test_the_formats_of_the_page_give_the_vectors() -> None:
    assert build_vectors(STORED["given"]) == VECTORS


def test_agents_give_the_vectors() -> None:
    swarm = Swarm(scripted=[3])
    swarm.open_slot(["east"])
    swarm.run_until(0.5)
    fingerprints = [Gossip.decode(message, 4).fingerprint for message in swarm.sent]
    swarm.open_slot(3 * ["east"])
    swarm.run_until(1)
    certificate = swarm.hosts[0].agent.certificates[PAD.id]
    lock = swarm.sign_certificate(range(3), Topic(Form.ATTEST, 1), certificate.verdict)
    section = [swarm.sign_opening(author, "east") for author in range(4)]
    section[3] = prove_fraud(section[3], swarm.sign_opening(3, "west"))
    produced = {
        "genesis": swarm.genesis.encoded,
        "slot id": PAD.id,
        "digest": certificate.verdict.digest,
        "proposers of epochs 2 to 5": bytes(find_proposer(PAD, 0b1111, e) for e in range(2, 6)),
        "record of agent 0's opening": swarm.hosts[0].records[1],
        "message with that opening": swarm.sent[0],
        "fingerprint of that opening": max(fingerprints),
        "proposal with a proof against agent 3": encode_proposal(Listing.of_section(section)),
        "proposal of the lock of agents 0 to 2": encode_proposal(lock),
        "certificate of agents 0 to 2": certificate.encoded,
    }
    assert produced == VECTORS
