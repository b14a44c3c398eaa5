"""Builds the test vectors from the formats in docs/formats.md, without importing T-MESH.

Agent 0 issues a coin, and pays agent 1 from it. The first block lists the issue and two entries of
junk. The second one judges them, and lists the payment. In version 2, it also lists and marks a
further issue.
"""

from cbor2 import dumps
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from .formats import ABORT, CODES, COMMIT, Tip, build_vote, compute_leaf, compute_root, sha256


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


def build_block(name, version, parent, verdicts, entries, marks):
    """Return a block's vectors, and its tip."""
    root = compute_root(entries)
    listing = encode_entries(entries)
    header = encode_tip(parent) + verdicts + root + listing[:2]
    if version == 2:
        header += bytes([marks])
    digest = sha256(b"tmesh value\0", bytes([CODES[version], 1]), header)
    vectors = {
        f"{name} block: root": root,
        f"{name} block: header": header,
        f"{name} block: value": bytes([CODES[version], 1]) + header + listing[2:],
        f"{name} block: digest": digest,
    }
    return vectors, Tip(parent.height + 1, digest, root, len(entries))


def build_vectors(given, version):
    secrets = [Ed25519PrivateKey.from_private_bytes(bytes.fromhex(s)) for s in given["secrets"]]
    keys = [secret.public_key().public_bytes_raw() for secret in secrets]
    rules = given["rules"] | {"ledger": True if version == 1 else version}
    fields = ["tmesh genesis of sections 1", keys, given["faults"], None, rules]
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
    listed = [payment] if version == 1 else [payment, sign_transfer("marked issue", [])]
    first, tip = build_block("first", version, Tip(), b"", [junk[0], issue, junk[1]], marks=0)
    verdicts = bytes([ABORT | COMMIT << 2 | ABORT << 4])
    second, last = build_block("second", version, tip, verdicts, listed, marks=0b10)

    if version == 1:
        claims = b"".join(group.to_bytes(2) for group in (0, 2, 0))
    else:
        claims = bytes([0, 1, 0]) + (0).to_bytes(2)
    beliefs = bytes(3) + round(given["belief"] * 2**16).to_bytes(3) + bytes(3)
    report = bytes([CODES[version]]) + encode_tip(tip) + claims + beliefs + encode_entries(listed)
    if version == 2:
        report += b"\1" + compute_leaf(listed[1])
    vectors |= {**first, "report for the second block": report, **second}

    def build_receipt(place, path, entry):
        vote = build_vote(swarm_id, "", 1, 1, last.digest)
        votes = b"".join(secret.sign(vote) for secret in secrets[:3])
        block = [1, 1, second["second block: header"], b"\7", votes]
        proof = [place, path, entry[0], sha256(entry[1])]
        named = [] if version == 1 else [0, version]
        return dumps([f"tmesh receipt {version}", *block, *proof, *named])

    path = compute_root(junk[:1]) + sha256(b"\1", compute_root(junk[1:]), bytes(32))
    vectors["receipt of the issue, by agents 0 to 2"] = build_receipt(1, path, issue)
    if version == 2:
        vectors["receipt of the marked issue"] = build_receipt(4, compute_leaf(payment), listed[1])
        # Agent 0 sends these in the first period after its first start.
        for name, fields in (
            ("entry", [4, 0, 1 << 32, *issue]),
            ("subscription", [5, 0, 1 << 32, 0]),
        ):
            signature = secrets[0].sign(swarm_id + b"tmesh forwarding 1" + dumps(fields))
            vectors[f"forwarded {name}"] = dumps([*fields, signature])
    return vectors
