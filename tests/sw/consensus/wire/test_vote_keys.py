"""The keys of aggregate votes: their checks, and the work that they save."""

import sys

import pytest

from tmesh.consensus.wire import vote_keys
from tmesh.consensus.wire.bls import ORDER, Claim
from tmesh.consensus.wire.vote_keys import VoteKey, VoteKeys, VoteSigner, load_bls
from tmesh.simulation.swarm.stand_in import StandIn
from tmesh.support.errors import InvalidInput, NotSupported

from .blst import verify_with_blst

SECRETS = [bytes([agent]) * 32 for agent in range(5)]


class Counting(StandIn):
    """It counts its pairings, and keeps the last weights."""

    pairings = 0

    def check_pairing(self, *arguments):
        self.pairings += 1
        return super().check_pairing(*arguments)

    def sum_weighted(self, elements, weights):
        self.weights = weights
        return super().sum_weighted(elements, weights)


@pytest.fixture
def keys():
    return VoteKeys.derive(SECRETS, Counting())


def sign(keys, author, message=b"east"):
    return keys.make_signer(author, SECRETS[author]).sign(message)


def test_a_vote_signs_the_swarm_id_and_then_the_message():
    for signer, prefix in ((VoteSigner(SECRETS[0]), b""), (VoteSigner(SECRETS[0], b"id"), b"id")):
        assert verify_with_blst([signer.public], prefix + b"east", signer.sign(b"east"))


def test_a_missing_library_is_named_with_its_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "py_arkworks_bls12381", None)
    with pytest.raises(NotSupported, match="bls"):
        load_bls.__wrapped__()


def test_a_secret_lies_between_zero_and_the_groups_order():
    for secret in (0, ORDER):
        with pytest.raises(InvalidInput, match="no key of BLS12-381"):
            StandIn().sign(secret, b"east")


def test_nothing_is_signed_by_nobody_or_by_keys_that_cancel():
    scheme, nothing = StandIn(), bytes(96)
    assert not scheme.verify({}, nothing)
    assert not scheme.verify({b"east": 0}, nothing)
    with pytest.raises(InvalidInput, match="no signatures"):
        scheme.add_signatures([])


@pytest.mark.parametrize("scheme", [load_bls(), StandIn()], ids=["bls", "stand-in"])
def test_a_batch_may_have_several_messages(scheme):
    votes = {5: b"east", 6: b"west", 7: b"east"}
    claims = [Claim(scheme.derive_key(s), text, scheme.sign(s, text)) for s, text in votes.items()]
    assert scheme.verify_batch(claims)
    assert not scheme.verify_batch([*claims[:2], claims[2]._replace(message=b"west")])


def test_the_weights_of_a_batch_have_128_bits_and_depend_on_every_claim():
    scheme, drawn = Counting(), []
    claim = Claim(scheme.derive_key(5), b"east", bytes(96))
    changes = {"key": scheme.derive_key(6), "message": b"west", "signature": (1).to_bytes(96)}
    for last in (claim, *(claim._replace(**{name: new}) for name, new in changes.items())):
        scheme.verify_batch([claim, claim, last])
        drawn += scheme.weights
    assert len(set(drawn)) == 12
    assert all(1 << 100 < weight <= 1 << 128 for weight in drawn)
    assert max(drawn[2::3]) > 1 << 120


@pytest.mark.parametrize("sizes", [(47, 96), (48, 97)])
def test_a_key_has_48_bytes_and_its_proof_96(sizes):
    with pytest.raises(InvalidInput, match="of agent 0: not"):
        VoteKeys([VoteKey(*map(bytes, sizes))])


def test_only_its_own_secret_makes_a_members_signer(keys):
    with pytest.raises(InvalidInput, match="vote key of agent 1"):
        keys.make_signer(1, SECRETS[2])


def test_proofs_share_their_checks_and_a_false_one_is_named(keys, monkeypatch):
    monkeypatch.setattr(vote_keys, "PROOFS_PER_BATCH", 2)
    assert (keys.check_proofs(), keys.scheme.pairings) == (keys, 3)
    for agent in range(5):
        members = list(keys.members)
        members[agent] = members[agent]._replace(proof=bytes(96))
        with pytest.raises(InvalidInput, match=f"agent {agent}: its proof"):
            VoteKeys(members, keys.scheme).check_proofs()


def test_a_verdict_is_remembered_and_each_request_counted(keys):
    signed = {author: sign(keys, author) for author in (0, 3)}
    for _ in range(2):
        assert keys.verify_each(b"east", signed)
        assert keys.verify(0b1000, b"east", signed[3])
        assert not keys.verify(0b0100, b"east", signed[3])
    assert (keys.checks, keys.scheme.pairings, keys.within(b"id").checks) == (6, 2, 0)
    assert not keys.verify_each(b"east", {2: signed[3]})


def test_a_batch_is_checked_in_its_swarm(keys):
    here = keys.within(b"id")
    assert here.verify_each(b"east", {1: sign(here, 1)})
    assert not keys.verify_each(b"east", {1: sign(here, 1)})


@pytest.mark.parametrize(("signers", "size"), [(0, 96), (-1, 96), (1 << 5, 96), (1, 95)])
def test_a_malformed_aggregate_costs_no_check(keys, signers, size):
    assert (keys.verify(signers, b"east", bytes(size)), keys.checks) == (False, 0)


@pytest.mark.parametrize("is_batch", [False, True])
def test_the_remembered_verdicts_have_a_limit(keys, monkeypatch, is_batch):
    monkeypatch.setattr(vote_keys, "REMEMBERED", 2)
    pairings = []
    for author in (0, 1, 0, 2, 0):
        if is_batch:
            assert keys.verify_each(b"east", {author: sign(keys, author)})
        else:
            assert keys.verify(1 << author, b"east", sign(keys, author))
        pairings.append(keys.scheme.pairings)
        assert len(keys._verdicts) <= 2
    assert pairings[:3] == [1, 2, 2]


def test_a_sum_verifies_for_every_set_of_signers(keys):
    signatures = [sign(keys, author) for author in range(5)]
    for signers in range(1, 32):
        total = keys.scheme.add_signatures(
            [s for a, s in enumerate(signatures) if signers >> a & 1]
        )
        assert keys.verify(signers, b"east", total)
