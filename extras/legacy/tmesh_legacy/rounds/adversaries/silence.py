"""Byzantine agents of *rounds* that stall or mislead without leaving a fraud proof."""

import dataclasses
import itertools
from collections.abc import Sequence
from typing import Any

from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.adversaries.byzantine import Byzantine
from tmesh_legacy.rounds.agent import Effect, Send, SetTimer, Statement
from tmesh_legacy.rounds.agent.message import Request, decode
from tmesh_legacy.rounds.agent.opinion import Opinions, tree
from tmesh_legacy.rounds.agent.stage import Stage


class Mute(Byzantine):
    """A Byzantine agent that never sends a message."""

    name = "mute"
    silent_from = 0

    def filter(self, effects: list[Effect]) -> list[Effect]:
        return [effect for effect in effects if not isinstance(effect, Send)]


class Crash(Byzantine):
    """A Byzantine agent that follows the protocol through round 2, and then sends nothing."""

    name = "crash"
    silent_from = 2


class Dwindle(Byzantine):
    """A Byzantine agent that falls silent one round later than the previous such agent.

    The first of them falls silent after round 2, the second after round 3, and so on.
    """

    name = "dwindle"
    silent_from = 2
    staggered = True


class Nap(Byzantine):
    """A Byzantine agent that falls silent after round 2, and resumes thirty timer periods later."""

    name = "nap"
    silent_from = 2

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._beats = 0

    def filter(self, effects: list[Effect]) -> list[Effect]:
        return super().filter(effects) if self._beats < 30 else effects

    def expire(self, timer: tuple[bytes, int]) -> list[Effect]:
        self._beats += timer[1] == 0 and any(
            state.round > 2 for state in self.deliberations.values()
        )
        return super().expire(timer)


class EvidenceLiar(Byzantine):
    """A Byzantine agent that states the strongest false evidence allowed, but breaks no rule."""

    name = "evidence"

    @classmethod
    def believe(cls, evidence: Sequence[float], wanted: int) -> Sequence[float]:
        return [float(outcome == wanted) for outcome in range(len(evidence))]


class Deaf(EvidenceLiar):
    """A Byzantine agent that states false evidence, and ignores all honest neighbours but one.

    Its updates average only the statements of that neighbour and of its accomplices.
    """

    name = "deaf"

    @classmethod
    def keeps(cls, me: int, honest: list[int], fellows: list[int]) -> list[int]:
        return honest[:1] + fellows


class Chain(EvidenceLiar):
    """A Byzantine agent that states false evidence, and shields its accomplices from honest input.

    The attackers form a chain, in which only the first cites an honest agent. Honest opinions thus
    reach the last attacker as late as possible.
    """

    name = "chain"

    @classmethod
    def keeps(cls, me: int, honest: list[int], fellows: list[int]) -> list[int]:
        before = [fellow for fellow in fellows if fellow < me]
        return (before[-1:] or honest[:1]) + [fellow for fellow in fellows if fellow > me]


class Withhold(Byzantine):
    """A Byzantine agent that falls silent when it should reveal the tie-breaking coin."""

    name = "withhold"

    @classmethod
    def publishes(cls, favours: bool) -> bool:
        return False


class Bias(Byzantine):
    """A Byzantine agent that reveals the tie-breaking coin only if it favours the attackers.

    Otherwise the agent falls silent when its turn to reveal the coin comes.
    """

    name = "bias"

    @classmethod
    def publishes(cls, favours: bool) -> bool:
        return favours


class Launder(Byzantine):
    """A Byzantine agent that hides lies behind its accomplices' valid statements.

    Half of these agents show false statements only to their accomplices. The other half cite those
    statements in correct updates, and refuse to supply them for checking. This works only at audit
    level `sampled`, where honest agents do not check every statement.
    """

    name = "launder"
    launders = True

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        return certain

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        if not statement.round:
            return statement
        z = tree(len(statement.opinions.z) + 1).certain(self.wanted(statement), self.rules)
        opinions = Opinions(z, (0,) * len(z), statement.opinions.amplified)
        return dataclasses.replace(statement, opinions=opinions)

    def receive(self, message: bytes, source: int | None = None) -> list[Effect]:
        try:
            request = decode(message)
        except InvalidInput:
            return super().receive(message, source)
        if isinstance(request, Request) and not self.fellow(request.sender):
            doubts = tuple(doubt for doubt in request.doubts if not self.hides(doubt[0]))
            message = dataclasses.replace(request, doubts=doubts).encoded
        return super().receive(message, source)

    def filter(self, effects: list[Effect]) -> list[Effect]:
        if not self.hidden:
            return super().filter(effects)
        return [
            effect for effect in effects if not isinstance(effect, Send) or self.fellow(effect.to)
        ]


class Slow(EvidenceLiar):
    """A Byzantine agent that states false evidence, and delays every message.

    In each round, an agent waits for all its neighbours for a time that is set by the swarm rule
    `grace`. This agent's delay is three quarters of that time, so its neighbours keep waiting for
    it.
    """

    name = "slow"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._held: dict[int, list[Effect]] = {}
        self._timer_numbers = itertools.count()

    def held(self) -> float:
        """Return the delay of each outgoing message, in periods of the swarm's `beat` timer."""
        return 0.75 * self.rules.grace

    def filter(self, effects: list[Effect]) -> list[Effect]:
        held: list[Effect] = [effect for effect in effects if isinstance(effect, Send)]
        seconds = self.held() * self.rules.beat
        if not held or not seconds:
            return effects
        number = next(self._timer_numbers)
        self._held[number] = held
        rest = [effect for effect in effects if not isinstance(effect, Send)]
        return [*rest, SetTimer(seconds, (_SLOW, number))]

    def expire(self, timer: tuple[bytes, int]) -> list[Effect]:
        name, number = timer
        return self._held.pop(number, []) if name == _SLOW else super().expire(timer)


class Drip(Slow):
    """A Byzantine agent that stalls a decision by sending its false evidence very late.

    Its first messages leave shortly before its neighbours would stop waiting for them. From round 2
    on, its messages are on time.
    """

    name = "drip"

    def held(self) -> float:
        late = self.rules.grace + 0.75 * self.rules.patience
        return late if all(state.round < 2 for state in self.deliberations.values()) else 0.0


_SLOW = b"slow"
