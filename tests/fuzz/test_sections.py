"""The parsers of *sections* raise only `InvalidInput`, and no message makes an agent raise."""

from collections.abc import Callable

import pytest

from tests.sw.consensus.sections.harness import PAD, RadioSwarm, Swarm
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.fragments import Reassembly, split_frame
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.items import OPENINGS, Form, Topic, hash_body, prove_fraud
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.notes import Aggregate, Tally, decode_note
from tmesh.consensus.sections.proposal import (
    Listing,
    decode_proposal,
    encode_proposal,
    find_proposer,
    unwrap_exhibit,
    wrap_exhibit,
)
from tmesh.consensus.sections.records import JournalEntry
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.consensus.wire.vote_keys import load_bls
from tmesh.fusion import Point
from tmesh.support.errors import InvalidInput

from .driver import fuzz
from .test_parsers import RUNS

LIAR, VICTIM, *OTHERS = (find_proposer(PAD, 0b1111, epoch) for epoch in range(2, 6))

RUN = Swarm()
RUN.open_slot([Point([1]), Point([2]), "east", None])
RUN.run_until(1)
FINAL = RUN.hosts[0].agent.certificates[PAD.id]
LOCK = RUN.sign_certificate([LIAR, *OTHERS], Topic(Form.ATTEST, 1), FINAL.verdict)
SECTION = sorted(RUN.collect_sent(OPENINGS))
PROOF = prove_fraud(SECTION[3], RUN.sign_opening(3, "west"))
LISTINGS = [Listing.of_section(section) for section in (SECTION, [*SECTION[:3], PROOF])]
PROPOSALS = [encode_proposal(proposal) for proposal in (LOCK, *LISTINGS)]
EXHIBITS = [wrap_exhibit(item, 2) for item in (SECTION[0], PROOF)]
ENTRIES = [RUN.sign_item(author, Topic(Form.ENTER, 2)) for author in OTHERS]
MESSAGES = [
    *RUN.sent[::12],
    Gossip(PAD, rank=1, asks=True, certificate=LOCK.encoded).encode(),
    Gossip(PAD, items=(PROOF, RUN.sign_item(LIAR, Topic(Form.OFFER, 1)))).encode(),
    Gossip(PAD, subscribed=15, ranges=Reconciler([bytes(32)]).open()).encode(),
]
HINTS = {"to": VICTIM, "orders": {VICTIM: {OPENINGS: 5}}, "fingerprint": bytes(16)}
FRAMES = [encode_frames(Gossip.decode(data, 4)._replace(**HINTS), 4, 1452)[0] for data in MESSAGES]
FRAGMENTS = split_frame(FRAMES[-2], 116)

SUMMING = Swarm(links=[(0, 1), (1, 2), (2, 3)], scheme=load_bls())
SUMMING.open_slot(4 * ["east"])
SUMMING.run_until(1)
SUM = SUMMING.hosts[0].agent.certificates[PAD.id]
NOTES = sorted({note for message in SUMMING.sent for note in Gossip.decode(message, 4).notes})
NOTES.append(
    Tally(0, 1, 0, True, Form.ATTEST, (Aggregate(bytes(32), 1 << 99, bytes(96)),)).encode()
)


def deliver_note(note: bytes) -> None:
    """Give a note to each honest agent, from each of its neighbours."""
    swarm = Swarm(links=[(0, 1), (1, 2), (2, 3)], scripted=[0, 3], scheme=load_bls())
    for agent in swarm.hosts:
        swarm.inject_gossip(0, agent, *(swarm.sign_opening(a, "east") for a in (0, 3)))
        swarm.call(agent, "open", PAD, "east")
        for neighbour in (agent - 1, agent + 1):
            swarm.inject_gossip(neighbour, agent, notes=(note,))
    swarm.run_until(0.06)


