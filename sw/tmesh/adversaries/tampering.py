"""The radio of a Byzantine agent of *sections*."""

from collections.abc import Callable, Iterable, Sequence

from tmesh.errors import InvalidInput
from tmesh.finality.encoding import bits
from tmesh.genesis import Genesis
from tmesh.seam import Broadcast, Send
from tmesh.sections.frame import FRAME_TAG
from tmesh.sections.message import Gossip
from tmesh.sections.station import Station
from tmesh.wire import Signer


class TamperingStation(Station):
    """A Byzantine agent's radio, which passes each honest message through `tamper` first.

    It models a directional antenna: each neighbour can get a different version of a message with
    the agent's own items. Other messages are tampered with for one random neighbour, and broadcast.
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
        """Encode tampered `messages` as radio frames, with the addressing of the `honest` one.

        A message that does not decode is framed unchanged.
        """
        kept = {name: getattr(honest, name) for name in ("span", "orders", "to", "is_whole")}
        frames = list[Broadcast]()
        for message in messages:
            try:
                frames += self.encode(Gossip.decode(message, self._agents)._replace(**kept))
            except InvalidInput:
                frames += self.split([FRAME_TAG + message])
        return frames
