"""Tampering with the radio messages that a Byzantine agent of *sections* sends."""

from collections.abc import Callable, Iterable, Sequence

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.seam import Broadcast, Send
from tmesh.consensus.sections.frame import FRAME_TAG
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.station import Station
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.support.errors import InvalidInput


class TamperingStation(Station):
    """A Byzantine agent's radio, which lets the callback `tamper` alter each outgoing message.

    If a message has items that this agent signed, each neighbour can get a different version, as
    with a directional antenna. Any other message is altered once, as if for a random neighbour, and
    that version is broadcast to all.
    """

    def __init__(
        self,
        genesis: Genesis,
        signer: Signer,
        frame_bytes: int,
        tamper: Callable[[int, Gossip], Iterable[bytes]],
    ) -> None:
        super().__init__(signer, len(genesis.keys), frame_bytes)
        self._tamper, self._neighbours = tamper, list(bits(genesis.neighbours[signer.author]))

    def pack(self, gossip: Gossip) -> Sequence[Broadcast | Send]:
        listeners = self._neighbours
        if all(item.author != self._me for item in gossip.items):
            listeners = [listeners[int(self.draw_share() * len(listeners))]]
        versions = {to: tuple(self._tamper(to, gossip)) for to in listeners}
        frames = {version: self._repack(gossip, version) for version in set(versions.values())}
        if len(frames) == 1:
            return frames.popitem()[1]
        return [
            Send(to, sent.frame) for to, version in versions.items() for sent in frames[version]
        ]

    def _repack(self, honest: Gossip, messages: Iterable[bytes]) -> list[Broadcast]:
        """Encode the tampered versions, `messages`, of one `honest` message as radio frames.

        Each keeps the radio header fields of the honest message, such as its addressee. Bytes that
        are no longer a valid message are put into frames as they are.
        """
        kept = {name: getattr(honest, name) for name in ("span", "orders", "to", "is_whole")}
        frames = list[Broadcast]()
        for message in messages:
            try:
                frames += self.encode(Gossip.decode(message, self._agents)._replace(**kept))
            except InvalidInput:
                frames += self.split([FRAME_TAG + message])
        return frames
