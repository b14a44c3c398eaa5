"""The interface of a kind of question.

A kind defines three types, and the way from each to the next::

    evidence ──encode_report, read_report──▶ reading ──collapse──▶ answer ──to_result──▶ result

Evidence and results are the user's objects, in floating point. Readings and answers are exact, so
all agents compute the same answer. A new kind needs its module, an entry in `tmesh.fusion.kinds`,
and its JSON form in `tmesh.fusion.plain`. docs/extending.md has an example.
"""

import abc
import dataclasses
from collections.abc import Mapping
from typing import Any, ClassVar, Generic, TypeVar

from tmesh.errors import InvalidInput
from tmesh.fusion.core import CountingCore
from tmesh.fusion.encoding import Reader
from tmesh.isa.opcodes import Opcode
from tmesh.numeric import IntArray

EvidenceT = TypeVar("EvidenceT")
ReadingT = TypeVar("ReadingT")
AnswerT = TypeVar("AnswerT")

#: The two ends of a link, the lower agent first.
Link = tuple[int, int]


@dataclasses.dataclass(frozen=True)
class Report(Generic[ReadingT]):
    """One author's question and evidence, decoded."""

    reading: ReadingT
    options: bytes = b""  #: reports of a kind answer the same question only if these are equal
    tolerance: int = 0  #: in hundredths of a degree, for kinds that have one


@dataclasses.dataclass(frozen=True)
class Testimony(Generic[ReadingT]):
    """The input of a collapse: the decoded evidence of all witnesses that answer one question.

    A question is a kind with its options. The one with the most witnesses is collapsed.
    """

    readings: Mapping[int, ReadingT]  #: by author, in ascending order; never empty
    options: bytes
    tolerance: int  #: the lower median of the witnesses' tolerances
    faults: int
    traced: bool  #: whether the caller asked for the course of the entropy


@dataclasses.dataclass(frozen=True, kw_only=True)
class Diagnostics:
    """Facts about a collapse that explain its value. Agents do not vote on them."""

    pruned: tuple[Any, ...] = ()  #: the pruned authors, or for frames the pruned links (i, j)
    entropy: float = 0.0  #: of the final mixture, in nat; for frames, the mean over the agents
    links: tuple[Link, ...] = ()  #: the kept links of frames
    unmatched: tuple[Link, ...] = ()  #: stated links that the other end omits or contradicts
    trace: tuple[tuple[int, float], ...] = ()  #: the entropy in nat by sweep, or by pruned reports


class Kind(abc.ABC, Generic[EvidenceT, ReadingT, AnswerT]):
    """The formats and the arithmetic of one kind of question. Instances hold no state."""

    name: ClassVar[str]
    code: ClassVar[int]  #: the first byte of reports and values, from 1 on
    evidence_type: ClassVar[type]
    opcodes: ClassVar[tuple[Opcode, ...]] = ()  #: the commands that `collapse` needs of a device

    @abc.abstractmethod
    def encode_report(self, evidence: EvidenceT, author: int) -> bytes:
        """Quantise the evidence, and encode it as a report, without the leading kind byte."""

    @abc.abstractmethod
    def read_report(self, reader: Reader) -> Report[ReadingT]:
        """Read the output of `encode_report`. Raise `InvalidInput` for any other bytes."""

    def check_reading(self, reading: ReadingT, author: int, agents: int) -> None:
        """Raise `InvalidInput` if `reading` is impossible for `author` in a swarm of this size."""

    @abc.abstractmethod
    def collapse(
        self, testimony: Testimony[ReadingT], core: CountingCore
    ) -> tuple[AnswerT, Diagnostics]:
        """Fuse the witnesses' decoded evidence into an answer, using only integer arithmetic.

        An implementation must not raise for any evidence that passed validation.
        """

    def is_backed(self, answer: AnswerT, testimony: Testimony[ReadingT]) -> bool:
        """Return whether enough witnesses took part for this kind's accuracy guarantee to hold.

        By default, that takes more than twice as many witnesses as tolerated Byzantine agents.
        """
        return len(testimony.readings) > 2 * testimony.faults

    def is_contested(self, answer: AnswerT) -> bool:
        """Return whether contradictory links were pruned to reach the answer; False by default."""
        return False

    @abc.abstractmethod
    def encode_answer(self, answer: AnswerT) -> bytes:
        """Encode an answer as the bytes that follow the header of a `Value`."""

    @abc.abstractmethod
    def read_answer(self, reader: Reader) -> AnswerT:
        """Read the output of `encode_answer`. Raise `InvalidInput` for any other bytes."""

    @abc.abstractmethod
    def to_result(self, answer: AnswerT) -> object:
        """Convert an answer to the user's type, or to None if it is inconclusive."""

    def get_frame(self, answer: AnswerT, agent: int) -> IntArray:
        """Return the unit quaternion (4,) from the common frame into an agent's frame."""
        raise InvalidInput(f"frames must be a value of the kind frames, not {self.name}")

    def turn_answer(self, answer: AnswerT, frames_digest: bytes, frame: IntArray) -> AnswerT:
        """Rotate an answer from the common frame into an agent's `frame` (4,).

        `frames_digest` names the frames value that `frame` came from. Raises `InvalidInput` if the
        answer was decided in other frames, or if the kind cannot be rotated.
        """
        raise InvalidInput(f"a value of the kind {self.name} cannot be read in another frame")
