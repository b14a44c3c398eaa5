"""The state that all streams of one agent share."""

import dataclasses

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.shares import Shares
from tmesh.consensus.streams.effects import StreamEffect
from tmesh.consensus.wire import Signer

#: The bytes a second of the replies to one neighbour.
REPLY_RATE = 1e6


@dataclasses.dataclass
class StreamScope:
    """An agent's identity, neighbours and their shares, and the time and effects of its call."""

    genesis: Genesis
    generation: int
    signer: Signer
    #: The bitmask of the agents in range.
    neighbours: int
    now: float = 0.0
    effects: list[StreamEffect] = dataclasses.field(default_factory=list)
    #: By neighbour: the replies to its requests.
    replies: Shares = dataclasses.field(default_factory=lambda: Shares(REPLY_RATE, REPLY_RATE))
