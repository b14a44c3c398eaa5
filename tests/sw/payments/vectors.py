"""Builds the test vectors from the formats in docs/formats/ledger.md, without importing T-MESH.

Agent 0 issues a coin, and pays agent 1 from it. The first block lists the issue and two entries of
junk. The second one judges them, and lists the payment.
"""

from cbor2 import dumps
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from .formats import ABORT, BLOCK, COMMIT, Tip, build_vote, compute_root, sha256


def encode_text(text):
    return bytes([len(text.encode())]) + text.encode()


def encode_transfer(fields, inputs, keys):
    outputs = [
        keys[0] + encode_text(fields["asset"]) + amount.to_bytes(8) + b"\1" + keys[owner] + b"\0"
        for amount, owner in zip(fields["amounts"], fields["owners"], strict=True)
    ]
    head = encode_text("") + fields["expiry"].to_bytes(8) + fields["nonce"].to_bytes(8)
    ends = [bytes([len(inputs)]), *inputs, bytes([len(outputs)]), *outputs]
    return head + b"".join(ends) + encode_text(fields["memo"])


def encode_entries(entries):
    parts = (
        len(body).to_bytes(2) + len(proofs).to_bytes(2) + body + proofs for body, proofs in entries
    )
    return len(entries).to_bytes(2) + b"".join(parts)


def encode_tip(tip):
    return tip.height.to_bytes(8) + tip.digest + tip.root + tip.size.to_bytes(2)


def build_block(name, parent, verdicts, entries):
    """Return a block's vectors, and its tip."""
    root = compute_root(entries)
    listing = encode_entries(entries)
    header = encode_tip(parent) + verdicts + root + listing[:2]
    digest = sha256(b"tmesh value\0", bytes([BLOCK, 1]), header)
    vectors = {
        f"{name} block: root": root,
        f"{name} block: header": header,
        f"{name} block: value": bytes([BLOCK, 1]) + header + listing[2:],
        f"{name} block: digest": digest,
    }
    return vectors, Tip(parent.height + 1, digest, root, len(entries))


def build_vectors(given):
    secrets = [Ed25519PrivateKey.from_private_bytes(bytes.fromhex(s)) for s in given["secrets"]]
    keys = [secret.public_key().public_bytes_raw() for secret in secrets]
    fields = ["tmesh genesis of sections 1", keys, given["faults"], None, given["rules"]]
    genesis = dumps(fields, canonical=True)
    swarm_id = sha256(genesis)
    vectors = {"genesis": genesis, "swarm id": swarm_id}

    def sign_transfer(name, inputs):
        body = encode_transfer(given[name], inputs, keys)
        signature = secrets[0].sign(swarm_id + b"tmesh transfer 1" + sha256(body))
        proofs = b"\1" + keys[0] + signature + b"\0"
        parts = {"body": body, "id": sha256(body), "signature": signature, "proofs": proofs}
        vectors.update({f"{name}: {part}": data for part, data in parts.items()})
        return body, proofs

    issue = sign_transfer("issue", [])
    payment = sign_transfer("payment", [sha256(issue[0]) + b"\0"])
    junk = [(text.encode(), b"") for text in given["junk"]]
    first, tip = build_block("first", Tip(), b"", [junk[0], issue, junk[1]])
    verdicts = bytes([ABORT | COMMIT << 2 | ABORT << 4])
    second, last = build_block("second", tip, verdicts, [payment])

    groups = b"".join(group.to_bytes(2) for group in (0, 2, 0))
    beliefs = bytes(3) + round(given["belief"] * 2**16).to_bytes(3) + bytes(3)
    report = bytes([BLOCK]) + encode_tip(tip) + groups + beliefs + encode_entries([payment])

    vote = build_vote(swarm_id, "", 1, 1, last.digest)
    votes = b"".join(secret.sign(vote) for secret in secrets[:3])
    path = compute_root(junk[:1]) + sha256(b"\1", compute_root(junk[1:]), bytes(32))
    block = [1, 1, second["second block: header"], b"\7", votes]
    receipt = dumps(["tmesh receipt 1", *block, 1, path, issue[0], sha256(issue[1])])
    return {
        **vectors,
        **first,
        "report for the second block": report,
        **second,
        "receipt of the issue, by agents 0 to 2": receipt,
    }
