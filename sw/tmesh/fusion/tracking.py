"""The interface of a kind that tracks: each fusion starts from the *checkpoint* of an earlier one.

A stream certifies such checkpoints, and waits longer for the ticks of these kinds.
"""

import abc
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Protocol

from tmesh.fusion.kind import Kind

if TYPE_CHECKING:
    from tmesh.fusion.reports import Decoded
    from tmesh.fusion.section import Fused


class EvidenceBacklog[EvidenceT](Protocol):
    """Keeps an agent's earlier evidence while its stream certifies no checkpoint."""

    def add(self, evidence: EvidenceT, /) -> None:
        """Note the agent's newest evidence."""

    def attach(self, evidence: EvidenceT, checkpoint: bytes, room: int, /) -> EvidenceT:
        """Return `evidence`, or a copy with all that `checkpoint` lacks in `room` more bytes."""


class TrackingKind[EvidenceT, ReadingT, AnswerT](Kind[EvidenceT, ReadingT, AnswerT]):
    """A kind whose `collapse` continues from `Testimony.checkpoint`."""

    @abc.abstractmethod
    def get_checkpoint(self, answer: AnswerT) -> bytes:
        """Return the new state if the answer has advanced its track, and else no bytes."""

    @abc.abstractmethod
    def get_track(self, answer: AnswerT) -> str | None:
        """Return the name of the answer's track, if it has one."""

    @abc.abstractmethod
    def get_reasons(self, answer: AnswerT) -> Mapping[int, str]:
        """Return why each witness that the answer leaves out has no result."""

    @abc.abstractmethod
    def mark_private(self, checkpoint: bytes, /) -> bytes:
        """Return a checkpoint as the start of a tick without a quorum."""

    @abc.abstractmethod
    def fork_track(self, checkpoint: bytes, group: Iterable[int], /) -> bytes:
        """Return a checkpoint as the beginning of the private track of the agents in `group`."""

    @abc.abstractmethod
    def open_backlog(self, agent: int) -> EvidenceBacklog[ReadingT]:
        """Return an empty backlog for one stream. It takes the results of `freeze_evidence`."""

    @abc.abstractmethod
    def resume(
        self,
        previous: "Fused",
        reports: "Decoded",
        agents: int,
        faults: int,
        collapse: Callable[[bytes | None], "Fused"],
    ) -> "Fused":
        """Check that `reports` follow the `previous` of `tmesh.fuse`, and `collapse` from it."""
