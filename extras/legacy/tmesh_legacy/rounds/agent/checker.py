"""Checks the statements of one epoch and generation before the agent uses or cites them."""

import dataclasses
from collections.abc import Callable, Sequence

from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.coin import NO_TOSS, Toss
from tmesh_legacy.rounds.agent.context import Context
from tmesh_legacy.rounds.agent.effects import Compute
from tmesh_legacy.rounds.agent.history import Entry, History
from tmesh_legacy.rounds.agent.proof import Kind, Proof
from tmesh_legacy.rounds.agent.sight import Frontier
from tmesh_legacy.rounds.agent.spots import Spots
from tmesh_legacy.rounds.agent.statement import Statement, digest
from tmesh_legacy.rounds.agent.step import PlaceRules


@dataclasses.dataclass
class Checked:
    """Collects the results of checking statements: the accepted ones, and new fraud proofs."""

    admitted: list[Statement] = dataclasses.field(default_factory=list)
    proofs: list[Proof] = dataclasses.field(default_factory=list)


class Checker:
    """Checks that each received statement follows from the statements that it cites.

    The agent may use a statement once it has passed. A wrongly computed update yields a fraud
    proof. A statement that uses the coin or amplifies an opinion in the wrong round is only
    ignored. A proof of that fault would need all earlier statements.

    - history: this agent's store of statements, to which each passed statement is added.
    - openings: each author's first statement of round 0, to detect changed evidence.
    - locked: a callback that tells whether this agent knows a lock for (outcome, epoch).
    """

    def __init__(
        self,
        context: Context,
        rules: PlaceRules,
        history: History,
        openings: dict[int, Statement],
        locked: Callable[[int, int], bool],
    ) -> None:
        self._context, self._rules, self.history = context, rules, history
        self._openings, self._locked = openings, locked
        self._auditing: dict[bytes, Statement] = {}
        self._invalid = set[bytes]()
        self.spots = Spots(history, rules.rules.spot)

    def offer(self, statement: Statement, found: Checked) -> None:
        """Check a received, signed statement, or queue it until its citations arrive.

        Accepted statements and fraud proofs are appended to `found`. Raises `InvalidInput` if the
        statement cannot belong to this epoch and generation.
        """
        entry = self._find_shared_entry(statement)
        if entry is not None and self.history.continues(entry):
            self._admit(statement, found)
            self._run(self.history.followers(statement), found)
            return
        if self.history.has(statement):
            return
        if statement.round > self._rules.last:
            raise InvalidInput(f"round: {statement.round} is after the last one")
        rival = self.history.offer(statement)
        if rival is not None:
            self._prove(Kind.EQUIVOCATION, _order_by_id(rival, statement), found)
        elif self.history.waiting(statement.author, statement.round) is not None:
            self._run([statement], found)
        elif self._is_only_cited(statement) and (
            statement.round or self._opening_holds(statement, found)
        ):
            self._run(self.history.followers(statement), found)

    def _is_only_cited(self, statement: Statement) -> bool:
        """Tell whether a statement is stored unchecked, only because others may cite it.

        This happens only at audit level `sampled`, where an agent does not check every author.
        """
        height = self.history.height(statement.author)
        return self._rules.sampled and height <= statement.round

    def resume(self, found: Checked) -> None:
        """Continue the spot checks that were paused because older statements had not arrived yet.

        Accepted statements and fraud proofs are appended to `found`.
        """
        if self._rules.sampled:
            self._run(self.spots.waiting(), found)

    def retry(self, found: Checked) -> None:
        """Recheck the statements of round 0 that were waiting for this agent to learn of a lock.

        An author may begin an epoch from a locked outcome instead of its evidence. This agent
        queues such a statement until it knows that lock too. Accepted statements and fraud proofs
        are appended to `found`.
        """
        openings = [
            self.history.waiting(agent, 0) for agent in range(len(self._context.genesis.keys))
        ]
        self._run([opening for opening in openings if opening is not None], found)

    def audited(self, name: bytes, valid: bool, found: Checked) -> None:
        """Handle the result of an audit, in which the device recomputed a statement's update.

        `name` is the statement's id. If the update is `valid`, the statement's other checks
        continue. Otherwise a fraud proof is appended to `found`.
        """
        self._context.memo.audits[name] = valid
        statement = self._auditing.pop(name, None)
        if statement is None:
            return
        cited = None if valid else self.history.cited(statement)
        if cited is not None and digest(citation.id for citation in cited) == statement.cites:
            self._prove(Kind.STEP, (statement, *cited), found)
        else:
            self._run([statement], found)

    def add(self, statement: Statement, found: Checked) -> None:
        """Add this agent's own new statement to its history without checking it.

        Queued statements that waited for it are then checked. Accepted statements and fraud proofs
        are appended to `found`.
        """
        # Not `_admit`: the shared cache would spare the other agents their check of it.
        self.history.admit(statement)
        found.admitted.append(statement)
        self._run(self.history.followers(statement), found)

    def turn(self, before: int, author: int, count: int, heard: Sequence[int]) -> tuple[int, Toss]:
        """Work out how `author` must amplify its opinions, and use the coin, in round `count`.

        `before` is a bitmask of the opinions that the author amplified in the previous round.
        `heard` lists the neighbours whose statements it cites in this round.

        Returns a bitmask of the opinions to amplify, and a `Toss` with the tied opinions that take
        their sign from the coin.
        """
        frontier = self.history.frontier(author, count, heard)
        amplified = self._rules.amplified(before, frontier, count)
        return amplified, self._toss(amplified & ~before, author, count, heard, frontier)

    def _toss(
        self, begun: int, author: int, count: int, heard: Sequence[int], frontier: Frontier
    ) -> Toss:
        """Work out which of an author's opinions take their sign from the coin in round `count`.

        The coin breaks ties. An opinion is tied if the swarm's initial opinions at its branching
        favour neither sign clearly. The coin sets a tied opinion only if all of these hold:

        - The author starts to amplify it in this round, as the bitmask `begun` says.
        - The author's frontier test, with the result `frontier`, found no common sign for it.
        - No statement that the author cites has amplified it. `heard` lists the cited neighbours.

        Returns the coin with a bitmask of these opinions. Returns `NO_TOSS` if there are none, if
        this is not the coin's round, or if the author cannot know the coin yet.
        """
        coin = self._rules.coin
        if coin.leader is None or count != coin.tossed or not begun:
            return NO_TOSS
        cited = self.history.past(author, count, heard)
        stated = self.history.at(coin.leader, coin.stated)
        if stated is None or max(entry.known[coin.leader] for entry in cited) < coin.stated:
            return NO_TOSS
        begun &= self.history.tied(frontier.present, self._rules.decision.faults)
        for place, sign in enumerate(frontier.signs):
            if sign:
                begun &= ~(1 << place)
        for entry in cited:
            begun &= ~entry.amplified
        return Toss(stated.statement.toss.signature, begun) if begun else NO_TOSS

    def _run(self, statements: list[Statement], found: Checked) -> None:
        while statements:
            statement = statements.pop()
            if self._check(statement, found):
                self._admit(statement, found)
                statements += self.history.followers(statement)

    def _admit(self, statement: Statement, found: Checked) -> None:
        entries = self._context.memo.entries
        entry = self.history.admit(statement, entries.get(statement.id))
        entries.setdefault(statement.id, entry)
        found.admitted.append(statement)

    def _find_shared_entry(self, statement: Statement) -> Entry | None:
        """Return the cached result of another agent's check of `statement`, or None.

        Agents that run in one process share this cache, so that only one of them has to check each
        statement. At any audit level other than `closure`, the result is always None.
        """
        entries = self._context.memo.entries
        return entries.get(statement.id) if self._rules.closure else None

    def _check(self, statement: Statement, found: Checked) -> bool:
        """Tell whether a received statement passes all checks now, so the agent may use it.

        As a side effect, this may request an audit or append a fraud proof to `found`.
        """
        if self.history.height(statement.author) != statement.round:
            return False
        if not statement.round:
            return self._check_opening(statement, found)
        known = self._find_shared_entry(statement)
        if known is not None:
            return self.history.holds(known.cited)
        if not self.spots.begun(statement):
            cited = self.history.cited(statement)
            if cited is None or digest(citation.id for citation in cited) != statement.cites:
                return False
            if self._rules.rules.level == "off":
                return True
            if not self._step_holds(statement, cited, found):
                return False
            if not self._rules.sampled:
                return self._amplifies_rightly(statement, cited[0])
        passed = self.spots.passed(statement)
        for earlier, citations in self.spots.take():
            self._step_holds(earlier, citations, found)
        return passed

    def _step_holds(self, statement: Statement, cited: list[Statement], found: Checked) -> bool:
        """Tell whether a statement has been verified to follow from the `cited` statements.

        If no result is cached, this asks the device to recompute the update, and returns False for
        now. The device's result arrives later, through the method `audited`.

        If the statement is wrong, this appends a fraud proof to `found` and returns False.
        """
        memo = self._context.memo
        if statement.id in memo.entries:
            return True
        if statement.id not in memo.audits and not self._rules.step_fault(statement, cited):
            self._audit(statement, cited)
            return False
        if memo.audits.get(statement.id, False):
            return True
        self._prove(Kind.STEP, (statement, *cited), found)
        return False

    def _check_opening(self, statement: Statement, found: Checked) -> bool:
        if not self._opening_holds(statement, found):
            return False
        if statement.lock:
            tree, z = self._rules.tree, statement.opinions.z
            outcomes = range(tree.outcomes)
            (outcome,) = (
                candidate
                for candidate in outcomes
                if tree.certain(candidate, self._rules.rules) == z
            )
            return self._locked(outcome, statement.lock)
        return True

    def _opening_holds(self, statement: Statement, found: Checked) -> bool:
        """Check an author's initial statement (round 0), and return whether it passes.

        An author normally starts from its evidence. Its opinions must then stay within the
        configured limit on their magnitude, and be the same in every epoch and generation.

        An author may instead start from a locked outcome. Its opinions must then express certainty
        of one outcome. The caller must check that the lock exists.

        If the statement fails, a fraud proof is appended to `found`.
        """
        if self._rules.opening_fault(statement):
            self._prove(Kind.OPENING, (statement,), found)
            return False
        if statement.lock:
            return True
        first = self._openings.setdefault(statement.author, statement)
        if first.opinions != statement.opinions:
            self._prove(Kind.SECOND_OPENING, _order_by_id(first, statement), found)
            return False
        return True

    def _amplifies_rightly(self, statement: Statement, before: Statement) -> bool:
        """Tell whether a statement amplifies the right opinions, and applies the coin correctly.

        `before` is the same author's previous statement. A violation only makes this agent ignore
        the statement. It yields no fraud proof, because such a proof would have to include all
        earlier statements.
        """
        if statement.id in self._invalid:
            return False
        heard = statement.heard(self.history.draw)
        amplified, toss = self.turn(
            before.opinions.amplified, statement.author, statement.round, heard
        )
        stated = self._rules.coin.due(statement.author, statement.round)
        if amplified != statement.opinions.amplified or not (stated or toss == statement.toss):
            self._invalid.add(statement.id)
            return False
        return True

    def _audit(self, statement: Statement, cited: list[Statement]) -> None:
        if statement.id in self._auditing:
            return
        works, claimed = self._rules.claims(statement, cited)
        self._auditing[statement.id] = statement
        token = self._rules.decision.id + statement.id
        self._context.do(Compute(token, tuple(works), tuple(claimed)))

    def _prove(self, kind: Kind, statements: tuple[Statement, ...], found: Checked) -> None:
        found.proofs.append(Proof(kind, self._rules.decision, statements))


def _order_by_id(one: Statement, other: Statement) -> tuple[Statement, Statement]:
    return (one, other) if one.id < other.id else (other, one)
