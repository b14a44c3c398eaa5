"""The effects that a `StreamAgent` returns to its host, besides `Send` and `Collapse`."""

import dataclasses
from typing import Any

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.effects import Collapse
from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.consensus.streams.items import StreamName
from tmesh.fusion import Value


@dataclasses.dataclass(frozen=True)
class StoreBound:
    """A request to store that the agent may have signed all ticks of a stream up to `bound`.

    The host must write it to disk before it carries out any later effect, or else stop the agent.
    """

    stream: StreamName
    bound: int


@dataclasses.dataclass(frozen=True)
class Estimate:
    """The collapse of the openings that the agent holds for a tick. It is not signed.

    Each estimate of a running stream has a higher (`number`, `count`) than the one before.
    """

    stream: StreamName
    number: int
    #: The periods for which the tick has stood still. Only the count 0 can be certified.
    count: int
    #: When the agent opened the tick, on its host's clock; at a node, that is ``time.monotonic``.
    opened: float
    verdict: Value
    #: The number of authors with evidence.
    witnesses: int
    #: The median time of the evidence, in seconds on the witnesses' clocks; 0 without any.
    time: float
    #: Whether a quorum has proved that the tick is current. If not, the openings may be replays.
    fresh: bool = False
    #: How far the witnesses lie from the value, as in `Fused.spread`; empty with at most 2f.
    spread: tuple[float, ...] = ()

    @property
    def value(self) -> Any:
        """The estimated result as a user's object, or None if the evidence was inconclusive."""
        return self.verdict.result

    @property
    def backed(self) -> bool:
        """Whether the evidence suffices for the kind's promise."""
        return self.verdict.backed


@dataclasses.dataclass(frozen=True)
class Settled:
    """Notice that an estimate's tick has ended: with its certificate, or with None if dropped."""

    estimate: Estimate
    certificate: TickCertificate | None


@dataclasses.dataclass(frozen=True)
class OtherRate:
    """Notice that `member` runs the resource of a started stream only at the rate of `theirs`.

    It comes at most once for each member while the stream runs.
    """

    stream: StreamName
    member: int
    theirs: StreamName


@dataclasses.dataclass(frozen=True)
class Acquired:
    """Notice that a certified tick has started a new track, whose frame may differ."""

    stream: StreamName
    number: int


StreamEffect = Send | Collapse | StoreBound | Estimate | Settled | OtherRate | Acquired
