"""A judge of streams that follows docs/formats.md, and shares no code with agents."""

import hashlib
import math
import struct
from collections import defaultdict

import cbor2

ATTESTATION, OPENING, PROPOSAL = 1, 3, 5

#: A fresh result's tick is at most so many periods older than the caller's opening of it.
MAX_AGE = 10

#: No message of so small a swarm is longer.
MAX_BYTES = 10_000


def digest(data):
    return hashlib.sha256(data).digest()


def read_point(data):
    """Read the report or, after its flag, the value of a point with no negative coordinate."""
    ranks = struct.unpack(f">{data[0]}Q", data[1:])
    return [struct.unpack(">d", (rank - (1 << 63)).to_bytes(8))[0] for rank in ranks]


def split_opening(body):
    """Return an opening's checkpoint and its report."""
    if body[16:17] == b"\0":
        return int.from_bytes(body[17:25]), body[26:]
    return 0, body[16:]


def split_proposal(body):
    """Return the references of a proposal, and the checkpoint that it names."""
    parts = [body[at : at + 36] for at in range(0, len(body), 36)]
    return (parts[:-1], int.from_bytes(parts[-1])) if len(body) % 36 else (parts, 0)


def split_value(value):
    """Return the three fields of a value of the toy filter, which a plain value leaves empty."""
    return cbor2.loads(value[1:]) if value[:1] == b"T" else (b"", b"", value)


def take_lower_median(numbers):
    return sorted(numbers)[(len(numbers) - 1) // 2]


def find_first_proposer(tick, size):
    rounds, place = divmod(tick, size)
    return (place + rounds // 8) % size


class TickOracle:
    """Follows the messages of one stream under one genesis. `breaches` lists broken promises.

    An honest agent a measures the point (a, time).
    """

    def __init__(self, genesis, resource, microseconds, liars, verify):
        self.size, self.faults, self.liars = len(genesis.keys), genesis.faults, set(liars)
        self.quorum, self.breaches = (self.size + self.faults) // 2 + 1, []
        self._name, self._verify = [resource, microseconds], verify
        self._id = digest(cbor2.dumps(["tmesh stream 1", *self._name]))
        self._said, self._openings = {}, {}
        #: By honest author: (tick, time) of its openings.
        self._opened = defaultdict(list)
        self._proposals, self._attesters = defaultdict(set), defaultdict(lambda: defaultdict(set))
        #: The checkpoint of each computed value, by the value's digest.
        self._carried = {}
        #: By honest agent: its user's newest checkpoint. By tick: the same, when each opened it.
        self._held, self._held_at = {}, defaultdict(dict)

    def note_value(self, value):
        self._carried[digest(b"tmesh value\0" + value)] = split_value(value)[1]

    def note_start(self, agent):
        self._held[agent] = 0

    def note_delivery(self, agent, tick, value):
        """Note a certified value that an honest agent gave to its user."""
        if split_value(value)[1]:
            self._held[agent] = max(tick, self._held[agent])

    def note_message(self, sender, message, now):
        """Record the items that `sender` signed in a well-formed message."""
        if message[0] == 2:  # of a checkpoint
            return
        _, *name, tick, _, items, _, _ = cbor2.loads(message)
        for form, author, body, _ in items if name == self._name else ():
            if author != sender:
                continue
            if form == OPENING:
                self._openings[tick, author.to_bytes(4) + digest(body)] = body
            elif form == PROPOSAL:
                self._proposals[tick].add(body)
            if author not in self.liars:
                self._note_honest(tick, form, author, body)
                if form == OPENING and body[:8] == bytes(8):
                    self._opened[author].append((tick, now))
                    self._held_at[tick].setdefault(author, self._held[author])

    def note_fresh(self, agent, tick, opened):
        """Check a result that passes as fresh: no quorum was in its tick long before `opened`."""
        limit = opened - 1.03 * MAX_AGE * self._name[1] / 1e6  # clocks drift
        early = [
            min((time for number, time in rows if number >= tick), default=math.inf) < limit
            for rows in self._opened.values()
        ]
        if sum(early) >= self.quorum - len(self.liars):
            self.breaches.append(f"agent {agent} takes the old tick {tick} for fresh")

    def note_decoding(self, agent, data):
        if len(data) > MAX_BYTES:
            self.breaches.append(f"agent {agent} decodes a message of {len(data)} bytes")

    def _note_honest(self, tick, form, author, body):
        count = body[:8] if form == OPENING else b""
        if self._said.setdefault((tick, form, author, count), body) != body:
            self.breaches.append(f"agent {author} signed two items of form {form} in tick {tick}")
        if form == ATTESTATION:
            self._attesters[tick][body].add(author)
            needed = self.quorum - len(self.liars)  # the liars may sign anything
            if sum(len(honest) >= needed for honest in self._attesters[tick].values()) > 1:
                self.breaches.append(f"tick {tick} can have two certificates")

    def note_certificate(self, encoded):
        """Check a certificate's signatures, and that its value is the median of a proposal."""
        _, *name, _, tick, time, value, signers, signatures = cbor2.loads(encoded)
        attested = time.to_bytes(8) + digest(b"tmesh value\0" + value)
        signed = b"tmesh tick 1" + self._id + tick.to_bytes(8) + b"\1" + digest(attested)
        authors = [a for a in range(self.size) if int.from_bytes(signers, "little") >> a & 1]
        valid = [self._verify(a, signed, signatures[64 * i :][:64]) for i, a in enumerate(authors)]
        if name != self._name or len(valid) < self.quorum or not all(valid):
            self.breaches.append(f"tick {tick}: no quorum signed its certificate")
        start, _, value = split_value(value)
        result = time, read_point(value[2:]) if value[0] else None
        proposals = map(split_proposal, self._proposals[tick])
        named = [number for section, number in proposals if self._explains(tick, section, result)]
        if not named:
            self.breaches.append(f"tick {tick}: {result} is the median of no proposal")
        else:
            self._check_start(tick, start, named)

    def _check_start(self, tick, start, named):
        """Check that a tick starts from a named checkpoint, which f + 1 honest have not passed."""
        numbers = [number for number in named if self._find_checkpoint(number) == start]
        if not numbers:
            self.breaches.append(f"tick {tick} starts from no certified checkpoint")
        elif sum(held > max(numbers) for held in self._held_at[tick].values()) > self.faults:
            self.breaches.append(f"tick {tick} rolls the track back")

    def _find_checkpoint(self, tick):
        for body, honest in self._attesters[tick].items():
            if len(honest) >= self.quorum - len(self.liars):
                return self._carried[body[8:]] or None
        return None if tick else b""

    def _explains(self, tick, references, result):
        bodies = [self._openings.get((tick, reference)) for reference in references]
        if None in bodies or len({r[:4] for r in references}) < self.size - self.faults:
            return False
        if any(body[:8] != bytes(8) for body in bodies):  # a repeat is for estimates alone
            return False
        reports = [(int.from_bytes(body[8:16]), split_opening(body)[1]) for body in bodies]
        reports = [(time, read_point(report[1:])) for time, report in reports if report]
        if not reports:
            return result == (0, None)
        times, points = zip(*reports, strict=True)
        medians = [take_lower_median(column) for column in zip(*points, strict=True)]
        return result == (take_lower_median(times), medians)
