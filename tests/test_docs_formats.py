"""A reader that follows docs/formats.md alone understands the files of real nodes."""

import hashlib
import json
from pathlib import Path

import cbor2
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from tmesh.node.handover.seal import read_lock
from tmesh.node.members import Swarm

RECORD = Path(__file__).parent / "released" / "c4705b8"
TESTNET = RECORD / "testnet"
NODE = TESTNET / "0"


def encode(*fields):
    return cbor2.dumps(list(fields), canonical=True)


def digest(data):
    return hashlib.sha256(data).digest()


def verify(key, signature, signed):
    Ed25519PublicKey.from_public_bytes(bytes.fromhex(key)).verify(signature, signed)


def read_secret(folder):
    return bytes.fromhex((folder / "secret.key").read_text(encoding="ascii"))


def read_geneses(path):
    """Return the entries of a swarm file from the oldest on, each with its swarm id."""
    swarm, previous = json.loads(path.read_bytes()), []
    entries = [*swarm["earlier"], swarm]
    for entry in entries:
        keys = [bytes.fromhex(card["key"] + read_vote_key(card)) for card in entry["members"]]
        fields = (keys, entry["faults"], None, entry["sections"], *previous)
        entry["id"] = digest(encode("tmesh genesis of sections 1", *fields))
        previous = [entry["id"]]
    return entries


def read_vote_key(card):
    return card["votes"]["key"] + card["votes"]["proof"] if "votes" in card else ""


def build_vote(genesis, resource, number, form, epoch, value):
    slot_id, body = (
        digest(encode("tmesh slot 1", resource, number)),
        digest(b"tmesh value\0" + value),
    )
    item = slot_id + bytes([form]) + epoch.to_bytes(4) + digest(body)
    return genesis["id"] + b"tmesh item 1" + item


def test_cards_are_signed_by_their_owners() -> None:
    cards = read_geneses(RECORD / "aggregate" / "swarm.json")[-1]["members"]
    assert cards
    for card in cards:
        own = encode("tmesh member 1", bytes.fromhex(card["link_key"]), card["address"])
        verify(card["key"], bytes.fromhex(card["signature"]), bytes(32) + own)
        votes = encode("tmesh vote key 1", bytes.fromhex(card["votes"]["key"]))
        verify(card["key"], bytes.fromhex(card["votes"]["signature"]), bytes(32) + votes)


def test_the_link_key_follows_from_the_secret() -> None:
    secret = hashlib.blake2b(b"link", key=read_secret(NODE), digest_size=32, person=b"tmesh node 1")
    public = X25519PrivateKey.from_private_bytes(secret.digest()).public_key().public_bytes_raw()
    assert public.hex() == json.loads((NODE / "member.json").read_bytes())["link_key"]


def test_a_swarm_file_gives_its_ids() -> None:
    for path in (NODE / "swarm.json", RECORD / "aggregate" / "swarm.json"):
        ids = [genesis.id for genesis in Swarm.load(path).geneses]
        assert [entry["id"] for entry in read_geneses(path)] == ids


def test_the_old_members_certified_the_next_id() -> None:
    old, new = read_geneses(NODE / "swarm.json")
    _, subject, form, epoch, _, signers, signatures, value = cbor2.loads(
        bytes.fromhex(old["certificate"])
    )
    assert (*subject[:2], form) == (f"tmesh members after {old['id'].hex()}".encode(), 0, 2)
    assert value[3:] == new["id"].hex().encode()
    signed = build_vote(old, *subject[:2], form, epoch, value)
    keys = [key for n, key in enumerate(old["keys"]) if int.from_bytes(signers, "little") >> n & 1]
    assert len(keys) == 3
    for place, key in enumerate(keys):
        verify(key, signatures[64 * place : 64 * place + 64], signed)


def test_seals_are_signed_under_the_old_id() -> None:
    old, _ = read_geneses(NODE / "swarm.json")
    paths = list((NODE / "seals" / old["id"].hex()[:16]).iterdir())
    assert paths
    for path in paths:
        signature, body = path.read_bytes()[:64], path.read_bytes()[64:]
        _, _, prefix, author, slot_ids, _ = cbor2.loads(body)
        verify(old["keys"][author], signature, old["id"] + body)
        assert path.stem == f"{digest(prefix.encode()).hex()[:16] if prefix else 'all'}-{author}"
        resource = f"tmesh members after {old['id'].hex()}".encode()
        assert digest(encode("tmesh slot 1", resource, 0)) in slot_ids


def test_a_node_accepts_an_inherited_lock_that_follows_the_page() -> None:
    old, _ = read_geneses(NODE / "swarm.json")
    secrets = (Ed25519PrivateKey.from_private_bytes(read_secret(TESTNET / n)) for n in "012")
    signers = {old["keys"].index(key.public_key().public_bytes_raw().hex()): key for key in secrets}
    value = b"\x01\x01\x04east"  # a backed choice
    signed = build_vote(old, b"pad", 7, 1, 3, value)
    signatures = b"".join(signers[agent].sign(signed) for agent in sorted(signers))
    subject, bitmask = [b"pad", 7, ["east"], b"\x0f", 1], bytes([sum(1 << n for n in signers)])
    data = encode("tmesh value certificate 1", subject, 1, 3, 0, bitmask, signatures, value)
    lock = read_lock(data, Swarm.load(NODE / "swarm.json"))
    assert (lock.value, lock.final) == ("east", False)
