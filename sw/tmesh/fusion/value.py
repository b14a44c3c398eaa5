"""Values: the outcome of a collapse, in the canonical form that agents vote on."""

import dataclasses
import functools
import hashlib
from typing import Any, Self

from tmesh import checks
from tmesh.errors import InvalidInput
from tmesh.fusion.encoding import Reader
from tmesh.fusion.interference import check_frames
from tmesh.fusion.kinds import KINDS, AnyKind, read_kind
from tmesh.numeric import IntArray

#: The encoded value of a section without witnesses.
NO_WITNESSES = b"\0"

_DIGEST_PREFIX = b"tmesh value\0"


@dataclasses.dataclass(frozen=True)
class Value:
    """The outcome of a collapse. Values are equal if their bytes are; `decode` makes one.

    A value holds no counts, sums or losing labels. Agents whose sections differ slightly therefore
    still vote for the same choice.
    """

    encoded: bytes = dataclasses.field(repr=False)  #: the canonical bytes
    kind: str  #: the name of the kind; empty without witnesses
    backed: bool  #: whether the result has enough witnesses for the promise of its kind
    contested: bool  #: whether a link of frames was pruned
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
        """Make the value of an answer that `kind` computed."""
        encoded = bytes([kind.code, backed]) + kind.encode_answer(answer)
        return cls(encoded, kind.name, backed, kind.is_contested(answer), answer)

    @functools.cached_property
    def digest(self) -> bytes:
        """The 32 bytes by which votes name this value."""
        return hashlib.sha256(_DIGEST_PREFIX + self.encoded).digest()

    @functools.cached_property
    def result(self) -> Any:
        """The label, array, Rotation, or dict of Rotations by agent; None if inconclusive."""
        return KINDS[self.kind].to_result(self.answer) if self.kind else None

    def in_frame(self, frames: "Value", agent: int) -> Any:
        """Return a direction (3,) or an attitude in an agent's own frame; None if inconclusive.

        Raises
        ------
        InvalidInput
            If the witnesses did not refer to `frames`, or the agent has no frame in it.
        """
        common = check_frames(frames)
        frame = common.get_frame(agent)
        if not self.kind:
            return None
        kind = KINDS[self.kind]
        return kind.to_result(kind.turn_answer(self.answer, common.digest, frame))

    def get_frame(self, agent: int) -> IntArray:
        """Return an agent's rotation in this frames value, as an integer unit quaternion (4,).

        Raises `InvalidInput` for another kind, or an agent without a frame.
        """
        check_frames(self)
        return KINDS[self.kind].get_frame(self.answer, checks.integer("agent", agent))
