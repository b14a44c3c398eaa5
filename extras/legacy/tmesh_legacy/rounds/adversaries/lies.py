"""Byzantine agents of *rounds* whose lies lead to a fraud proof."""

import dataclasses

from tmesh_legacy.rounds.adversaries.byzantine import Byzantine, Rewriting
from tmesh_legacy.rounds.agent.message import Bundle
from tmesh_legacy.rounds.agent.opinion import tree
from tmesh_legacy.rounds.agent.stage import Stage
from tmesh_legacy.rounds.agent.statement import Statement


class _Liar(Byzantine):
    """The base of Byzantine agents that state true evidence in round 0, and lie afterwards."""

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count > 0


class Stubborn(_Liar):
    """A Byzantine agent that always pushes for one outcome, whatever its neighbours state.

    All Byzantine agents of a run share this target. In every round after round 0, the agent states
    opinions that fully favour it.
    """

    name = "stubborn"

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        return certain

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return self.certain(statement, self.wanted(statement))


class Flip(_Liar):
    """A Byzantine agent that negates its opinions in every statement after round 0."""

    name = "flip"

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        return -z

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return _replace_opinions(statement, [-opinion for opinion in statement.opinions.z])


class Random(_Liar):
    """A Byzantine agent that states random opinions in every round after round 0."""

    name = "random"

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        one = self.rules.one
        return _replace_opinions(
            statement, [self.plot.rng.randint(-one, one) for _ in statement.opinions.z]
        )


class Hold(_Liar):
    """A Byzantine agent that tries to keep the swarm undecided.

    It states the negated sum of the opinions that it cites, which pulls their mean towards zero.
    """

    name = "hold"

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        cited = stage.history.cited(statement) or []
        sums = [sum(z) for z in zip(*(citation.opinions.z for citation in cited), strict=True)]
        one = self.rules.one
        return _replace_opinions(statement, [max(-one, min(one, -total)) for total in sums])


class Arithmetic(Byzantine):
    """A Byzantine agent that imitates a broken core: from round 3, its opinions are 1 LSB low."""

    name = "arithmetic"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count >= 3

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return _replace_opinions(statement, [opinion - 1 for opinion in statement.opinions.z])


class Loud(Byzantine):
    """A Byzantine agent whose initial opinion is stronger than the swarm's limit `cap` allows."""

    name = "loud"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count == 0

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        z = tree(len(statement.opinions.z) + 1).certain(self.wanted(statement), self.rules)
        return _replace_opinions(statement, list(z))


class Reopen(Byzantine):
    """A Byzantine agent that changes its evidence when an exclusion restarts the rounds."""

    name = "reopen"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count == 0

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        if statement.place.generation == 0:
            return statement
        return _replace_opinions(statement, [opinion // 2 for opinion in statement.opinions.z])


class Sacrifice(Byzantine):
    """A Byzantine agent that wastes the swarm's rounds, by getting itself excluded late.

    It behaves honestly until it begins to amplify its opinion, and then lies. The resulting fraud
    proof makes all agents restart at round 0. Several such agents do this one after another.
    """

    name = "sacrifice"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return amplified and gone >= rank

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return self.certain(statement, self.wanted(statement))


class Equivocate(Rewriting):
    """A Byzantine agent that sends contradictory statements to different neighbours.

    Neighbours with odd numbers get its true opinions, and the others get them negated.
    """

    name = "equivocate"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count > 0

    def rewrite(self, bundle: Bundle, to: int) -> Bundle:
        if to % 2:
            return bundle
        statements = [
            self._sign_opposite(statement) if statement.author == self.me else statement
            for statement in bundle.statements
        ]
        return dataclasses.replace(bundle, statements=tuple(statements))

    def _sign_opposite(self, statement: Statement) -> Statement:
        other = _replace_opinions(statement, [-opinion for opinion in statement.opinions.z])
        return other.signed(self._context.signer)


def _replace_opinions(statement: Statement, z: list[int]) -> Statement:
    opinions = statement.opinions._replace(z=tuple(z))
    return dataclasses.replace(statement, opinions=opinions)
