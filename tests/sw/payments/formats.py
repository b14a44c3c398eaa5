"""Parses the ledger's bytes for the oracle and the test vectors. It imports nothing of T-MESH.

Malformed bytes raise `ValueError`.
"""

import functools
import hashlib
from typing import NamedTuple

import cbor2
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

#: The first byte of a report or a value, by the version of the rules.
CODES = {1: 131, 2: 132}
VERSIONS = {code: version for version, code in CODES.items()}
UNDECIDED, COMMIT, ABORT = range(3)
COMMIT_VOTE = 2
LEDGER_SUFFIX = b"\xffledger"
NO_HASH = bytes(32)
MAX_ENTRIES = 1024
MAX_AGENDA_BYTES = 60_000


class Output(NamedTuple):
    issuer: bytes
    asset: str
    amount: int
    owner: bytes
    team: str


class Transfer(NamedTuple):
    id: bytes
    team: str
    expiry: int
    nonce: int
    inputs: list
    outputs: list
    memo: str


class Tip(NamedTuple):
    height: int = 0
    digest: bytes = NO_HASH
    root: bytes = NO_HASH
    size: int = 0


class Header(NamedTuple):
    parent: Tip
    verdicts: list
    root: bytes
    size: int
    digest: bytes
    marks: list  #: the indices of the listed entries that commit at once
    version: int


class Report(NamedTuple):
    tip: Tip
    claims: list  #: for each entry, a list of numbers. In version 1, that is its group alone
    beliefs: list
    entries: list
    vouched: list
    version: int


class Certificate(NamedTuple):
    """A slot's value. A void slot has no header."""

    team: str
    number: int
    digest: bytes
    header: Header | None
    entries: list


class Members(NamedTuple):
    """A genesis: its id, its keys, the agents of each team, and the version of its ledger."""

    id: bytes
    keys: list
    teams: dict
    version: int
    links: list | None = None  #: ascending pairs of agents, or None if all hear each other

    def are_linked(self, *agents):
        return self.links is None or sorted(agents) in self.links


class Cursor:
    def __init__(self, data):
        self.data = data
        self.position = 0

    def take(self, size):
        self.position += size
        check(self.position <= len(self.data), "too short")
        return self.data[self.position - size : self.position]

    def take_number(self, size, least=0, most=1 << 64):
        number = int.from_bytes(self.take(size))
        check(least <= number <= most, "out of range")
        return number

    def take_text(self, least=0, most=255):
        return self.take(self.take_number(1, least, most)).decode()

    def finish(self):
        check(self.position == len(self.data), "too long")


def check(holds, complaint):
    if not holds:
        raise ValueError(complaint)


def sha256(*parts):
    return hashlib.sha256(b"".join(parts)).digest()


@functools.lru_cache(maxsize=1 << 14)
def is_signed(key, message, signature):
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, message)
    except InvalidSignature:
        return False
    return True


def parse_genesis(encoded):
    _, keys, _, links, rules, *_ = cbor2.loads(encoded)
    teams = {team["prefix"]: team["agents"] for team in rules["teams"]}
    teams = teams or {"": range(len(keys))}
    return Members(sha256(encoded), keys, teams, int(rules["ledger"]), links)


def parse_transfer(body):
    cursor = Cursor(body)
    team = cursor.take_text()
    expiry = cursor.take_number(8)
    nonce = cursor.take_number(8)
    inputs = [cursor.take(33) for _ in range(cursor.take_number(1, most=16))]
    outputs = [take_output(cursor) for _ in range(cursor.take_number(1, most=16))]
    memo = cursor.take_text()
    cursor.finish()
    check(inputs or outputs, "empty")
    return Transfer(sha256(body), team, expiry, nonce, inputs, outputs, memo)


def take_output(cursor):
    issuer = cursor.take(32)
    asset = cursor.take_text(1, 64)
    amount = cursor.take_number(8, 1, 2**63 - 1)
    owner = cursor.take(32 * cursor.take_number(1, most=1))
    return Output(issuer, asset, amount, owner, cursor.take_text())


def parse_proofs(data):
    """Return the signatures by key, and the receipts."""
    cursor = Cursor(data)
    signatures = {cursor.take(32): cursor.take(64) for _ in range(cursor.take_number(1, most=48))}
    receipts = [cursor.take(cursor.take_number(2)) for _ in range(cursor.take_number(1, most=16))]
    cursor.finish()
    return signatures, receipts


def take_entries(cursor, count):
    start = cursor.position
    entries = []
    for _ in range(count):
        sizes = cursor.take_number(2), cursor.take_number(2)
        check(4 + sum(sizes) <= 8192, "an entry is too long")
        entries.append(tuple(map(cursor.take, sizes)))
    check(cursor.position - start <= MAX_AGENDA_BYTES, "the agenda is too long")
    return entries


def take_tip(cursor):
    height = cursor.take_number(8)
    return Tip(height, cursor.take(32), cursor.take(32), cursor.take_number(2, most=1024))


