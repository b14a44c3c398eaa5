"""Two libraries check signatures, and together they accept exactly those that OpenSSL accepts."""

from unittest import mock

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from hypothesis import given
from hypothesis import strategies as st

from tests.sw.consensus.wire import edge_cases
from tmesh.consensus.wire import Signer, keys
from tmesh.consensus.wire.edge_signatures import EDGE_SIGNATURES
from tmesh.consensus.wire.keys import NO_SWARM, is_libsodium_strict, verify_signature

#: The edge signatures that release 0.12.0 accepts.
ACCEPTED = [
    "key of order 8",
    "key with y above p",
    "key with x = -0",
    "neutral R",
    "torsion in key and R that cancels",
]
REFUSED = [name for name in EDGE_SIGNATURES if name not in ACCEPTED]

SIGNER = Signer.simulated(0, 0)
MESSAGE = NO_SWARM + b"pay"
SIGNATURE = SIGNER.sign(b"pay")


@pytest.fixture(autouse=True)
def forget_the_check_of_libsodium():
    is_libsodium_strict.cache_clear()
    yield
    is_libsodium_strict.cache_clear()


def list_accepted():
    return [name for name, case in EDGE_SIGNATURES.items() if verify_signature(*case)]


def test_the_edge_signatures_follow_from_the_curve():
    assert edge_cases.multiply(4, edge_cases.T) != edge_cases.NEUTRAL
    assert edge_cases.build_cases() == EDGE_SIGNATURES


def test_the_edge_signatures_keep_their_released_verdicts():
    assert list_accepted() == ACCEPTED


def test_an_ordinary_signature_needs_no_openssl():
    assert is_libsodium_strict()
    with mock.patch.object(keys, "verify_with_openssl", side_effect=AssertionError):
        assert verify_signature(SIGNER.public, MESSAGE, SIGNATURE)


@pytest.mark.parametrize("name", REFUSED)
def test_a_lenient_libsodium_is_left_out(name, monkeypatch, caplog):
    key, message, signature = EDGE_SIGNATURES[name]
    open_strictly = keys.crypto_sign_open

    def open_leniently(*signed):
        return message if signed == (signature + message, key) else open_strictly(*signed)

    monkeypatch.setattr(keys, "crypto_sign_open", open_leniently)
    assert list_accepted() == ACCEPTED
    assert verify_signature(SIGNER.public, MESSAGE, SIGNATURE)
    assert caplog.messages == [
        f"libsodium accepts a false signature ({name}), so OpenSSL checks all"
    ]


@pytest.mark.parametrize(
    "case",
    [
        pytest.param((SIGNER.public + b"\0", MESSAGE, SIGNATURE), id="long key"),
        pytest.param((SIGNER.public[:-1], MESSAGE, SIGNATURE), id="short key"),
        pytest.param((SIGNER.public, MESSAGE[1:], SIGNATURE + MESSAGE[:1]), id="long signature"),
        pytest.param((SIGNER.public, SIGNATURE[-1:] + MESSAGE, SIGNATURE[:-1]), id="short one"),
    ],
)
def test_a_key_or_signature_of_another_length_is_refused(case):
    assert not verify_signature(*case)


@given(st.binary(min_size=32, max_size=32), st.binary(max_size=300))
def test_a_signer_gives_the_bytes_of_openssl(secret, message):
    signer = Signer(0, secret)
    reference = Ed25519PrivateKey.from_private_bytes(secret)
    assert signer.public == reference.public_key().public_bytes_raw()
    assert signer.sign(message) == reference.sign(NO_SWARM + message)
