"""The base class of Byzantine agents in *rounds*, and the knowledge that they share."""

import dataclasses
import random
from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import Signer
from tmesh.support import plugins
from tmesh_legacy.rounds.agent import Agent, Effect, Memo, Send
from tmesh_legacy.rounds.agent.agent import Evidence, undecided
from tmesh_legacy.rounds.agent.coin import side
from tmesh_legacy.rounds.agent.deliberation import Deliberation
from tmesh_legacy.rounds.agent.message import Bundle, decode
from tmesh_legacy.rounds.agent.opinion import Opinions, tree
from tmesh_legacy.rounds.agent.records import Record
from tmesh_legacy.rounds.agent.stage import Stage
from tmesh_legacy.rounds.agent.statement import Place, Statement
from tmesh_legacy.rounds.decision import Decision

#: Maps the bitmask of previously cited neighbours to the next ones to cite, or to None to wait.
Listen = Callable[[int], list[int] | None]


@dataclasses.dataclass
class Plot:
    """Knowledge that the Byzantine agents of one run share.

    - agents: a bitmask of all Byzantine agents.
    - wanted: the outcome that they try to force against the honest majority, by decision id.
    - rng: their source of randomness.
    - memo: their cache of checked statements.
    """

    agents: int
    wanted: dict[bytes, int]
    rng: random.Random
    memo: Memo = dataclasses.field(default_factory=Memo)


class Byzantine(Agent):
    """The base class of Byzantine agents in *rounds*. Unless subclassed, it acts honestly.

    Each attack is a subclass with a `name`. The attribute `plot` is the knowledge that the
    attackers share. A subclass overrides some of these methods and class attributes:

    - `lies` chooses the rounds in which the agent lies.
    - `believe` chooses the evidence that it states.
    - `keeps` chooses the neighbours that it cites. It treats the others as silent.
    - `publishes` decides whether it reveals the tie-breaking coin, when it is the coin's leader.
    - `silent_from` is the round from which it sends nothing. If `staggered` is True, each Byzantine
      agent falls silent a round after the previous one.
    - If `launders` is True, every second Byzantine agent shows its lies only to its accomplices.
    - `lie` builds the false statement, and `filter` alters the agent's effects. The round model has
      no messages, so it ignores these two.
    """

    name: ClassVar[str] = ""
    silent_from: ClassVar[int | None] = None
    staggered: ClassVar[bool] = False
    launders: ClassVar[bool] = False
    kinds: ClassVar[dict[str, type["Byzantine"]]] = {}

    def __init_subclass__(cls) -> None:
        if vars(cls).get("name"):  # an inherited name would replace the base in this process
            Byzantine.kinds[cls.name] = cls

    def __init__(
        self, genesis: Genesis, signer: Signer, plot: Plot, evidence: Evidence = undecided
    ) -> None:
        # Honest agents trust their memo, so Byzantine agents need a separate one.
        super().__init__(genesis, signer, evidence, self_check=False, memo=plot.memo)
        self.plot = plot

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        """Tell whether the agent lies in round `count`.

        `amplified` says whether it amplifies an opinion in this round. `rank` is its index among
        the Byzantine agents, and `gone` is the number of them that have been excluded.
        """
        return False

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        """Return the false opinion that the agent states when no honest agent can check it.

        Only the round model calls this. `z` is the true opinion, in fixed point. `certain` is the
        opinion, ±1 in fixed point, that fully favours the attackers' target outcome.
        """
        return z

    @classmethod
    def keeps(cls, me: int, honest: list[int], fellows: list[int]) -> list[int]:
        """Choose the neighbours whose statements the Byzantine agent `me` cites in its next one.

        The candidates are its `honest` neighbours and its Byzantine neighbours, `fellows`.
        """
        return honest + fellows

    @classmethod
    def publishes(cls, favours: bool) -> bool:
        """Tell whether this agent reveals the tie-breaking coin when it is the coin's leader.

        The leader sees the coin's result first, and can withhold it by falling silent. `favours`
        says whether that result is the outcome that the attackers want.
        """
        return True

    @classmethod
    def believe(cls, evidence: Sequence[float], wanted: int) -> Sequence[float]:
        """Return the evidence, possibly false, that this Byzantine agent states in a decision.

        Evidence is one probability for each outcome. `evidence` holds the agent's true
        probabilities, and `wanted` is the outcome that the attackers try to force.
        """
        return evidence

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        """Return the statement to sign in place of the true `statement`."""
        return statement

    def listen(self, before: int, rule: Listen) -> list[int] | None:
        """Choose the neighbours that this agent's next statement cites, or return None to wait.

        `before` is the bitmask of the neighbours that it cited last. The callback `rule` returns
        the neighbours that an honest agent would cite.
        """
        heard = rule(before)
        if heard is None:
            return None
        honest = [agent for agent in heard if not self.fellow(agent)]
        fellows = [agent for agent in heard if self.fellow(agent)]
        return sorted(self.keeps(self.me, honest, fellows))

    def filter(self, effects: list[Effect]) -> list[Effect]:
        """Alter the agent's effects before the host carries them out.

        By default, outgoing messages are dropped once the attack calls for silence.
        """
        if not self._silent():
            return effects
        return [effect for effect in effects if not isinstance(effect, Send)]

    def open(self, decision: Decision, evidence: Sequence[float] | None = None) -> list[Effect]:
        probabilities = self._evidence(decision) if evidence is None else evidence
        return super().open(
            decision, self.believe(probabilities, self.plot.wanted.get(decision.id, 0))
        )

    def certain(self, statement: Statement, outcome: int) -> Statement:
        """Return a copy of the statement whose opinions are settled on `outcome`."""
        z = tree(len(statement.opinions.z) + 1).certain(outcome, self.rules)
        streak = (self.rules.beta,) * len(z)
        opinions = Opinions(z, streak, (1 << len(z)) - 1)
        return dataclasses.replace(statement, opinions=opinions)

    def wanted(self, statement: Statement) -> int:
        """Return the outcome that the Byzantine agents want in the statement's decision."""
        return self.plot.wanted.get(statement.place.decision, 0)

    def fellow(self, agent: int) -> bool:
        """Tell whether `agent` is one of the Byzantine agents."""
        return self.plot.agents >> agent & 1 == 1

    def _deliberation(
        self, decision: Decision, z: tuple[int, ...], records: list[Record]
    ) -> Deliberation:
        return _Lying(self, self._context, decision, z, records)

    @property
    def rank(self) -> int:
        """The agent's index among the Byzantine agents, in the order of their numbers."""
        return self._rank(self.me)

    @property
    def hidden(self) -> bool:
        """Whether this agent shows its statements only to other Byzantine agents."""
        return self.hides(self.me)

    def hides(self, agent: int) -> bool:
        """Tell whether `agent` is Byzantine and shows its statements only to its accomplices."""
        return self.launders and self.fellow(agent) and self._rank(agent) % 2 == 1

    def _rank(self, agent: int) -> int:
        return sum(self.plot.agents >> other & 1 for other in range(agent))

    def _silent(self) -> bool:
        deliberations = list(self.deliberations.values())
        if self.silent_from is not None:
            last = self.silent_from + self.staggered * self.rank
            return all(state.round > last for state in deliberations)
        return any(
            self._withholds(state.stage) for state in deliberations if state.stage is not None
        )

    def _withholds(self, stage: Stage) -> bool:
        """Tell whether the agent is due to reveal the tie-breaking coin, but refuses to."""
        coin = stage.coin
        if coin.leader != self.me or stage.round <= coin.stated:
            return False
        falls = side(coin.sign(self._context.signer), 0) < 0
        return not self.publishes(int(falls) == self.plot.wanted.get(stage.decision.id, 0))

    def _done(self) -> list[Effect]:
        return self.filter(super()._done())