def take_header(cursor, version):
    start = cursor.position
    parent = take_tip(cursor)
    packed = cursor.take((parent.size + 3) // 4)
    verdicts = [packed[place // 4] >> place % 4 * 2 & 3 for place in range(parent.size)]
    root = cursor.take(32)
    size = cursor.take_number(2, most=1024)
    packed = cursor.take((size + 7) // 8 if version == 2 else 0)
    marks = [index for index in range(8 * len(packed)) if packed[index // 8] >> index % 8 & 1]
    check(all(index < size for index in marks), "a mark without an entry")
    head = bytes([CODES[version], 1])
    digest = sha256(b"tmesh value\0", head, cursor.data[start : cursor.position])
    return Header(parent, verdicts, root, size, digest, marks, version)


def parse_report(report):
    cursor = Cursor(report)
    version = VERSIONS.get(cursor.take_number(1))
    check(version, "another kind")
    tip = take_tip(cursor)
    if version == 1:
        groups = [cursor.take_number(2) for _ in range(tip.size)]
        claims = [[group] if group else [] for group in groups]
    else:
        claims = [[cursor.take_number(2) for _ in range(count)] for count in cursor.take(tip.size)]
    beliefs = [cursor.take_number(3, most=2**16) / 2**16 for _ in range(tip.size)]
    entries = take_entries(cursor, cursor.take_number(2, most=1024))
    count = cursor.take_number(1, most=16) if version == 2 else 0
    vouched = [cursor.take(32) for _ in range(count)]
    cursor.finish()
    return Report(tip, claims, beliefs, entries, vouched, version)


def is_block(value):
    return value[0] in VERSIONS and value[1:2] == b"\1"


def parse_block(value):
    """Return the header and the agenda of a backed block."""
    check(is_block(value), "no backed block")
    cursor = Cursor(value[2:])
    header = take_header(cursor, VERSIONS[value[0]])
    entries = take_entries(cursor, header.size)
    cursor.finish()
    check(compute_root(entries) == header.root, "the entries miss the root")
    return header, entries


def compute_digest(value):
    return parse_block(value)[0].digest if is_block(value) else sha256(b"tmesh value\0", value)


def compute_leaf(entry):
    return sha256(b"\0", *map(sha256, entry))


def compute_root(entries):
    level = list(map(compute_leaf, entries)) or [NO_HASH]
    while len(level) > 1:
        padded = [*level, NO_HASH]
        level = [sha256(b"\1", *padded[left : left + 2]) for left in range(0, len(level), 2)]
    return level[0]


def build_vote(genesis_id, team, number, epoch, digest):
    """Return the bytes that a member signs to commit to a digest."""
    slot_id = sha256(cbor2.dumps(["tmesh slot 1", team.encode() + LEDGER_SUFFIX, number]))
    subject = slot_id + bytes([COMMIT_VOTE]) + epoch.to_bytes(4) + sha256(digest)
    return genesis_id + b"tmesh item 1" + subject


def is_quorum(votes, size):
    return 2 * votes > size + (size - 1) // 3


def check_votes(members, team, vote, mask, signatures):
    agents = members.teams.get(team, ())
    bitmask = int.from_bytes(mask, "little")
    signers = [agent for agent in range(bitmask.bit_length()) if bitmask >> agent & 1]
    check(set(signers) <= set(agents), "an outsider signed")
    check(is_quorum(len(signers), len(agents)), "no quorum")
    cursor = Cursor(signatures)
    for agent in signers:
        check(is_signed(members.keys[agent], vote, cursor.take(64)), "a false vote")
    cursor.finish()


def verify_certificate(members, encoded):
    domain, resource, number, form, epoch, value, mask, signatures = cbor2.loads(encoded)
    check((domain, form) == ("tmesh slot certificate 1", COMMIT_VOTE), "no certificate")
    team = resource.removesuffix(LEDGER_SUFFIX).decode()
    header, entries = parse_block(value) if is_block(value) else (None, [])
    digest = header.digest if header else compute_digest(value)
    vote = build_vote(members.id, team, number, epoch, digest)
    check_votes(members, team, vote, mask, signatures)
    return Certificate(team, number, digest, header, entries)


def split_receipt(encoded):
    """Return a receipt's fields without its domain, and check only their types.

    The last two are its generation and its block's version. The old form has None and 1 there.
    """
    try:
        fields = cbor2.loads(encoded)
    except cbor2.CBORDecodeError as error:
        raise ValueError("no CBOR") from error
    check(isinstance(fields, list) and fields and cbor2.dumps(fields) == encoded, "no receipt")
    is_named = fields[0] == "tmesh receipt 2"
    check(is_named or fields[0] == "tmesh receipt 1", "no receipt")
    types = [int, int, bytes, bytes, bytes, int, bytes, bytes, bytes, *[int, int] * is_named]
    check(list(map(type, fields[1:])) == types, "no receipt")
    return fields[1:] if is_named else [*fields[1:], None, 1]


def verify_receipt(members, encoded, generation=0):
    """Return the transfer whose commit a receipt proves, if the `members` of `generation` voted."""
    *fields, named, version = split_receipt(encoded)
    number, epoch, head, mask, signatures, place, path, body, proofs_hash = fields
    check(named == (generation if members.version == 2 else None), "another generation")
    check(version in CODES and version <= members.version, "another version")
    transfer = parse_transfer(body)
    cursor = Cursor(head)
    header = take_header(cursor, version)
    cursor.finish()
    agenda = header.parent
    if place < agenda.size:
        check(place >= 0 and header.verdicts[place] == COMMIT, "no commit")
    else:
        agenda, place = header, place - agenda.size
        check(place in header.marks, "no commit")
    node = sha256(b"\0", transfer.id, proofs_hash)
    cursor = Cursor(path)
    for level in range((agenda.size - 1).bit_length()):
        sibling = cursor.take(32)
        node = sha256(b"\1", sibling, node) if place >> level & 1 else sha256(b"\1", node, sibling)
    cursor.finish()
    check(node == agenda.root, "the path misses the root")
    check(0 < epoch < 2**32, "no epoch")
    vote = build_vote(members.id, transfer.team, number, epoch, header.digest)
    check_votes(members, transfer.team, vote, mask, signatures)
    return transfer
