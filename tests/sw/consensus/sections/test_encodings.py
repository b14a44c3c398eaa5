"""Messages, items, notes, records and certificates against the arrays of the specification."""

from dataclasses import replace
from hashlib import sha256

import pytest
from cbor2 import dumps

from tmesh.consensus.finality import Certificate
from tmesh.consensus.sections import Slot, SlotCertificate
from tmesh.consensus.sections.items import (
    OPENINGS,
    Form,
    Item,
    Topic,
    pack_items,
    unpack_items,
    verify_item,
)
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.consensus.sections.notes import Aggregate, Quorum, Tally, decode_note
from tmesh.consensus.sections.proposal import decode_proposal, find_proposer
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.support.errors import InvalidCertificate, InvalidInput, UnknownVersion

from .bench import ATTESTS, EAST, mask
from .harness import STAND_IN, Swarm

SLOT, DIGEST, S, T, SUM = Slot("pad", 7), b"D" * 32, b"S" * 64, b"T" * 64, b"B" * 96
LAST = (1 << 32) - 1

BATCH = [1, 1, DIGEST, b"\x05", S + T]
VOTES = Item(ATTESTS, 0, DIGEST, S), Item(ATTESTS, 2, DIGEST, T)
MESSAGE = ["s1", b"pad", 7, [[3, 0, b"\x09"]], 2, b"\x02", b"\x04", 1, [BATCH], b"c", b"f", b"r"]
AGGREGATE = [DIGEST, b"\x05", SUM]
TALLY = [3, 2, 9, 1, 2, [AGGREGATE]]
CERTIFICATE = ["tmesh slot certificate 1", b"pad", 7, 2, 5, EAST.encoded, b"\x05", S + T]


def change(fields, place, value):
    return [*fields[:place], value, *fields[place + 1 :]]


def list_offers(count):
    return [[6, number + 1, b"\1"] for number in range(count)]


@pytest.mark.parametrize("notes", [(), (b"n", b"o")])
def test_a_message_has_the_documented_fields(notes):
    gossip = Gossip(SLOT, {OPENINGS: 9}, 2, 2, 4, True, VOTES, b"c", b"f", b"r", notes)
    assert gossip.encode() == dumps([*MESSAGE, *notes])
    assert Gossip.decode(dumps([*MESSAGE, *notes]), 4) == gossip


def test_the_bitmasks_of_a_message_lose_all_strangers():
    fields = [*MESSAGE[:3], [[3, 0, b"\xff"]], 0, b"\xff", b"\xff", *MESSAGE[7:]]
    gossip = Gossip.decode(dumps(fields), 4)
    assert (gossip.inventory, gossip.subscribed, gossip.unrouted) == ({OPENINGS: 15}, 15, 15)


@pytest.mark.parametrize(
    ("place", "good", "bad"),
    [
        (0, "s1", "s2"),
        (1, b"pad", "pad"),
        (2, LAST, LAST + 1),
        (3, list_offers(22), list_offers(23)),
        (3, [[3, 0, b""]], [[3, 0, b"", 0]]),
        (4, FINAL, FINAL + 1),
        (7, 1, 2),
        (10, bytes(16), bytes(17)),
        (12, b"note", "note"),
    ],
)
def test_each_field_of_a_message_has_its_limit(place, good, bad):
    Gossip.decode(dumps(change(MESSAGE, place, good)), 4)
    with pytest.raises(InvalidInput):
        Gossip.decode(dumps(change(MESSAGE, place, bad)), 4)


def test_a_message_has_twelve_fields_and_at_most_4_mib():
    with pytest.raises(InvalidInput, match="no array of 12"):
        Gossip.decode(dumps(MESSAGE[:11]), 4)
    for decode in (lambda data: Gossip.decode(data, 4), decode_proposal):
        with pytest.raises(InvalidInput, match="more than 4194304"):
            decode(bytes((1 << 22) + 1))


@pytest.mark.parametrize("agents", [1, 4, 1000])
def test_a_message_has_room_for_the_fullest_pool(agents):
    epochs, items = (6, 7, 8), [Item(Topic(Form.PROPOSAL, e), 0, b"p", S) for e in (6, 7, 8)]
    for author in range(agents):
        topics = [OPENINGS, Topic(Form.ENTER, author + 1), Topic(Form.OFFER, author + 1)]
        topics += [Topic(f, e) for f in (Form.ATTEST, Form.COMMIT, Form.EXHIBIT) for e in epochs]
        for topic in topics:
            body = b"" if topic.form in (Form.ENTER, Form.OFFER) else author.to_bytes(32)
            items.append(Item(topic, author, body, S))
    gossip = Gossip(SLOT, {item.topic: 1 for item in items}, items=tuple(items), notes=(S,) * 8)
    assert Gossip.decode(gossip.encode(), agents) == gossip


