"""The rules by which a statement follows from the statements that it cites."""

import dataclasses
from collections.abc import Sequence
from functools import cached_property

from tmesh.agent.coin import Coin, tossed
from tmesh.agent.draw import Draw, draw
from tmesh.agent.opinion import Tree, Work, evaluate, tree, updated, updates
from tmesh.agent.sight import Frontier, Level, Sight, frontier, joined
from tmesh.agent.statement import Place, Statement
from tmesh.finality import Decision
from tmesh.genesis import Genesis, SwarmRules


@dataclasses.dataclass(frozen=True)
class PlaceRules:
    """The rules for valid statements in one *place*: a decision, an epoch and a generation.

    An agent uses these methods to make its statements, to audit those of others, and to verify
    fraud proofs. The methods' argument `cited` lists a statement's inputs: its author's previous
    statement, then its neighbours' statements in the order of their agent numbers.
    """

    genesis: Genesis
    decision: Decision
    place: Place

    @cached_property
    def rules(self) -> SwarmRules:
        """The rules of the swarm."""
        return self.genesis.rules

    @cached_property
    def sampled(self) -> bool:
        """Whether the audit level is `sampled`, at which agents audit only some statements."""
        return self.rules.level == "sampled"

    @cached_property
    def closure(self) -> bool:
        """Whether the audit level is `closure`, at which every agent checks every statement."""
        return self.rules.level == "closure"

    @cached_property
    def last(self) -> int:
        """The number of the last round of this epoch."""
        return self.rules.last(self.place.epoch)

    @cached_property
    def tree(self) -> Tree:
        """The binary tree over the decision's outcomes."""
        return tree(len(self.decision.labels))

    @cached_property
    def draw(self) -> Draw:
        """The mesh links over which agents exchange statements in this epoch and generation."""
        return draw(self.genesis, self.decision, self.place.epoch, self.place.generation)

    @cached_property
    def coin(self) -> Coin:
        """The shared random coin that breaks ties in this epoch and generation."""
        return Coin.of(self.rules, self.draw, self.place)

    def stands(self, statement: Statement) -> bool:
        """Tell whether a statement's opinions have settled on an outcome."""
        return self.tree.outcome(statement.opinions, self.rules) is not None

    def in_range(self, statement: Statement) -> bool:
        """Tell whether all of a statement's opinions lie between −1 and 1.

        The core, which computes updates from them, accepts no other values.
        """
        return max(map(abs, statement.opinions.z)) <= self.rules.one

    def opening_fault(self, statement: Statement) -> str | None:
        """Return how a statement of round 0 breaks the rules, or None."""
        z = statement.opinions.z
        if statement.lock:
            outcomes = range(self.tree.outcomes)
            if not any(z == self.tree.certain(outcome, self.rules) for outcome in outcomes):
                return "it cites a lock, and states no outcome"
        elif any(abs(opinion) > self.rules.most for opinion in z):
            return f"it states more than the cap, {self.rules.most}"
        return None

    def step_fault(self, statement: Statement, cited: Sequence[Statement]) -> str | None:
        """Describe how a statement after round 0 breaks the rules, or return None if it does not.

        `cited` has the statements that it cites. This does not recompute the new opinions, which
        `number_fault` does.
        """
        before, heard = cited[0], cited[1:]
        rules, count = self.rules, statement.round
        fault = self.coin.fault(statement.author, count, statement.toss, self.genesis.keys)
        if fault is not None:
            return fault
        if self.stands(before):
            return "its author's opinions were settled"
        if not self.in_range(statement):
            return "it states an opinion beyond ±1"
        if not set(statement.heard(self.draw)) <= set(before.heard(self.draw)):
            return "its list grew"
        for citation in heard:
            if statement.author not in citation.heard(self.draw):
                return f"agent {citation.author} does not list its author"
            if not self.in_range(citation):
                return f"it cites an opinion of agent {citation.author} beyond ±1"
        if statement.sight != self.sight(cited, count):
            return "its sight is not that of its citations"
        amplified, earlier = statement.opinions.amplified, before.opinions.amplified
        if earlier & ~amplified:
            return "it no longer amplifies"
        if self.sampled and amplified != self.caught(cited, statement.sight, count):
            return "it amplifies too early or too late"
        if statement.toss.branchings & (earlier | ~amplified):
            return "it tosses a coin where it amplified before, or does not amplify"
        _, results = self.claims(statement, cited)
        if updated(before.opinions, results, amplified, rules) != statement.opinions:
            return "it changes a settled opinion, or counts wrongly"
        return None

    def number_fault(self, statement: Statement, cited: Sequence[Statement]) -> str | None:
        """Audit a statement in software, by recomputing its opinions from the `cited` statements.

        Returns a description of the first opinion that is wrong, or None if all are right.
        """
        works, claimed = self.claims(statement, cited)
        for result, claim in zip(evaluate(works, self.rules.f), claimed, strict=True):
            if result != claim:
                return f"it claims {claim}, and its update gives {result}"
        return None

    def claims(
        self, statement: Statement, cited: Sequence[Statement]
    ) -> tuple[list[Work], list[int]]:
        """Return two lists for an audit of `statement`: updates to recompute, and claimed results.

        Each opinion that had not yet settled has an entry in both lists. The first list holds the
        inputs of that opinion's update, taken from the `cited` statements. The second holds the
        result that `statement` claims.
        """
        before, *heard = (tossed(citation.opinions, statement.toss) for citation in cited)
        works = updates(before, heard, statement.opinions.amplified, self.rules)
        beta = self.rules.beta
        open_ = [place for place, streak in enumerate(before.streak) if streak < beta]
        return works, [statement.opinions.z[place] for place in open_]

    def amplified(self, before: int, seen: Frontier, count: int) -> int:
        """Return a bitmask of the opinions that an author amplifies in round number `count`.

        Opinions in `before`, the previous round's bitmask, stay amplified. `seen` is the result of
        the author's frontier test: the agents whose opinions it compared, and the signs that they
        share.

        If these agents are a quorum, the author also amplifies each opinion whose sign they share.
        Once the epoch's rounds for averaging are used up, a quorum makes it amplify all opinions,
        even those without a shared sign.
        """
        if seen.present.bit_count() >= self.decision.quorum:
            limit = self.rules.limit(self.place.epoch)
            for place, sign in enumerate(seen.signs):
                if sign or count >= limit:
                    before |= 1 << place
        return before

    def caught(self, cited: Sequence[Statement], sight: Sight, count: int) -> int:
        """Return a bitmask of the opinions that a statement amplifies, at audit level `sampled`.

        The statement belongs to round `count`, and cites the statements `cited`. An opinion is
        amplified if its author amplified it before, or if it passes the frontier test on `sight`,
        the statement's summary of earlier rounds.

        An opinion that passed the test in a cited statement is amplified too. That is safe, because
        that test already covered the new statement's author.
        """
        amplified = self.amplified(cited[0].opinions.amplified, self.frontier(sight), count)
        limit = self.rules.limit(self.place.epoch)
        # From round `limit` on, an author may amplify without having passed the test.
        for citation in cited:
            amplified |= citation.opinions.amplified if citation.round < limit else 0
        return amplified

    def frontier(self, sight: Sight) -> Frontier:
        """Run the frontier test on `sight`, a statement's summary of the rounds before it."""
        return frontier(sight, self.rules.horizon, len(self.tree.branchings))

    def sight(self, cited: Sequence[Statement], count: int) -> Sight:
        """Build the summary of earlier rounds for a statement of round `count` that cites `cited`.

        The summary is empty unless the audit level is `sampled`.
        """
        if not self.sampled:
            return ()
        return tuple(
            joined(_level(citation, back, count - 1 - citation.round) for citation in cited)
            for back in range(min(self.rules.horizon, count))
        )


def _level(statement: Statement, back: int, late: int) -> Level:
    """Return the part of a new statement's *sight* that one cited `statement` gives for one round.

    A sight summarises the earlier statements on which a new one depends, for the frontier test. For
    each round, it has their authors and each opinion's minimum and maximum.

    For a new statement of round n, this function covers round n − 1 − `back`. The cited `statement`
    belongs to round n − 1 − `late`. `late` is 0 unless the cited author has settled and stopped
    making statements. Its last statement then stands for all later rounds too.
    """
    if late < back <= late + len(statement.sight):
        return statement.sight[back - late - 1]
    z = statement.opinions.z
    return Level(z, z, 1 << statement.author)
