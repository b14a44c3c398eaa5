"""Byzantine agents of streams. Each runs an honest agent inside, and alters its messages."""

from collections.abc import Iterable

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamAgent, StreamEffect
from tmesh.consensus.streams.items import OPENING_HEAD, TickItem
from tmesh.consensus.streams.message import CheckpointMessage, TickMessage, decode_message


class StreamLiar(StreamAgent):
    """The base class of attacks on streams. By itself it follows the protocol.

    An attack overrides `tamper` to alter whole messages, or `forge` to alter only its own items.
    """

    def tamper(self, to: int, message: TickMessage) -> Iterable[bytes]:
        """Return the messages that neighbour `to` gets instead of the honest `message`."""
        items = list[TickItem]()
        for item in message.items:
            body = self.forge(to, item) if item.author == self.me else item.body
            if body == item.body:
                items.append(item)
            elif body is not None:
                items.append(self.sign_item(message, item.form, body))
        return [message._replace(items=tuple(items)).encode()]

    def forge(self, to: int, item: TickItem) -> bytes | None:
        """Return the body that neighbour `to` gets for an item of this agent; None withholds it."""
        return item.body

    def tamper_checkpoint(self, to: int, message: CheckpointMessage) -> Iterable[bytes]:
        """Return the messages that replace a request for a checkpoint, or a reply."""
        return [message.encode()]

    def sign_item(self, message: TickMessage, form: Form, body: bytes) -> TickItem:
        """Sign any item in the stream and the tick of `message`."""
        return message.stream.sign_item(self._scope.signer, message.tick, form, body)

    def _take_effects(self) -> list[StreamEffect]:
        effects = list[StreamEffect]()
        for effect in super()._take_effects():
            if isinstance(effect, Send):
                honest = decode_message(effect.message)
                if isinstance(honest, TickMessage):
                    messages = self.tamper(effect.to, honest)
                else:
                    messages = self.tamper_checkpoint(effect.to, honest)
                effects += [Send(effect.to, message) for message in messages]
            else:
                effects.append(effect)
        return effects


class MuteStreamLiar(StreamLiar):
    """Sends nothing."""

    def tamper(self, to: int, message: TickMessage) -> Iterable[bytes]:
        return []

    def tamper_checkpoint(self, to: int, message: CheckpointMessage) -> Iterable[bytes]:
        return []


class SelectiveStreamLiar(StreamLiar):
    """Opens only to the agents with even numbers, and withholds its proposals and attestations."""

    def forge(self, to: int, item: TickItem) -> bytes | None:
        return item.body if item.form == Form.OPENING and to % 2 == 0 else None


class EquivocatingStreamLiar(StreamLiar):
    """Tells the agents with odd numbers that it abstains, and proposes and attests other values."""

    def forge(self, to: int, item: TickItem) -> bytes | None:
        if to % 2 == 0:
            return item.body
        if item.form == Form.OPENING:
            return item.body[: OPENING_HEAD.size]
        return item.body[:-1] + bytes([item.body[-1] ^ 1])


#: The attacks by the names of their counterparts in `tmesh.simulation.adversaries.colluders`.
STREAM_LIARS: dict[str, type[StreamLiar]] = {
    "mute": MuteStreamLiar,
    "selective": SelectiveStreamLiar,
    "equivocate": EquivocatingStreamLiar,
}
