"""The effects of an agent, which its host carries out in order."""

import dataclasses

from tmesh.consensus.finality import Certificate
from tmesh.consensus.seam import Persist, Send, SetTimer
from tmesh_legacy.rounds.agent.opinion import Work
from tmesh_legacy.rounds.agent.proof import Proof

__all__ = ["Compute", "Decided", "Effect", "Exposed", "Failed", "Persist", "Send", "SetTimer"]


@dataclasses.dataclass(frozen=True)
class Compute:
    """Asks the host to compute opinion updates on its device.

    `works` has the inputs of each update. The host passes the results to `Agent.computed`, with the
    `token` that identifies this request.

    Normally `claimed` is None, and the results are the new opinions. In an audit, `claimed` has the
    opinions that an author stated, and each result says whether that opinion is correct.
    """

    token: bytes
    works: tuple[Work, ...]
    claimed: tuple[int, ...] | None = None


@dataclasses.dataclass(frozen=True)
class Decided:
    """Tells the host that a decision is final, and carries its certificate."""

    certificate: Certificate


@dataclasses.dataclass(frozen=True)
class Exposed:
    """Tells the host that the agent has a new fraud proof, and has excluded the culprit."""

    proof: Proof


@dataclasses.dataclass(frozen=True)
class Failed:
    """Tells the host that the device computed a wrong result. The agent stops making statements."""

    reason: str


Effect = Send | SetTimer | Compute | Persist | Decided | Exposed | Failed
