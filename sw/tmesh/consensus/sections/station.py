"""An agent's radio interface, shared by all its slots: framing, reassembly and reply timing."""

import hashlib
import itertools
from collections.abc import Iterable, Sequence

from tmesh.consensus.seam import Broadcast, Send
from tmesh.consensus.sections.fragments import FRAGMENT_TAG, Reassembly, split_frame
from tmesh.consensus.sections.frame import decode_frame, encode_frames
from tmesh.consensus.sections.message import MAX_MESSAGE_BYTES, Gossip
from tmesh.consensus.sections.orders import count_items
from tmesh.consensus.shares import Shares
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.encoding import number, octets
from tmesh.fusion.encoding import MAX_AGENTS

#: The smallest frames that an agent can work with.
MIN_FRAME_BYTES = 48

#: The estimated bytes of a small item.
ITEM_BYTES = 80

#: An order reserves the channel for this many beats, and for more with each of its first items.
RESERVED_BEATS = 0.02
RESERVED_ITEM_BEATS = 0.004
MAX_RESERVED_ITEMS = 18

#: The most slots whose replies wait at a time. A neighbour that gets none asks again.
MAX_REPLIES = 64

#: The bytes of replies that one neighbour may draw in a beat. A longer reply uses later beats.
REPLY_BYTES = 1 << 17


class Station:
    """An agent's radio interface, which turns messages into radio frames and back.

    `frame_bytes` is the most bytes that the radio sends at once.

    `replies` maps a slot's id to a reply that waits to be broadcast. It answers a neighbour's
    request about a slot that is not open at this agent, such as one that is already final. Each
    reply waits for a random delay. Otherwise all receivers of a request would answer at once, and
    their broadcasts would collide.
    """

    def __init__(self, signer: Signer, agents: int, frame_bytes: int) -> None:
        self.frame_bytes = number("frame_bytes", frame_bytes, least=MIN_FRAME_BYTES)
        self.replies: dict[bytes, Gossip] = {}
        #: The number of overheard orders whose answers may still be on air.
        self.reservations = 0
        self._me, self._agents = signer.author, number("agents", agents, below=MAX_AGENTS + 1)
        self._seed = hashlib.sha256(b"tmesh turns 1" + signer.secret).digest()
        self._draws = itertools.count()
        self._reassembly = Reassembly()
        # The agent has no clock, so it counts the beats for as long as a share is half empty.
        self._shares, self._beat, self._counts_until = Shares(REPLY_BYTES, REPLY_BYTES), 0, 0.0

    @property
    def needs_refill(self) -> bool:
        """Whether a neighbour has drawn half of its share, so that `refill` is due after a beat."""
        return self._beat < self._counts_until

    def has_credit(self, neighbour: int) -> bool:
        """Return whether a neighbour's requests are answered now."""
        return self._shares.allows(neighbour, self._beat)

    def charge(self, neighbour: int, size: int) -> None:
        """Count a reply of `size` bytes against the share of the neighbour that asked for it."""
        self._shares.charge(neighbour, size, self._beat)
        left = self._shares.find_balance(neighbour, self._beat) / REPLY_BYTES
        self._counts_until = max(self._counts_until, self._beat + 0.5 - left)

    def refill(self) -> None:
        """Give each neighbour the share of another beat."""
        self._beat += 1

    def reserve_channel(self, gossip: Gossip) -> float:
        """Reserve the channel if a message orders from one other agent; return the beats, or 0.

        The provider may be out of range, so that the radio would not sense its answer. The caller
        must call `end_reservation` after that time.
        """
        if len(gossip.orders) != 1 or self._me in gossip.orders:
            return 0
        self.reservations += 1
        items = min(sum(map(count_items, gossip.orders.values())), MAX_RESERVED_ITEMS)
        return RESERVED_BEATS + items * RESERVED_ITEM_BEATS

    def end_reservation(self) -> None:
        """End one reservation of `reserve_channel`."""
        self.reservations -= 1

    def draw_share(self) -> float:
        """Draw a pseudo-random number in [0, 1) to jitter a timer. No neighbour can predict it."""
        digest = hashlib.sha256(self._seed + next(self._draws).to_bytes(8)).digest()
        return int.from_bytes(digest[:4]) / (1 << 32)

    def queue_reply(self, reply: Gossip) -> None:
        """Queue a reply for broadcast, keeping at most one for each slot.

        Of two replies for one slot, the one with a certificate is kept, or else a random one. It
        gets the items of both.
        """
        earlier = self.replies.get(reply.slot.id)
        if earlier is None:
            is_kept = len(self.replies) < MAX_REPLIES
        else:
            is_kept = not earlier.certificate and (
                bool(reply.certificate) or self.draw_share() < 0.5
            )
        if is_kept:
            self.replies[reply.slot.id] = reply
        if earlier is not None and (items := tuple(dict.fromkeys(earlier.items + reply.items))):
            self.replies[reply.slot.id] = self.replies[reply.slot.id]._replace(items=items)

    def pack(self, gossip: Gossip) -> Sequence[Broadcast | Send]:
        """Return the effects that broadcast a message. Simulated Byzantine agents override this."""
        return self.encode(gossip)

    def encode(self, gossip: Gossip) -> list[Broadcast]:
        """Encode a message as radio frames, and return the effects that broadcast them."""
        size = MAX_MESSAGE_BYTES if gossip.is_whole else self.frame_bytes
        return self.split(encode_frames(gossip, self._agents, size))

    def split(self, frames: Iterable[bytes]) -> list[Broadcast]:
        """Return the effects that broadcast the encoded messages in `frames`.

        A message longer than the radio's limit, `self.frame_bytes`, is cut into fragments. Each
        fragment gets its own broadcast.
        """
        return [
            Broadcast(part) for frame in frames for part in split_frame(frame, self.frame_bytes)
        ]

    def unpack(self, frame: bytes, source: int) -> Gossip | None:
        """Decode a radio frame from the neighbour `source` into a message.

        The frame may be only a fragment of a message. In that case it is stored, and the result is
        None until all fragments have arrived. Raises `InvalidInput` if the frame is malformed.
        """
        if type(frame) is not bytes:
            frame = octets("frame", frame)
        if frame[:1] == FRAGMENT_TAG:
            whole = self._reassembly.add(frame, source)
            if whole is None:
                return None
            frame = whole
        gossip = decode_frame(frame, self._agents)
        if gossip.to is None or gossip.to == self._me:
            return gossip
        return gossip._replace(asks=False, subscribed=0, ranges=b"")
