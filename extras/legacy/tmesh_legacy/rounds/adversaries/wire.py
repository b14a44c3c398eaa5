"""Byzantine agents that send forged, replayed or random messages."""

import dataclasses

from tmesh_legacy.rounds.adversaries.byzantine import Byzantine, Rewriting
from tmesh_legacy.rounds.agent import Effect, Send
from tmesh_legacy.rounds.agent.message import Bundle
from tmesh_legacy.rounds.agent.opinion import Opinions, tree
from tmesh_legacy.rounds.agent.statement import Statement


class Forge(Rewriting):
    """A Byzantine agent that sends each neighbour a forged statement in that neighbour's name."""

    name = "forge"

    def rewrite(self, bundle: Bundle, to: int) -> Bundle:
        if not bundle.statements:
            return bundle
        like = bundle.statements[0]
        z = tree(len(like.opinions.z) + 1).certain(self.wanted(like), self.rules)
        forged = Statement(like.place, to, 0, 0, b"", Opinions.opening(z))
        forged = forged.signed(self._context.signer)
        return dataclasses.replace(bundle, statements=(*bundle.statements, forged))


class Replay(Byzantine):
    """A Byzantine agent that replays received messages to random neighbours."""

    name = "replay"

    def receive(self, message: bytes, source: int | None = None) -> list[Effect]:
        effects = super().receive(message, source)
        targets = sorted({effect.to for effect in effects if isinstance(effect, Send)})
        return [*effects, Send(self.plot.rng.choice(targets), message)] if targets else effects


class Garbage(Byzantine):
    """A Byzantine agent that sends an extra message of random bytes with each real message."""

    name = "garbage"

    def filter(self, effects: list[Effect]) -> list[Effect]:
        noise: list[Effect] = [
            Send(effect.to, self.plot.rng.randbytes(40))
            for effect in effects
            if isinstance(effect, Send)
        ]
        return effects + noise
