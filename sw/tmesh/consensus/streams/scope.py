"""The state that all streams of one agent share."""

import dataclasses
from collections.abc import Sequence

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.seam import Send
from tmesh.consensus.shares import Shares
from tmesh.consensus.streams.effects import StreamEffect
from tmesh.consensus.wire import Signer

#: The bytes a second of the replies to one neighbour.
REPLY_RATE = 1e6

#: The bytes that a share is charged for an item or a request, beyond its length.
HANDLING_BYTES = 500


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

    def reply(self, neighbour: int, messages: Sequence[bytes]) -> None:
        """Send messages that a neighbour has caused, if its share allows them."""
        if self.replies.take(neighbour, HANDLING_BYTES + sum(map(len, messages)), self.now):
            self.effects += [Send(neighbour, message) for message in messages]