@pytest.mark.parametrize(
    "decode",
    [
        lambda data: Gossip.decode(data, 100),
        lambda data: decode_proposal(data, Swarm(4).genesis),
        decode_note,
        SlotCertificate.decode,
        Certificate.decode,
        Reconciler([]).answer,
    ],
    ids=["message", "proposal", "note", "lock", "certificate", "ranges"],
)
def test_a_flood_of_tiny_fields_is_refused_before_it_is_decoded(decode, monkeypatch):
    flood = dumps([[]] * 60_000)
    monkeypatch.delattr("cbor2.loads")
    with pytest.raises(InvalidInput, match=r"more than \d+ fields"):
        decode(flood)


def test_a_message_has_neither_more_offers_nor_longer_ranges_than_its_swarm_can_cause():
    offers = tuple(Item(Topic(Form.OFFER, number), 3, b"", S) for number in range(1, 100))
    for gossip in (Gossip(SLOT, items=offers), Gossip(SLOT, ranges=bytes(2049))):
        assert Gossip.decode(gossip.encode(), 10) == gossip
        with pytest.raises(InvalidInput, match="more than"):
            Gossip.decode(gossip.encode(), 4)


@pytest.mark.parametrize("form", range(8))
def test_only_openings_and_proofs_have_epoch_zero(form):
    good, bad = ([0], [1]) if form in (3, 4) else ([1, LAST], [0, LAST + 1])
    assert [Topic.read(form, epoch) for epoch in good] == [(form, epoch) for epoch in good]
    for fields in [*((form, epoch) for epoch in [*bad, True, 1.0, False]), (8, 1), (True, 1)]:
        with pytest.raises(InvalidInput):
            Topic.read(*fields)


def test_a_batch_joins_the_signatures_of_one_body_by_ascending_author():
    other = Item(ATTESTS, 1, bytes(32), SUM)
    batches = [BATCH, [1, 1, bytes(32), b"\2", SUM]]
    assert pack_items([VOTES[1], other, VOTES[0]]) == batches
    assert unpack_items(batches) == (*VOTES, other)
    summable = tuple(vote._replace(signature=SUM) for vote in VOTES)
    assert unpack_items([change(BATCH, 4, SUM + SUM)]) == summable


@pytest.mark.parametrize(
    "batch",
    [
        BATCH[:4],
        change(BATCH, 2, bytes(31)),
        change(BATCH, 4, S),
        change(BATCH, 4, S + SUM),
        [3, 0, b"report", b"\1", SUM],
        [0, 2, b"x", b"\1", S],
    ],
    ids=["fields", "digest", "one signature", "mixed signatures", "BLS opening", "entry's body"],
)
def test_a_malformed_batch_is_refused(batch):
    with pytest.raises(InvalidInput):
        unpack_items([batch])


def test_notes_have_the_documented_fields():
    total = Aggregate(DIGEST, 5, SUM)
    for note, fields in (
        (Tally(3, 2, 9, True, Form.COMMIT, (total,)), TALLY),
        (Tally(0, None, None, False, Form.ATTEST, ()), [0, None, None, 0, 1, []]),
        (Quorum(Form.ATTEST, total), [1, AGGREGATE]),
    ):
        assert (note.encode(), decode_note(dumps(fields))) == (dumps(fields), note)


@pytest.mark.parametrize(
    ("signers", "field"),
    [
        ([7], b"\x80"),
        ([8], [8]),
        ([3, 23], b"\x08\x00\x80"),
        ([3, 24], [3, 21]),
        (range(0, 256 * 32, 32), [0] + [32] * 255),
        (range(0, 257 * 32, 32), b"\1\0\0\0" * 256 + b"\1"),
    ],
    ids=["1 of 8", "1 of 16", "2 of 24", "2 of 32", "256", "257"],
)
def test_up_to_256_sparse_signers_are_listed_by_their_gaps(signers, field):
    note = Quorum(Form.COMMIT, Aggregate(DIGEST, mask(*signers), SUM))
    assert note.encode() == dumps([2, [DIGEST, field, SUM]])
    assert decode_note(note.encode()) == note


@pytest.mark.parametrize(
    ("place", "good", "bad"),
    [
        (1, (1 << 18) - 1, 1 << 18),
        (2, (1 << 18) - 1, 1 << 18),
        (3, 1, 2),
        (4, 1, 0),
        (4, 2, 3),
        (5, [AGGREGATE] * 2, [AGGREGATE] * 3),
        (5, [AGGREGATE], [[*AGGREGATE, 0]]),
        (5, [AGGREGATE], [[DIGEST[1:], b"\5", SUM]]),
        (5, [AGGREGATE], [[DIGEST, b"\5", S]]),
        (5, [[DIGEST, [0], SUM]], [[DIGEST, [], SUM]]),
        (5, [[DIGEST, [1] * 256, SUM]], [[DIGEST, [1] * 257, SUM]]),
        (5, [[DIGEST, [1, (1 << 18) - 2], SUM]], [[DIGEST, [2, (1 << 18) - 2], SUM]]),
    ],
)
def test_each_field_of_a_tally_has_its_limit(place, good, bad):
    decode_note(dumps(change(TALLY, place, good)))
    with pytest.raises(InvalidInput):
        decode_note(dumps(change(TALLY, place, bad)))


