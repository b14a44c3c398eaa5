"""The rules by which a statement follows from the statements that it cites."""

import dataclasses
from collections.abc import Sequence
from functools import cached_property

from tmesh.consensus.genesis import Genesis
from tmesh_legacy.rounds.agent.coin import Coin, tossed
from tmesh_legacy.rounds.agent.draw import Draw, draw
from tmesh_legacy.rounds.agent.opinion import Tree, Work, evaluate, tree, updated, updates
from tmesh_legacy.rounds.agent.sight import Frontier, Level, Sight, frontier, joined
from tmesh_legacy.rounds.agent.statement import Place, Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.rules import SwarmRules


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

        The author has one opinion, and one bit, for each branching. `before` is the bitmask of the
        previous round, and its bits stay set. `seen` is the result of the frontier test: a set of
        agents, and for each branching whether their opinions all have the same sign.

        Further bits are set only if these agents are a quorum. A branching's bit is then set if
        they agree on its sign. Once the epoch's limit of averaging rounds is reached, all bits are
        set, even without agreement.
        """
        if seen.present.bit_count() >= self.decision.quorum:
            limit = self.rules.limit(self.place.epoch)
            for place, sign in enumerate(seen.signs):
                if sign or count >= limit:
                    before |= 1 << place
        return before

    def caught(self, cited: Sequence[Statement], sight: Sight, count: int) -> int:
        """Return a bitmask of the opinions that a statement amplifies, at audit level `sampled`.

        The statement belongs to round `count`, cites the statements `cited`, and summarises earlier
        rounds in `sight`. It amplifies an opinion in any of these cases:

        - Its author amplified the opinion before.
        - The opinion passes the frontier test on `sight`.
        - A cited statement amplified the opinion, before the epoch's limit of averaging rounds.
        - That limit is reached, and the oldest round in `sight` has a quorum of authors.
        """
        amplified = self.amplified(cited[0].opinions.amplified, self.frontier(sight), count)
        limit = self.rules.limit(self.place.epoch)
        # A neighbour's test holds for this author too: it compared the signs of all agents that can
        # influence the neighbour, and this author is one of them.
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
    """Summarise one earlier round, as far as a cited `statement` knows it.

    The summary has a set of authors, and the minimum and maximum of each of their opinions. It goes
    into the *sight* of a new statement, which cites `statement`.

    `back` selects the round: 0 is the round just before the new statement, 1 the round before that.
    If that round is older than `statement`, the summary comes from the sight of `statement`.
    Otherwise it holds only the author and opinions of `statement` itself.

    `late` is the round of `statement`, counted like `back`. It is 0 unless the cited author has
    settled and stopped making statements.
    """
    if late < back <= late + len(statement.sight):
        return statement.sight[back - late - 1]
    z = statement.opinions.z
    return Level(z, z, 1 << statement.author)
