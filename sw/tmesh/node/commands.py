"""The commands of the control socket, as one record each. docs/socket.md describes them.

A client sends a record, and the server checks a line against its fields. The command's name is
that of its class, in snake case and without the last word. `tmesh.node.ledger.commands` has the
calls of the ledger.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Literal, NamedTuple

from tmesh.consensus.teams.rounds import RESOURCE
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES

#: The keys of `describe_evidence`. In a line, they stand among the command's other arguments.
type EvidenceFields = Mapping[str, Any]


class TrackCommand(NamedTuple):
    resource: str
    hertz: float
    max_age: float | None = None
    evidence: EvidenceFields = MappingProxyType({})
    time: float | None = None


class UpdateCommand(NamedTuple):
    """A further line of `TrackCommand`. It has no name."""

    evidence: EvidenceFields
    time: float | None = None


class StatusCommand(NamedTuple):
    pass


class BelieveCommand(NamedTuple):
    resource: str
    evidence: EvidenceFields
    max_age: float | None = None
    numbers: list[int] | None = None
    number: int | None = None


class ForgetCommand(NamedTuple):
    resource: str


class DecideCommand(NamedTuple):
    resource: str
    evidence: EvidenceFields
    number: int | Literal["next"] = 0


class AnswerCommand(NamedTuple):
    resource: str
    evidence: EvidenceFields
    number: int = 0


class FinalCommand(NamedTuple):
    resource: str
    number: int = 0


class ProvisionalCommand(NamedTuple):
    resource: str
    number: int = 0


class AmendCommand(NamedTuple):
    swarm: str
    warn_first: bool = False


class WatchCommand(NamedTuple):
    pass


class QuestionsCommand(NamedTuple):
    pass


class CertifyFramesCommand(NamedTuple):
    evidence: EvidenceFields
    number: int = 0
    resource: str = RESOURCE
    timeout: float | None = None


class GlueCommand(NamedTuple):
    number: int = 0
    resource: str = RESOURCE
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
    resilience: int = 0


#: Of several commands in a line, the first of these runs.
type Command = (
    TrackCommand
    | StatusCommand
    | BelieveCommand
    | ForgetCommand
    | DecideCommand
    | AnswerCommand
    | FinalCommand
    | ProvisionalCommand
    | AmendCommand
    | WatchCommand
    | QuestionsCommand
    | CertifyFramesCommand
    | GlueCommand
)
