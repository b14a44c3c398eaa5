"""The messages between agents, encoded as deterministic CBOR.

Each message carries a version number. `decode` checks that number and every other field.

Statements, votes and proofs carry their authors' signatures, but a message's `sender` field is
unsigned and can be forged. A host should therefore tell `Agent.receive` where a message came from.
"""

import contextlib
import dataclasses
import enum
from functools import cached_property

import cbor2

from tmesh.consensus.wire.bitmasks import AGENTS, packed, unpacked
from tmesh.consensus.wire.encoding import array, decoded_once, loaded, number, octets
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import NO_VOTES, SignedVotes, Summary, pack, unpack

#: The version of all messages.
VERSION = 1

#: The most bytes of a message, and the most doubts in one.
LARGEST, DOUBTS = 1 << 20, 1 << 8


class _Kind(enum.IntEnum):
    BUNDLE = 1
    REQUEST = 2
    EXPOSURE = 3


@dataclasses.dataclass(frozen=True)
class Bundle:
    """A message with statements and votes of one decision.

    `description` is the decision itself, for a receiver that may not know it yet.
    """

    sender: int
    decision: bytes
    description: Decision | None = None
    statements: tuple[Statement, ...] = ()
    votes: SignedVotes = dataclasses.field(default_factory=dict)

    @cached_property
    def encoded(self) -> bytes:
        """The message as canonical CBOR."""
        fields = [] if self.description is None else self.description.fields
        statements = [statement.encoded for statement in self.statements]
        parts = [VERSION, int(_Kind.BUNDLE), self.sender, self.decision, fields, statements]
        data = cbor2.dumps([*parts, self.ballots], canonical=True)
        return octets("bundle", data, most=LARGEST)

    @cached_property
    def ballots(self) -> bytes:
        """The votes that this message carries, packed into bytes for sending."""
        return pack(self.votes)


@dataclasses.dataclass(frozen=True)
class Request:
    """A message that asks a neighbour for the statements and votes that the sender lacks.

    - heights: for each author, how many of its statements the sender has checked in this epoch and
      generation. It is empty if the sender asks only about its `doubts`.
    - doubts: the (author, round) of each statement that the sender cannot check yet. The neighbour
      should reply with the statements that these cite.
    - summary: the votes that the sender already has.
    """

    sender: int
    decision: bytes
    epoch: int
    generation: int
    heights: tuple[int, ...]
    doubts: tuple[tuple[int, int], ...]
    summary: Summary

    @cached_property
    def encoded(self) -> bytes:
        """The message as canonical CBOR."""
        place = [self.decision, self.epoch, packed(self.generation)]
        doubts = [list(doubt) for doubt in self.doubts]
        parts = [VERSION, int(_Kind.REQUEST), self.sender, *place, list(self.heights), doubts]
        return cbor2.dumps([*parts, self.summary.encoded], canonical=True)


@dataclasses.dataclass(frozen=True)
class Exposure:
    """A message that carries a fraud proof."""

    sender: int
    proof: Proof

    @cached_property
    def encoded(self) -> bytes:
        """The message as canonical CBOR."""
        return cbor2.dumps(
            [VERSION, int(_Kind.EXPOSURE), self.sender, self.proof.encoded], canonical=True
        )


Message = Bundle | Request | Exposure


def decode(data: bytes) -> Message:
    """Decode a message. Raises `InvalidInput` unless the bytes are its canonical encoding."""
    return _decode_message(octets("message", data, most=LARGEST))


@decoded_once(count=1 << 12, size=1 << 14)
def _decode_message(data: bytes) -> Message:
    parts = array("message", loaded(data, LARGEST))
    if len(parts) < 3 or number("version", parts[0]) != VERSION:
        raise InvalidInput(f"message: it is not of version {VERSION}")
    _, kind, sender, *rest = parts
    sender = number("sender", sender, below=AGENTS)
    message: Message
    match number("kind", kind):
        case _Kind.BUNDLE:
            message = _read_bundle(sender, rest)
        case _Kind.REQUEST:
            message = _read_request(sender, rest)
        case _Kind.EXPOSURE:
            message = _read_exposure(sender, rest)
        case _:
            raise InvalidInput(f"message: there is no kind {kind}")
    if message.encoded != data:
        raise InvalidInput("message: the encoding is not canonical")
    return message


def _read_bundle(sender: int, rest: list[object]) -> Bundle:
    decision, fields, encoded, votes = array("bundle", rest, 4)
    decision, fields = octets("decision", decision, 32), array("description", fields)
    description = Decision.read(fields) if fields else None
    if description is not None and description.id != decision:
        raise InvalidInput("description: it is of another decision")
    statements = tuple(Statement.decode(item) for item in array("statements", encoded))
    bundle = Bundle(sender, decision, description, statements, unpack(votes))
    vars(bundle)["ballots"] = votes  # `unpack` takes only the bytes that `pack` gives
    return bundle


def _read_request(sender: int, rest: list[object]) -> Request:
    decision, epoch, generation, heights, doubts, summary = array("request", rest, 6)
    listed = array("doubts", doubts)
    number("doubts", len(listed), below=DOUBTS + 1)
    pairs = [array("doubt", item, 2) for item in listed]
    return Request(
        sender,
        octets("decision", decision, 32),
        number("epoch", epoch, least=1),
        unpacked("generation", generation),
        tuple(number("height", item) for item in array("heights", heights)),
        tuple((number("author", a, below=AGENTS), number("round", r, least=1)) for a, r in pairs),
        Summary.decode(octets("summary", summary)),
    )


def _read_exposure(sender: int, rest: list[object]) -> Exposure:
    (proof,) = array("exposure", rest, 1)
    return Exposure(sender, Proof.decode(octets("proof", proof)))


def parts(data: bytes) -> dict[str, int]:
    """Count a message's bytes by category, for traffic statistics.

    The categories are statements, votes, requests, proofs, and noise for unrecognised bytes.
    """
    with contextlib.suppress(InvalidInput):
        match loaded(data, LARGEST):
            case [_, _Kind.REQUEST, *_]:
                return {"requests": len(data)}
            case [_, _Kind.EXPOSURE, *_]:
                return {"proofs": len(data)}
            case [_, _Kind.BUNDLE, *_, bytes(ballots)]:
                votes = len(ballots) if ballots != NO_VOTES else 0
                return {"statements": len(data) - votes, "votes": votes}
    return {"noise": len(data)}