class Rewriting(Byzantine):
    """A Byzantine agent that alters its outgoing statements and votes for each receiver."""

    def rewrite(self, bundle: Bundle, to: int) -> Bundle:
        """Return the message that neighbour `to` gets instead of the honest message `bundle`."""
        return bundle

    def filter(self, effects: list[Effect]) -> list[Effect]:
        return [
            self._rewritten(effect) if isinstance(effect, Send) else effect for effect in effects
        ]

    def _rewritten(self, effect: Send) -> Send:
        message = decode(effect.message)
        if not isinstance(message, Bundle):
            return effect
        return Send(effect.to, self.rewrite(message, effect.to).encoded)


class _Lying(Deliberation):
    """A Byzantine agent's state in one decision: a `Deliberation` whose statements may be false."""

    def __init__(self, liar: Byzantine, *arguments: Any) -> None:
        self._liar = liar
        super().__init__(*arguments)

    def _stage(self, place: Place) -> Stage:
        return _LyingStage(self._liar, *self._parts(place))


class _LyingStage(Stage):
    """Runs rounds like an honest `Stage`, but lets a Byzantine agent alter its statements.

    The agent's `listen` chooses the neighbours to cite, and its `lie` replaces a statement.
    """

    def __init__(self, liar: Byzantine, *arguments: Any) -> None:
        self._liar = liar
        super().__init__(*arguments)

    def state(self, statement: Statement) -> None:
        liar, plot = self._liar, self._liar.plot
        gone = (liar.excluded & plot.agents).bit_count()
        amplified = bool(statement.opinions.amplified)
        if liar.hidden or liar.lies(statement.round, amplified, liar.rank, gone):
            statement = liar.lie(statement, self)
        super().state(statement)
        last = self.history.last(liar.me)
        if liar.hidden and last is not None:
            # Its fellows use the statement as if they had checked it.
            plot.memo.entries[last.statement.id] = last

    def listen(self, before: int) -> list[int] | None:
        return self._liar.listen(before, super().listen)


def kind(name: str) -> type[Byzantine]:
    """Return the class of Byzantine agent that `name` selects.

    `name` is a registered name such as "flip", or `module:Class`, or `path/file.py:Class`. Raises
    `InvalidInput` for an unknown name.
    """
    agent_class: type[Byzantine] = plugins.named("byzantine", name, Byzantine, Byzantine.kinds)
    return agent_class


def names() -> list[str]:
    """Return the sorted names of all registered kinds of Byzantine agent."""
    return sorted(Byzantine.kinds)
