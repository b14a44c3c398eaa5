"""Byzantine agents of *rounds* whose lies lead to a fraud proof."""

import dataclasses

from tmesh.adversaries.byzantine import Byzantine, Rewriting
from tmesh.agent.message import Bundle
from tmesh.agent.opinion import tree
from tmesh.agent.stage import Stage
from tmesh.agent.statement import Statement


class _Liar(Byzantine):
    """Lies in every round after the first."""

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count > 0


class Stubborn(_Liar):
    """Claims to be certain of the plot's outcome in every statement after its opening."""

    name = "stubborn"

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        return certain

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return self.certain(statement, self.wanted(statement))


class Flip(_Liar):
    """States the opposite of its opinions."""

    name = "flip"

    @classmethod
    def claims(cls, z: int, certain: int) -> int:
        return -z

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return _replace_opinions(statement, [-opinion for opinion in statement.opinions.z])


class Random(_Liar):
    """States a random opinion."""

    name = "random"

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        one = self.rules.one
        return _replace_opinions(
            statement, [self.plot.rng.randint(-one, one) for _ in statement.opinions.z]
        )


class Hold(_Liar):
    """Keeps the swarm undecided, by stating the opinion that cancels the sum of its citations."""

    name = "hold"

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        cited = stage.history.cited(statement) or []
        sums = [sum(z) for z in zip(*(citation.opinions.z for citation in cited), strict=True)]
        one = self.rules.one
        return _replace_opinions(statement, [max(-one, min(one, -total)) for total in sums])


class Arithmetic(Byzantine):
    """Reports results that are off by one unit from round 3 on, as a broken core would."""

    name = "arithmetic"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count >= 3

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return _replace_opinions(statement, [opinion - 1 for opinion in statement.opinions.z])


class Loud(Byzantine):
    """Opens with evidence that is stronger than the swarm's cap allows."""

    name = "loud"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count == 0

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        z = tree(len(statement.opinions.z) + 1).certain(self.wanted(statement), self.rules)
        return _replace_opinions(statement, list(z))


class Reopen(Byzantine):
    """Changes its opening when an exclusion restarts the rounds."""

    name = "reopen"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return count == 0

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        if statement.place.generation == 0:
            return statement
        return _replace_opinions(statement, [opinion // 2 for opinion in statement.opinions.z])


class Sacrifice(Byzantine):
    """Lies just as it begins to amplify, so that its exclusion restarts the rounds late.

    The Byzantine agents do this one after another.
    """

    name = "sacrifice"

    @classmethod
    def lies(cls, count: int, amplified: bool, rank: int, gone: int) -> bool:
        return amplified and gone >= rank

    def lie(self, statement: Statement, stage: Stage) -> Statement:
        return self.certain(statement, self.wanted(statement))


class Equivocate(Rewriting):
    """States its opinions to half of its neighbours, and the opposite to the rest."""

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