@pytest.mark.parametrize("content", Content)
def test_a_record_has_its_type_the_slot_id_and_an_array(content):
    entry, record = JournalEntry(content, SLOT, b"body"), SLOT.id + dumps([b"pad", 7, b"body"])
    assert entry.encode() == bytes([content]) + record
    assert JournalEntry.decode(bytes([content]) + record) == entry


@pytest.mark.parametrize(
    "record",
    [
        b"",
        "text",
        b"\x0f" + SLOT.id + dumps([b"pad", 7, b""]),
        b"\x10" + SLOT.id + dumps([b"pad", 8, b""]),
        b"\x10" + SLOT.id + dumps([b"pad", 7]),
        b"\x10" + SLOT.id + dumps([b"pad", 7, "text"]),
    ],
    ids=["empty", "text", "type of rounds", "other id", "two fields", "body of text"],
)
def test_a_malformed_record_is_refused(record):
    with pytest.raises(InvalidInput, match="record"):
        JournalEntry.decode(record)


def test_a_certificate_has_the_documented_fields():
    certificate = SlotCertificate.assemble(SLOT, Topic(Form.COMMIT, 5), EAST, {2: T, 0: S})
    assert certificate.encoded == dumps(CERTIFICATE)
    assert SlotCertificate.decode(dumps(CERTIFICATE)) == certificate


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (dumps(change(CERTIFICATE, 0, "tmesh other 1")), "it is of 'tmesh other 1'"),
        (dumps(CERTIFICATE[:7]), "no array of 8"),
        (dumps(change(CERTIFICATE, 3, 5)), "neither attestations nor commits"),
        (dumps(change(CERTIFICATE, 6, b"\5\0")), "not canonical"),
        (dumps(change(CERTIFICATE, 7, S)), "not 128 bytes"),
        (bytes((1 << 24) + 1), "more than 16777216"),
    ],
    ids=["tag", "fields", "form", "padding", "signatures", "size"],
)
def test_a_malformed_certificate_is_refused(data, complaint):
    with pytest.raises(InvalidCertificate, match=complaint):
        SlotCertificate.decode(data)


def test_a_certificate_of_a_later_release_says_so():
    with pytest.raises((UnknownVersion, InvalidCertificate), match="version 2"):
        SlotCertificate.decode(dumps(["tmesh slot certificate 2", "other fields"]))


def test_a_labelled_certificate_keeps_slot_deciders_and_epoch():
    swarm = Swarm(7, scripted=range(7), teams=[{"prefix": "pad", "agents": [1, 2, 4, 6]}])
    certificate = swarm.sign_certificate([1, 2, 6], Topic(Form.COMMIT, 5), EAST, SLOT)
    labelled = certificate.to_labelled(swarm.genesis)
    labelled.verify(swarm.genesis.keys)
    assert SlotCertificate.from_labelled(labelled) == certificate


def test_a_padded_proposal_is_refused():
    with pytest.raises(InvalidInput, match="not canonical"):
        decode_proposal(dumps([b"\1\0", bytes(32)]))


def test_only_deciders_propose_and_they_take_turns_from_epoch_two():
    order = sorted([1, 5, 9], key=lambda agent: sha256(SLOT.id + agent.to_bytes(4)).digest())
    proposers = [find_proposer(SLOT, mask(1, 5, 9), epoch) for epoch in range(1, 8)]
    assert proposers == [None, *order, *order]


def test_a_tally_has_no_signers_of_a_value_that_it_lacks():
    tally = decode_note(dumps(TALLY))
    assert (tally.get_signers(DIGEST), tally.get_signers(bytes(32))) == (5, 0)


def test_a_record_has_at_most_16_mib():
    entry = JournalEntry(Content.ITEM, SLOT, bytes((1 << 24) + 1))
    for read in (entry.read_items, lambda: JournalEntry.decode(entry.encode())):
        with pytest.raises(InvalidInput, match="more than 16777216"):
            read()


@pytest.mark.parametrize("scheme", [None, STAND_IN])
def test_a_vote_and_a_certificate_verify_only_for_their_signers(scheme):
    swarm = Swarm(scripted=range(4), scheme=scheme)
    vote = swarm.sign_item(2, ATTESTS, DIGEST, SLOT)
    for item in (vote, swarm.sign_item(2, OPENINGS, b"", SLOT)):
        verify_item(swarm.genesis.keys, SLOT, item)
        with pytest.raises(InvalidInput, match="agent 1 did not sign"):
            verify_item(swarm.genesis.keys, SLOT, item._replace(author=1))
    lock = swarm.sign_certificate([0, 1, 2], ATTESTS, EAST, SLOT)
    lock.verify_quorum(swarm.genesis)
    lock.to_labelled(swarm.genesis).verify(swarm.genesis.keys)
    with pytest.raises(InvalidCertificate, match=r"agent 3 did not sign|not that of its signers"):
        replace(lock, signers=0b1011).verify_quorum(swarm.genesis)
    for signers, complaint in ((0b1011, "agent 3|aggregate"), (0b10011, "agent 4|not one of")):
        with pytest.raises(InvalidCertificate, match=complaint):
            replace(lock, signers=signers).to_labelled(swarm.genesis).verify(swarm.genesis.keys)
