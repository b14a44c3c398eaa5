"""The handshake gives the bytes of two other implementations of Noise: cacophony and snow."""

import json

import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from tests.public_data import find_data
from tmesh.node.network.noise import Handshake, make_nonce


def start(vector, role):
    fields = ("static", "remote_static", "prologue", "ephemeral")
    secret, key, prologue, ephemeral = (bytes.fromhex(vector[f"{role}_{name}"]) for name in fields)
    load = X25519PrivateKey.from_private_bytes
    return Handshake(
        load(secret), key, prologue, is_initiator=role == "init", ephemeral=load(ephemeral)
    )


@pytest.mark.parametrize("source", ["cacophony", "snow"])
def test_each_message_has_the_published_bytes(source):
    vectors = json.loads(find_data(f"noise-vectors/{source}.json").read_text())["vectors"]
    (vector,) = (v for v in vectors if v["protocol_name"] == "Noise_KK_25519_ChaChaPoly_BLAKE2b")
    messages = [
        (bytes.fromhex(message["payload"]), bytes.fromhex(message["ciphertext"]))
        for message in vector["messages"]
    ]
    ends = start(vector, "init"), start(vector, "resp")
    for writer, (payload, expected) in enumerate(messages[:2]):
        assert ends[writer].write(payload) == expected
        assert ends[1 - writer].read(expected) == payload

    ciphers = [end.split() for end in ends]
    assert len(messages) >= 4
    for turn, (payload, expected) in enumerate(messages[2:]):
        writer, nonce = turn % 2, make_nonce(turn // 2)
        assert ciphers[writer][0].encrypt(nonce, payload, b"") == expected
        assert ciphers[1 - writer][1].decrypt(nonce, expected, b"") == payload
