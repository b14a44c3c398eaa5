"""A certificate of *sections* is valid by its bytes and the keys alone, and nothing else is."""

import dataclasses
import hashlib

import cbor2
import pytest

import tmesh
from tmesh.consensus.finality import Act, Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Deciders, Slot
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidCertificate

KEYS, SIGNERS = KeySet.simulated(5, 0)
SLOT, DECIDERS = Slot("pad", 2), Deciders(0b01111, 1)
EAST, WEST = (tmesh.fuse([label]).verdict for label in ("east", "west"))


def certify(verdict=WEST, act=Act.COMMIT, authors=(0, 1, 3), slot=SLOT, **fields):
    """Sign the bytes that docs/formats.md specifies, in epoch 5."""
    slot_id = hashlib.sha256(cbor2.dumps(["tmesh slot 1", slot.resource, slot.number])).digest()
    body = bytes([act, 0, 0, 0, 5]) + hashlib.sha256(verdict.digest).digest()
    signatures = b"".join(SIGNERS[a].sign(b"tmesh item 1" + slot_id + body) for a in authors)
    proof = {"signers": sum(1 << author for author in authors), "signatures": signatures}
    return ValueCertificate(
        slot=slot, deciders=DECIDERS, act=act, epoch=5, verdict=verdict, **proof, **fields
    )


@pytest.mark.parametrize(("act", "is_final"), [(Act.COMMIT, True), (Act.ATTEST, False)])
def test_a_certificate_verifies_from_its_specified_bytes(act, is_final):
    made = certify(act=act, labels=["north", "east"])
    subject = [b"pad", 2, ["east", "north", "west"], b"\x0f", 1]
    items = ["tmesh value certificate 1", subject, int(act), 5, 2, b"\x0b", made.signatures]
    assert made.encoded == cbor2.dumps([*items, WEST.encoded])
    read = Certificate.decode(made.encoded)
    read.verify(KEYS)
    assert read == made
    assert (read.name, read.value, read.label, read.final) == ("pad #2", "west", "west", is_final)
    assert list(read.signed) == [0, 1, 3]


def test_a_nodes_notes_change_neither_bytes_nor_equality():
    plain, noted = certify(), certify(late=True, stood=False, own_value=1, warnings=("odd",))
    assert (noted, noted.encoded) == (plain, plain.encoded)
    assert (plain.late, plain.stood, plain.own_value, plain.warnings) == (False, None, None, ())
    assert (noted.late, noted.stood, noted.own_value, noted.warnings) == (True, False, 1, ("odd",))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"verdict": EAST}, "agent 0 did not sign"),
        ({"slot": Slot("pad", 3)}, "agent 0 did not sign"),
        ({"epoch": 6}, "agent 0 did not sign"),
        ({"act": Act.ATTEST}, "agent 0 did not sign"),
        ({"act": Act.ENTER}, "3 signatures of enter prove nothing"),
        ({"signers": 0b0111}, "agent 2 did not sign"),
        ({"signers": 0b0011}, "2 signatures of commit prove nothing"),
        ({"signers": 0b1111}, "4 signers, but 192 bytes"),
        ({"deciders": Deciders(0b11110, 1)}, "agent 0 did not sign"),
        ({"deciders": Deciders(0b101011, 1)}, "no more than 5 agents"),
    ],
)
def test_a_changed_certificate_is_invalid(changes, reason):
    with pytest.raises(InvalidCertificate, match=reason):
        dataclasses.replace(certify(), labels=(), **changes).verify(KEYS)


@pytest.mark.parametrize(
    ("path", "item", "reason"),
    [
        ((0,), "tmesh vote 1", "it is of 'tmesh vote 1'"),
        ((1, 0), "pad", "resource: "),
        ((1, 2), ["west", "east"], "'east' does not come after 'west'"),
        ((1, 2), ["west", "west"], "'west' does not come after 'west'"),
        ((1, 2), [7], "labels: 7 is no text"),
        ((1, 2), ["west", "x" * 65], "labels: 65 bytes are more than 64"),
        ((1, 2), [], "not canonical"),
        ((1, 3), b"", "the bitmap is empty"),
        ((1, 4), 2, "2 of 4 agents are a third or more"),
        ((3,), 0, "epoch: "),
        ((4,), 1, "not canonical"),
        ((6,), "text", "signatures: "),
    ],
)
def test_malformed_items_are_refused(path, item, reason):
    items = cbor2.loads(certify().encoded)
    (items[path[0]] if len(path) == 2 else items)[path[-1]] = item
    with pytest.raises(InvalidCertificate, match=f"^no certificate: .*{reason}"):
        Certificate.decode(cbor2.dumps(items))


def test_the_winner_keeps_the_callers_spelling_and_its_place_in_a_full_list():
    decomposed = "su\N{COMBINING DIAERESIS}d"
    south = certify(tmesh.fuse(["süd"]).verdict).with_labels(["west", decomposed])
    assert (south.labels, south.label, south.value) == ((decomposed, "west"), decomposed, "süd")
    south.verify(KEYS)
    full = certify(labels=[f"{number:04}" for number in range(2000)])
    assert (len(full.labels), full.labels[-2:]) == (1024, ("1022", "west"))


def test_a_change_of_members_reads_as_yes():
    certificate = certify(slot=Slot("tmesh members after 00"), labels=["east"])
    assert (certificate.labels, certificate.label) == (("no", "yes"), "yes")


def test_other_kinds_list_no_labels_and_show_the_flags_of_their_value():
    lone, many = (tmesh.fuse([tmesh.Point([1, 2])] * n + [None] * (4 - n)).verdict for n in (1, 4))
    weak, strong = certify(lone, labels=["east"]), certify(many)
    assert (weak.labels, weak.value.tolist()) == ((), [1, 2])
    assert (weak.backed, strong.backed, strong.contested, strong.ambiguous) == (0, 1, 0, 0)