def deliver_message(message: bytes) -> None:
    """Give a message to an agent before it holds the slot, and again in the liar's epoch."""
    swarm = Swarm(scripted=[LIAR, *OTHERS])
    swarm.call(VICTIM, "receive", message, LIAR)
    swarm.inject_gossip(LIAR, VICTIM, *SECTION, *ENTRIES)
    swarm.call(VICTIM, "receive", message, LIAR)
    swarm.run_until(0.11)
    swarm.restart_agent(VICTIM)


def deliver_frame(frame: bytes) -> None:
    """Give a frame to an agent before it holds the slot, while it does, and once it is final."""
    swarm = RadioSwarm(scripted=[LIAR, *OTHERS])
    for items, certificate in (([*SECTION, *ENTRIES], b""), ([], FINAL.encoded)):
        swarm.call(VICTIM, "receive", frame, LIAR)
        swarm.run_until(swarm.now + 0.1)
        swarm.inject_gossip(LIAR, VICTIM, *items, certificate=certificate)
    swarm.call(VICTIM, "receive", frame, LIAR)
    swarm.run_until(swarm.now + 0.1)


def make_signed_delivery(topic: Topic) -> Callable[[bytes], None]:
    def deliver_body(body: bytes) -> None:
        deliver_message(Gossip(PAD, items=(RUN.sign_item(LIAR, topic, body),)).encode())

    return deliver_body


def deliver_exhibit(body: bytes) -> None:
    """Give an agent a liar's proposal that names `body` as an exhibit, and then that exhibit."""
    listing = Listing(1 << PROOF.author, hash_body(body))
    proposal = RUN.sign_item(LIAR, Topic(Form.PROPOSAL, 2), encode_proposal(listing))
    deliver_message(Gossip(PAD, items=(proposal, EXHIBITS[1]._replace(body=body))).encode())


PARSERS = {
    "message": (MESSAGES, lambda data: Gossip.decode(data, 4)),
    "frame": (FRAMES, lambda data: decode_frame(data, 4)),
    "fragment": (FRAGMENTS, lambda data: Reassembly().add(data, 0)),
    "certificate": ([FINAL.encoded], lambda data: SlotCertificate.decode(data).verify(RUN.genesis)),
    "proposal": (PROPOSALS, decode_proposal),
    "exhibit": ([e.body for e in EXHIBITS], lambda data: unwrap_exhibit(PROOF._replace(body=data))),
    "record": (RUN.hosts[0].records, lambda data: JournalEntry.decode(data).read_items()),
    "genesis": ([Swarm(teams=[{"prefix": "a", "agents": [1]}]).genesis.encoded], Genesis.decode),
    "genesis with vote keys": ([Swarm(1, scheme=load_bls()).genesis.encoded], Genesis.decode),
    "aggregate": ([SUM.encoded], lambda data: SlotCertificate.decode(data).verify(SUMMING.genesis)),
    "note": (NOTES, decode_note),
}
DELIVERIES = {
    "agent": (MESSAGES, deliver_message),
    "broadcasting agent": ([*FRAMES, *FRAGMENTS], deliver_frame),
    "agent's note": (NOTES[::4], deliver_note),
    "signed opening": ([item.body for item in SECTION], make_signed_delivery(OPENINGS)),
    "named exhibit": ([exhibit.body for exhibit in EXHIBITS], deliver_exhibit),
    "signed proposal": (PROPOSALS, make_signed_delivery(Topic(Form.PROPOSAL, 2))),
}

#: The targets that spend milliseconds on each input.
PAIRING = ("genesis with vote keys", "agent's note")


@pytest.mark.slow_cases(name=["signed proposal", "named exhibit"])
@pytest.mark.parametrize("name", PARSERS | DELIVERIES)
def test_hostile_bytes_raise_only_declared_errors(name: str) -> None:
    declared = [InvalidInput] if name in PARSERS else []
    fuzz(*(PARSERS | DELIVERIES)[name], declared, RUNS // 4 if name in PAIRING else RUNS)
