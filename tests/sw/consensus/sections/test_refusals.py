"""Certificates, proofs and proposals that an agent must refuse."""

from dataclasses import replace

import pytest

from tmesh.consensus.genesis.section_rules import Team
from tmesh.consensus.sections import Excluded, Slot, SlotCertificate
from tmesh.consensus.sections.items import OPENINGS, Form, Item, Topic, prove_fraud
from tmesh.consensus.sections.proposal import Listing, Proposal, encode_proposal, find_proposer
from tmesh.fusion import Value
from tmesh.support.errors import InvalidCertificate

from .harness import PAD, Swarm

EAST, WEST = Value.decode(b"\1\1\4east"), Value.decode(b"\1\1\4west")
ATTESTS, COMMITS, OTHER = Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1), Slot("pad", 1)
TEAMS = [Team(prefix="pad", agents=(0, 1, 2, 3))]
SWARM, QUORUM = Swarm(7, teams=TEAMS), (1, 2, 3)
GOOD, LOCK = (SWARM.sign_certificate(QUORUM, topic, EAST) for topic in (COMMITS, ATTESTS))

CERTIFICATES = {
    "too few signers": SWARM.sign_certificate([1, 2], COMMITS, EAST),
    "signers outside the team": SWARM.sign_certificate([2, 3, 4, 5, 6], COMMITS, EAST),
    "a team on the swarm's slot": SWARM.sign_certificate(range(4), COMMITS, EAST, Slot("dock")),
    "another swarm": Swarm(7).sign_certificate(QUORUM, COMMITS, EAST),
    "another value": replace(GOOD, verdict=WEST),
    "another slot": replace(GOOD, slot=OTHER),
    "another epoch": replace(GOOD, topic=Topic(Form.COMMIT, 2)),
    "one signature thrice": replace(GOOD, signatures=3 * GOOD.signatures[:64]),
    "a missing signature": replace(GOOD, signatures=GOOD.signatures[:128]),
    "attestations as commits": replace(LOCK, topic=COMMITS),
    "entries": SWARM.sign_certificate(QUORUM, Topic(Form.ENTER, 1), EAST),
}


@pytest.mark.parametrize("flaw", CERTIFICATES)
def test_a_flawed_certificate_is_refused(flaw: str) -> None:
    swarm, certificate = Swarm(7, teams=TEAMS), CERTIFICATES[flaw]
    with pytest.raises(InvalidCertificate):
        SlotCertificate.decode(certificate.encoded).verify(swarm.genesis)
    swarm.inject_gossip(1, 0, slot=certificate.slot, certificate=certificate.encoded)
    assert (swarm.hosts[0].agent.refused, swarm.hosts[0].records) == (1, [])


def test_a_lock_is_no_certificate() -> None:
    with pytest.raises(InvalidCertificate, match="it is a lock"):
        LOCK.verify(SWARM.genesis)


def test_a_good_certificate_ends_its_own_slot_for_good() -> None:
    swarm = Swarm(7, teams=TEAMS)
    for slot in (OTHER, PAD):
        swarm.inject_gossip(1, 0, slot=slot, certificate=GOOD.encoded)
    swarm.restart_agent(0)
    swarm.open_slot(["west"])
    assert swarm.hosts[0].agent.certificates == {PAD.id: GOOD}
    assert not swarm.collect_sent(OPENINGS)


def sign_proposal(proposal: Proposal, turn: int = 2) -> Item:
    author = find_proposer(PAD, 0b1111, turn)
    return SWARM.sign_item(author, Topic(Form.PROPOSAL, 2), encode_proposal(proposal))


OPENING = SWARM.sign_opening(1, "east")
ITEMS = {
    "opening of an outsider": SWARM.sign_opening(5, "east"),
    "malformed report": SWARM.sign_item(1, OPENINGS, b"\1"),
    "proof from one opening": prove_fraud(OPENING, OPENING),
    "proof from two slots": prove_fraud(OPENING, SWARM.sign_opening(1, "west", OTHER)),
    "proof from two authors": prove_fraud(OPENING, SWARM.sign_opening(2, "west")),
    "proposal out of turn": sign_proposal(LOCK, turn=3),
    "proposed outsider": sign_proposal(Listing.of_section([SWARM.sign_opening(5, "east")])),
    "proposed author twice": sign_proposal(Listing(0b10, bytes(64))),
    "proposed short lock": sign_proposal(SWARM.sign_certificate([1, 2], ATTESTS, EAST)),
    "proposed foreign lock": sign_proposal(SWARM.sign_certificate(QUORUM, ATTESTS, EAST, OTHER)),
}


@pytest.mark.parametrize("flaw", ITEMS)
def test_a_flawed_item_is_refused(flaw: str) -> None:
    swarm = Swarm(7, teams=TEAMS)
    swarm.open_slot(["east"])
    swarm.inject_gossip(1, 0, ITEMS[flaw])
    assert swarm.hosts[0].agent.refused == 1
    assert not swarm.list_effects(0, Excluded)
