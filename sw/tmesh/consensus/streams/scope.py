"""The state that all streams of one agent share."""

import dataclasses

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.streams.effects import StreamEffect
from tmesh.consensus.streams.shares import RateLimit
from tmesh.consensus.wire import Signer


@dataclasses.dataclass
class StreamScope:
    """An agent's identity, neighbours and rate limits, and the time and effects of its call."""

    genesis: Genesis
    generation: int
    signer: Signer
    #: The bitmask of the agents in range.
    neighbours: int
    now: float = 0.0
    effects: list[StreamEffect] = dataclasses.field(default_factory=list)
    #: By neighbour: the replies to its requests.
    replies: RateLimit = dataclasses.field(default_factory=RateLimit)
    #: By author: the forwarding of its openings in all streams that the user has not started.
    forwarding: RateLimit = dataclasses.field(default_factory=RateLimit)
