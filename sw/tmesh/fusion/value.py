"""Values: the outcome of a collapse, in the canonical form that agents vote on."""

import dataclasses
import functools
import hashlib
from collections.abc import Mapping
from typing import Any, Self

from tmesh.core.numeric import IntArray
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kinds import KINDS, AnyKind, find_kind, get_tracking, read_kind
from tmesh.fusion.robust_mean import check_frames
from tmesh.fusion.transactions.kind import Ruling, Transaction, is_ruling_on
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: The encoded value of a section without witnesses.
NO_WITNESSES = b"\0"

_DIGEST_PREFIX = b"tmesh value\0"

#: The kind's code and the flag `backed`.
_HEAD_BYTES = 2


@dataclasses.dataclass(frozen=True)
class Value:
    """The result of fusing a slot's evidence, in the canonical form that agents vote on.

    Two values are equal if their encoded bytes are. `decode` builds a value from such bytes.

    The value of a choice names the winning label, but no vote counts, sums or losing labels. Agents
    with slightly different evidence therefore still vote for identical bytes.
    """

    encoded: bytes = dataclasses.field(repr=False)  #: the canonical bytes
    kind: str  #: the name of the kind; empty without witnesses
    backed: bool  #: whether the evidence suffices for the promise of its kind
    contested: bool  #: whether a link was pruned, or a map has a suspect
    answer: Any = dataclasses.field(compare=False)  #: the exact form of `result`, by kind

    @classmethod
    def decode(cls, encoded: bytes) -> Self:
        """Decode untrusted bytes. Raise `InvalidInput` unless they are a canonical value."""
        if not isinstance(encoded, bytes):
            raise InvalidInput(f"a value must be bytes, not {type(encoded).__name__}")
        if encoded == NO_WITNESSES:
            return cls(encoded, kind="", backed=False, contested=False, answer=None)
        reader = Reader(encoded)
        kind, backed = read_kind(reader), reader.read_flag("backed")
        answer = kind.read_answer(reader)
        reader.check_end()
        return cls.from_answer(kind, answer, backed)

    @classmethod
    def from_answer(cls, kind: AnyKind, answer: object, backed: bool) -> Self:
        """Wrap the fused `answer` of the evidence kind `kind` in a `Value`, with its encoding.

        `backed` says whether enough agents gave evidence for the kind's accuracy guarantee to hold.
        """
        encoded = bytes([kind.code, backed]) + kind.encode_answer(answer)
        return cls(encoded, kind.name, backed, kind.is_contested(answer), answer)

    def __bool__(self) -> bool:
        """A transaction's value is true only as a backed commit, and so is whatever holds it."""
        ruling = get_ruling(self)
        return ruling is None or (self.backed and bool(ruling))

    @property
    def ambiguous(self) -> bool:
        """Whether a grossly different map or set of frames explains the evidence nearly as well."""
        return bool(self.kind) and KINDS[self.kind].is_ambiguous(self.answer)

    @property
    def unchecked(self) -> bool:
        """Whether frames are unbacked only because too few agents have one that a cycle checks."""
        return self.kind == "frames" and bool(self.answer.unchecked)

    @property
    def reasons(self) -> Mapping[int, Any]:
        """For trails, why each witness without a pose has none. It is empty for other kinds."""
        return dict(kind.get_reasons(self.answer)) if (kind := get_tracking(self.kind)) else {}

    @property
    def checkpoint(self) -> bytes:
        """For a tick of trails that advanced the track, the filter's new state; else empty."""
        return kind.get_checkpoint(self.answer) if (kind := get_tracking(self.kind)) else b""

    @property
    def track(self) -> str | None:
        """For trails, `TrailMap.track`. A track keeps its name through ticks without any pose."""
        return kind.get_track(self.answer) if (kind := get_tracking(self.kind)) else None

    @functools.cached_property
    def digest(self) -> bytes:
        """The 32 bytes by which votes name this value."""
        head, answer = self.encoded[:_HEAD_BYTES], self.encoded[_HEAD_BYTES:]
        if kind := find_kind(head):
            answer = kind.cut_signed(answer)
        return hashlib.sha256(_DIGEST_PREFIX + head + answer).digest()

    @functools.cached_property
    def result(self) -> Any:
        """The fused result as a user's object, or None if the evidence was inconclusive.

        A choice gives a label, a point or direction an array, and an attitude a `Rotation`. Frames
        give a dict from agent to `Rotation`, sightings a `Map`, and trails a `TrailMap`.
        A transaction gives a `Ruling`.
        """
        return KINDS[self.kind].to_result(self.answer) if self.kind else None

    def in_frame(self, frames: "Value", agent: int) -> Any:
        """Return this fused direction or attitude in `agent`'s own coordinates.

        `frames` is the result of the earlier decision that fixed the swarm's common frame. Returns
        a vector (3,) or a `Rotation`, or None if the fusion gave no result.

        Raises
        ------
        InvalidInput
            If this value is not a direction or attitude that was fused in that common frame, or if
            `frames` has no rotation for the agent.
        """
        common = check_frames(frames)
        frame = common.get_frame(agent)
        if not self.kind:
            return None
        kind = KINDS[self.kind]
        return kind.to_result(kind.turn_answer(self.answer, common.digest, frame))

    def get_frame(self, agent: int) -> IntArray:
        """Return one agent's rotation from a value of the kind frames, as a quaternion (4,).

        The quaternion is in fixed point. Raises `InvalidInput` if this value is of another kind, or
        has no frame for the agent.
        """
        check_frames(self)
        return KINDS[self.kind].get_frame(self.answer, checks.integer("agent", agent))


def get_ruling(value: Value) -> Ruling | None:
    """Return the name and the verdict of a transaction, or None for a value of another kind."""
    return value.answer if isinstance(value.answer, Ruling) else None


def is_commit_of(value: Value, name: str) -> bool:
    """Tell whether `value` is the backed commit of the transaction `name`."""
    if not isinstance(name, str):
        raise InvalidInput(f"name must be text, not {type(name).__name__}")
    ruling = get_ruling(value)
    if ruling is None or not value.backed:
        return False
    return ruling.verdict == "commit" and is_ruling_on(ruling, name)


def respell_name(value: Value, *evidence: object) -> Value:
    """Give a transaction's `value` the spelling of the first `evidence` that has its name.

    The value keeps its bytes, and so its digest.
    """
    if (ruling := get_ruling(value)) is not None:
        for entry in evidence:
            if isinstance(entry, Transaction) and is_ruling_on(ruling, entry.name):
                return dataclasses.replace(value, answer=Ruling(entry.name, ruling.verdict))
    return value


def is_undecided(value: Value) -> bool:
    """Tell whether `value` is a transaction that neither committed nor aborted."""
    ruling = get_ruling(value)
    return ruling is not None and ruling.verdict == "undecided"


def make_provisional(value: Value) -> Value:
    """Return what a caller may see of `value` before a quorum has voted."""
    kind = find_kind(value.encoded)
    if kind is None or (answer := kind.make_provisional(value.answer)) is value.answer:
        return value
    return Value.from_answer(kind, answer, value.backed)
