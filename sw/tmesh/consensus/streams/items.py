"""The name of a stream, and the three items that agents sign in each of its ticks."""

import dataclasses
import hashlib
import struct
from collections.abc import Iterable
from functools import cached_property, lru_cache
from typing import NamedTuple, Self

import cbor2

from tmesh.consensus.finality.slot import RESOURCE_BYTES, Slot
from tmesh.consensus.sections.items import DIGEST_BYTES, Form, hash_body
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.encoding import number, octets
from tmesh.fusion import Value
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: Periods and times travel as whole microseconds.
MICROSECONDS = 1_000_000

MIN_HERTZ, MAX_HERTZ = 0.1, 200

#: The periods after which a tick's items are stale.
LIFE = 8

#: The periods for which a tick of trails can wait for a slow acquisition.
LONG_LIFE = 256

#: Numbers of ticks, counts and times are below this.
LIMIT = 1 << 63

#: The longest report in a stream. Maps and trails fit, but a choice among hundreds of labels not.
REPORT_BYTES = 8192

#: The most members that decide a stream. A proposal can name an opening of each.
MAX_DECIDERS = 1024

#: The start of an opening's body: its count, and the time of its evidence.
OPENING_HEAD = struct.Struct(">QQ")

#: Follows that head if the author holds a checkpoint: a zero byte, with which no report starts,
#: the checkpoint's number, and a flag without meaning.
STATEMENT = struct.Struct(">xQ?")

#: The bytes of the checkpoint's number that can end a proposal.
NUMBER_BYTES = 8

#: A reference to an opening: its author, and the hash of its body. A proposal's body joins them.
REFERENCE = struct.Struct(f">I{DIGEST_BYTES}s")

#: Each step of a tick reads and names its openings again. So many are cached, in at most 7 MB.
_CACHED_OPENINGS = 256


@dataclasses.dataclass(frozen=True)
class StreamName:
    """A resource, and the period of its ticks in microseconds. Together they identify a stream."""

    resource: bytes
    microseconds: int

    def __post_init__(self) -> None:
        octets("resource", self.resource, most=RESOURCE_BYTES)
        longest = round(MICROSECONDS / MIN_HERTZ)
        number("period", self.microseconds, MICROSECONDS // MAX_HERTZ, longest + 1)

    @classmethod
    def of(cls, resource: str, hertz: float) -> Self:
        """Name the stream that a user's call means. Raises `InvalidInput` for a bad argument."""
        if not isinstance(resource, str):
            raise InvalidInput(f"resource must be text, not {type(resource).__name__}")
        hertz = checks.real("hertz", hertz)
        if not MIN_HERTZ <= hertz <= MAX_HERTZ:
            raise InvalidInput(f"hertz must be from {MIN_HERTZ} to {MAX_HERTZ}, not {hertz:g}")
        return cls(Slot(resource).resource, round(MICROSECONDS / hertz))

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of resource and period, which each signature in the stream covers."""
        return hash_body(cbor2.dumps(["tmesh stream 1", self.resource, self.microseconds]))

    @cached_property
    def period(self) -> float:
        """The period in seconds."""
        return self.microseconds / MICROSECONDS

    @property
    def text(self) -> str:
        """The resource as readable text."""
        return self.resource.decode(errors="backslashreplace")

    def build_signed_bytes(self, tick: int, form: Form, body: bytes) -> bytes:
        """Return the bytes to sign for an item. The signer prepends the swarm id."""
        body_hash = hashlib.sha256(body).digest()
        return b"tmesh tick 1" + self.id + tick.to_bytes(8) + form.to_bytes() + body_hash

    def sign_item(self, signer: Signer, tick: int, form: Form, body: bytes) -> "TickItem":
        """Create an item of a tick, signed by `signer`."""
        signature = signer.sign(self.build_signed_bytes(tick, form, body))
        return TickItem(form, signer.author, body, signature)


class TickItem(NamedTuple):
    """An opening, a proposal or an attestation. Its message names the stream and the tick."""

    form: Form
    author: int
    body: bytes
    signature: bytes


class Opening(NamedTuple):
    """The body of an opening. `checkpoint` names its author's newest, or is 0 without any."""

    repeats: int  # the opening's count
    time: int
    report: bytes
    checkpoint: int = 0
    #: Only release 0.5.0 set this flag. It is signed, but has no effect.
    wants_audit: bool = False

    def encode(self) -> bytes:
        """Return the canonical bytes."""
        statement = STATEMENT.pack(self.checkpoint, self.wants_audit) if self.checkpoint else b""
        return OPENING_HEAD.pack(self.repeats, self.time) + statement + self.report

    @staticmethod
    @lru_cache(maxsize=_CACHED_OPENINGS)
    def decode(body: bytes) -> "Opening":
        """Split a body of a legal length into its fields, without checking them."""
        (count, time), rest = OPENING_HEAD.unpack_from(body), body[OPENING_HEAD.size :]
        if len(rest) < STATEMENT.size or rest[0]:
            return Opening(count, time, rest)
        return Opening(count, time, rest[STATEMENT.size :], *STATEMENT.unpack_from(rest))


class Proposal(NamedTuple):
    """The body of a proposal: the openings to fuse, and the checkpoint to start from, or 0."""

    references: bytes
    checkpoint: int = 0

    def encode(self) -> bytes:
        """Return the canonical bytes."""
        return self.references + self.checkpoint.to_bytes(NUMBER_BYTES if self.checkpoint else 0)

    @staticmethod
    def decode(body: bytes) -> "Proposal":
        """Split a body of a legal length into its fields, without checking them."""
        end = len(body) - len(body) % REFERENCE.size
        return Proposal(body[:end], int.from_bytes(body[end:]))


def encode_time(seconds: float) -> int:
    """Round the time of evidence to microseconds. Raises `InvalidInput` if it is out of range."""
    seconds = checks.real("time", seconds, 0)
    if not seconds * MICROSECONDS < LIMIT:
        raise InvalidInput(f"time must be in seconds, and {seconds:g} is too large for that")
    return round(seconds * MICROSECONDS)


@lru_cache(maxsize=_CACHED_OPENINGS)
def refer_to(opening: TickItem) -> bytes:
    """Return the bytes by which proposals and requests name an opening."""
    return REFERENCE.pack(opening.author, hash_body(opening.body))


def split_references(joined: bytes) -> list[bytes]:
    """Split the references of a proposal, or of a request for openings."""
    return [joined[at : at + REFERENCE.size] for at in range(0, len(joined), REFERENCE.size)]


def join_references(openings: Iterable[TickItem]) -> bytes:
    """Return the references for a proposal of these openings, which must have different authors."""
    return b"".join(sorted(map(refer_to, openings)))


def build_attested(microseconds: int, verdict: Value) -> bytes:
    """Return the body of an attestation: the median time of the evidence, and a value's digest."""
    return microseconds.to_bytes(8) + verdict.digest
