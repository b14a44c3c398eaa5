"""The limits of a certificate's fields."""

import cbor2
import pytest

import tmesh
from tests.sw.node import stored_rounds
from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.certificate import split
from tmesh.consensus.finality.slot import Deciders, Slot
from tmesh.consensus.wire import KeySet
from tmesh.support.errors import InvalidCertificate, InvalidInput

KEYS, SIGNERS = KeySet.simulated(4, 0)
WEST = tmesh.fuse(["west"]).verdict
SUBJECT = {"slot": Slot("pad", 2), "deciders": Deciders(0b1111, 1), "verdict": WEST}
ITEMS = cbor2.loads(ValueCertificate(**SUBJECT).encoded)


def with_labels(count):
    labels = [f"{number:04}" for number in range(count - 1)]
    subject = [b"pad", 2, [*labels, "west"], b"\x0f", 1]
    return cbor2.dumps([ITEMS[0], subject, 2, 1, count - 1, *ITEMS[5:]])


def test_a_certificate_is_by_default_an_unsigned_commit_of_epoch_one():
    assert cbor2.loads(ValueCertificate(**SUBJECT).encoded)[2:7] == [2, 1, 0, b"", b""]


def test_a_value_without_labels_has_outcome_zero():
    point = tmesh.fuse([tmesh.Point([1])]).verdict
    assert cbor2.loads(ValueCertificate(**SUBJECT | {"verdict": point}).encoded)[4] == 0


def test_a_certificate_has_up_to_1024_labels_and_a_million_signers():
    assert len(Certificate.decode(with_labels(1024)).labels) == 1024
    assert ValueCertificate(**SUBJECT, signers=1 << (1 << 20) - 1).signers.bit_count() == 1
    with pytest.raises(InvalidInput, match="signers"):
        ValueCertificate(**SUBJECT, signers=1 << (1 << 20))


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (with_labels(1025), "labels: 1025 is no number"),
        (cbor2.dumps([*ITEMS, 0]), "certificate: no array of 8"),
        (cbor2.dumps([ITEMS[0], ITEMS[1][:4], *ITEMS[2:]]), "decision: no array of 5"),
        (cbor2.dumps(["tmesh value certificate 9"]), "version 9"),
        (cbor2.dumps(["tmesh certificate 9"]), "version 9"),
        (cbor2.dumps(["tmesh certificate 1"]), "no array"),
        (cbor2.dumps(["tmesh certificate 2"]), "no array"),
        (bytes((1 << 24) + 1), "more than 16777216"),
    ],
    ids=["labels", "items", "subject", "later", "later rounds", "first", "rounds", "size"],
)
def test_a_malformed_certificate_is_refused_with_its_reason(data, complaint):
    with pytest.raises(InvalidCertificate, match=complaint):
        Certificate.decode(data)


def test_signatures_split_only_into_one_for_each_signer():
    assert split(0b101, b"aabb", 2) == {0: b"aa", 2: b"bb"}
    with pytest.raises(ValueError, match="longer"):
        split(0b100, b"aabb", 2)


def test_a_stored_certificate_of_rounds_proves_only_its_own_vote():
    keys, members = KeySet.simulated(5, 0)  # a forgery names the fifth agent
    signers = [members[agent] for agent in (0, 2, 3)]
    read = stored_rounds.certify(signers, "Bru\u0308cke".encode(), ["east", "west"], 1, number=2)
    read.verify(keys)
    assert (read.slot, read.value, read.signers) == (Slot("Br\u00fccke", 2), "west", 0b1101)
    tag, decision, *vote, signed_by, signatures = cbor2.loads(read.encoded)
    forgeries = [(decision, [*vote[:2], 0]), (decision, [1, *vote[1:]]), (decision, [2, 2, 1])]
    for place, other in enumerate([read.slot.resource, 3, ["east", "zest"], b"\x1d", 0]):
        forgeries.append(([*decision[:place], other, *decision[place + 1 :]], vote))
    for subject, cast in forgeries:
        forged = Certificate.decode(cbor2.dumps([tag, subject, *cast, signed_by, signatures]))
        with pytest.raises(InvalidCertificate, match="did not sign"):
            forged.verify(keys)
    with pytest.raises(InvalidCertificate, match="outcome"):
        Certificate.decode(cbor2.dumps([tag, decision, *vote[:2], 2, signed_by, signatures]))
