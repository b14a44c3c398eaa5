"""BLS12-381 against the public vectors and a second library, and the stand-in against BLS."""

import json

import pyblst
import pytest

from tests.public_data import find_data
from tmesh.consensus.wire.bls import ORDER, POSSESSION, Claim, add_elements, derive_secret
from tmesh.consensus.wire.vote_keys import VoteKey, VoteKeys, VoteSigner, load_bls
from tmesh.simulation.swarm.stand_in import StandIn
from tmesh.support.errors import InvalidInput

from .blst import verify_with_blst

BLS = load_bls()
SECRETS = [bytes([agent]) * 32 for agent in range(5)]

both_schemes = pytest.mark.parametrize("scheme", [BLS, StandIn()], ids=["bls", "stand-in"])


def unhex(value):
    if isinstance(value, list):
        return [unhex(entry) for entry in value]
    if isinstance(value, dict):
        return {key: unhex(entry) for key, entry in value.items()}
    return bytes.fromhex(value.removeprefix("0x")) if isinstance(value, str) else value


def verify_sum(pubkeys, message, signature):
    keys = [BLS.read_key(key) for key in pubkeys]
    return BLS.verify({message: add_elements(keys)} if keys else {}, signature)


OPERATIONS = {
    "sign": lambda privkey, message: BLS.sign(int.from_bytes(privkey), message),
    "aggregate": lambda *signatures: BLS.add_signatures(signatures),
    "verify": lambda pubkey, message, signature: verify_sum([pubkey], message, signature),
    "fast_aggregate_verify": verify_sum,
    "aggregate_verify": lambda pubkeys, messages, signature: BLS.verify(
        dict(zip(messages, map(BLS.read_key, pubkeys), strict=True)), signature
    ),
    "batch_verify": lambda pubkeys, messages, signatures: BLS.verify_batch(
        list(map(Claim, pubkeys, messages, signatures))
    ),
    "deserialization_G1": lambda pubkey: BLS.decode_key(pubkey) is not None,
    "deserialization_G2": lambda signature: BLS.decode_signature(signature) is not None,
}


def read_cases(operation):
    folder = find_data(f"bls-vectors/{operation}")
    cases = {path.stem: json.loads(path.read_text()) for path in folder.iterdir()}
    assert len(cases) >= 4
    return cases


@pytest.mark.parametrize("operation", OPERATIONS)
def test_the_public_vectors_pass(operation):
    for name, case in read_cases(operation).items():
        given, expected = unhex(case["input"]), unhex(case["output"])
        run = OPERATIONS[operation]
        try:
            result = run(**given) if isinstance(given, dict) else run(*given)
        except InvalidInput:
            result = False
        assert result == (expected or False), name


def test_hashes_are_those_of_the_vectors():
    tag = b"QUUX-V01-CS02-with-BLS12381G2_XMD:SHA-256_SSWU_RO_"
    for case in read_cases("hash_to_G2").values():
        expected = unhex(",".join(case["output"][axis] for axis in "xy").split(","))
        point = BLS.hash_message(case["input"]["msg"].encode(), tag)
        assert point.to_xy_bytes_be() == b"".join(expected)


def test_a_secret_is_derived_as_in_the_first_case_of_eip_2333():
    seed = bytes.fromhex(
        "c55257c360c07c72029aebc1b53c05ed0362ada38ead3e3e9efa3708e5349553"
        "1f09a6987599d18264c1e1c92f2cf141630c7a3c4ab7c81b2f001698e7463b04"
    )
    expected = 6083874454709270928345386274498605044986640685124978867557563392430687146096
    assert derive_secret(seed) == expected


def test_blst_accepts_a_proof_of_possession_but_not_as_a_vote():
    key, proof = VoteSigner(SECRETS[0]).prove_possession()
    assert verify_with_blst([key], key, proof, b"BLS_POP_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_")
    assert not verify_with_blst([key], key, proof)
    assert pyblst.BlstP1Element().uncompress(key).compress() == key


@both_schemes
def test_a_sum_holds_for_exactly_its_signers_message_and_swarm(scheme):
    keys = VoteKeys.derive(SECRETS, scheme).check_proofs().within(b"swarm")
    signed = [keys.make_signer(agent, secret).sign(b"east") for agent, secret in enumerate(SECRETS)]
    for signers in (0b00100, 0b00101, 0b11011, 0b11111):
        total = scheme.add_signatures([s for a, s in enumerate(signed) if signers >> a & 1])
        assert keys.verify(signers, b"east", total)
        assert not keys.verify(signers ^ 0b10, b"east", total)
        assert not keys.verify(signers | 1 << 5, b"east", total)
    assert not keys.verify(31, b"west", total)
    assert not keys.within(b"other").verify(31, b"east", total)
    assert not keys.verify(31, b"east", scheme.add_signatures([total, signed[0]]))
    for signature in (total[:-1], b"\xff" * 96, bytes(96), b"\xc0" + bytes(95)):
        assert not keys.verify(31, b"east", signature)
        assert not keys.verify(0, b"east", signature)


@both_schemes
def test_a_batch_fails_although_its_errors_cancel(scheme):
    keys = VoteKeys.derive(SECRETS, scheme)
    first, second = (keys.make_signer(agent, SECRETS[agent]).sign(b"east") for agent in (0, 1))
    assert not keys.verify_each(b"east", {0: second, 1: first})
    assert not keys.verify(1, b"east", second)
    assert keys.verify_each(b"east", {0: first, 1: second})


@both_schemes
def test_a_rogue_key_and_the_identity_are_refused(scheme):
    honest = VoteSigner(SECRETS[0], scheme=scheme).prove_possession()
    # The rogue's key is its own minus the honest one, so it could sign for both.
    rogue = scheme.derive_key((7 - derive_secret(SECRETS[0])) % ORDER)
    forged = VoteKey(rogue, scheme.sign(7, rogue, POSSESSION))
    assert VoteKeys([honest, forged], scheme).verify(0b11, b"east", scheme.sign(7, b"east"))
    nothing = scheme.add_signatures([scheme.sign(secret, b"") for secret in (1, ORDER - 1)])
    for bad in (forged, VoteKey(scheme.derive_key(0), nothing), VoteKey(b"\xff" * 48, nothing)):
        with pytest.raises(InvalidInput, match="agent 1: its proof"):
            VoteKeys([honest, bad], scheme).check_proofs()
    with pytest.raises(InvalidInput, match="agent 0 has it too"):
        VoteKeys([honest, honest], scheme)
