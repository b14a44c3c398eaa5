"""Builds the test vectors from docs/formats.md, without importing T-MESH."""

import hashlib
from typing import Any

from cbor2 import dumps
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def hash_bytes(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def build_vectors(given: dict[str, Any]) -> dict[str, bytes]:
    keys = [Ed25519PrivateKey.from_private_bytes(bytes.fromhex(s)) for s in given["secrets"]]
    public = [key.public_key().public_bytes_raw() for key in keys]
    fields = ["tmesh genesis of sections 1", public, given["faults"], None, given["rules"]]
    genesis, slot = dumps(fields, canonical=True), [given["resource"].encode(), given["number"]]
    slot_id = hash_bytes(dumps(["tmesh slot 1", *slot]))
    east, west, value = (bytes.fromhex(given[k]) for k in ("report east", "report west", "value"))
    digest = hash_bytes(b"tmesh value\0" + value)

    def sign_body(form: int, epoch: int, body: bytes, *authors: int) -> bytes:
        subject = slot_id + bytes([form]) + epoch.to_bytes(4) + hash_bytes(body)
        signed = hash_bytes(genesis) + b"tmesh item 1" + subject
        return b"".join(keys[author].sign(signed) for author in authors)

    def certify_votes(form: int) -> bytes:
        signatures = sign_body(form, 1, digest, 0, 1, 2)
        return dumps(["tmesh slot certificate 1", *slot, form, 1, value, b"\7", signatures])

    opening = [3, 0, east, b"\1", sign_body(3, 0, east, 0)]
    message = ["s1", *slot, [[3, 0, b"\1"]], 0, b"", b"", 0, [opening], b"", b"", b""]
    fraud = hash_bytes(east) + hash_bytes(west) + sign_body(3, 0, west, 3)
    exhibits = [*3 * [b"\3" + east], b"\4" + fraud]
    listing = [b"\x0f", b"".join(map(hash_bytes, exhibits))]
    order = sorted(range(4), key=lambda agent: hash_bytes(slot_id + agent.to_bytes(4)))
    return {
        "genesis": genesis,
        "slot id": slot_id,
        "digest": digest,
        "proposers of epochs 2 to 5": bytes(order),
        "record of agent 0's opening": b"\x12" + slot_id + dumps([*slot, dumps([opening])]),
        "message with that opening": dumps(message),
        "fingerprint of that opening": hash_bytes(hash_bytes(bytes(4) + east))[:16],
        "proposal with a proof against agent 3": dumps(listing),
        "proposal of the lock of agents 0 to 2": dumps(certify_votes(1)),
        "certificate of agents 0 to 2": certify_votes(2),
    }
