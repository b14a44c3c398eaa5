"""The part of an agent that makes and checks statements, within one epoch and generation."""

import dataclasses
import functools
import itertools
from collections.abc import Callable, Iterable

from tmesh.consensus.wire.bitmasks import bits
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.checker import Checked, Checker
from tmesh_legacy.rounds.agent.coin import NO_TOSS, Coin, Toss, tossed
from tmesh_legacy.rounds.agent.context import Context
from tmesh_legacy.rounds.agent.effects import Compute, Persist
from tmesh_legacy.rounds.agent.history import History
from tmesh_legacy.rounds.agent.opinion import Work, evaluate, updated, updates
from tmesh_legacy.rounds.agent.patience import Patience, Wait
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.agent.sight import Sight
from tmesh_legacy.rounds.agent.spread import Spread
from tmesh_legacy.rounds.agent.statement import Place, Statement, digest, mark
from tmesh_legacy.rounds.agent.step import PlaceRules
from tmesh_legacy.rounds.decision import Decision

#: The arguments of a `Stage`.
StageParts = tuple[
    Context,
    Decision,
    Place,
    Patience,
    dict[int, Statement],
    Callable[[int, int], bool],
    Iterable[Statement],
]


@dataclasses.dataclass(frozen=True)
class _Making:
    """The known fields of this agent's next statement, while the device computes its opinions.

    `cited` has the agent's previous statement, then the statements of the neighbours that it cites.
    """

    cites: bytes
    cited: list[Statement]
    amplified: int
    toss: Toss
    sight: Sight
    list_: int


class Stage:
    """Makes one agent's statements, round by round, within one epoch and generation.

    Each statement takes two steps. Once the neighbours' previous statements have arrived, `advance`
    asks the device for the new opinions. `computed` then builds the statement from the results.

    Parameters
    ----------
    place: the decision's id, the epoch and the generation.
    patience: tracks how long neighbours have been silent in this epoch.
    openings: the first statement of round 0 seen from each author. All epochs and generations share
        this dict, to detect an author that changes its evidence.
    locked: a callback that tells whether this agent knows a lock for (outcome, epoch).
    own: this agent's statements from before a restart.
    """

    def __init__(
        self,
        context: Context,
        decision: Decision,
        place: Place,
        patience: Patience,
        openings: dict[int, Statement],
        locked: Callable[[int, int], bool],
        own: Iterable[Statement],
    ) -> None:
        self.place, self.decision, self._context = place, decision, context
        self._rules = PlaceRules(context.genesis, decision, place)
        self.history = History(self._rules, context.me)
        self._checker = Checker(context, self._rules, self.history, openings, locked)
        self.spread = Spread(context.me, self._rules.draw)
        self._reported: dict[int, tuple[int, ...]] = {}
        self._questions = set[tuple[int, bytes]]()
        self._patience, self._making = patience, _NONE
        #: The agent's statement, while it is held back after an early attestation: see `foreseen`.
        self.held: Statement | None = None
        # The last round that the agent has signed, also before a restart. It never signs one twice.
        self._signed = -1
        checked = Checked()
        for statement in own:
            if statement.place == place:
                self._signed = max(self._signed, statement.round)
                self._offer(statement, checked)
        self._use(checked)
        patience.begin()

    @property
    def takes_part(self) -> bool:
        """Whether this agent may make statements in this generation; an excluded agent may not."""
        return self.history.draw.members >> self._context.me & 1 == 1

    @property
    def sampled(self) -> bool:
        """Whether the audit level is `sampled`, at which an agent checks only some statements."""
        return self._rules.sampled

    @property
    def coin(self) -> Coin:
        """The shared random coin that breaks ties in this epoch and generation."""
        return self._rules.coin

    @property
    def started(self) -> bool:
        """Whether the agent has signed a statement in this epoch and generation."""
        return self._signed >= 0

    @property
    def round(self) -> int:
        """The round of the agent's next statement."""
        return self.history.height(self._context.me)

    @property
    def exhausted(self) -> bool:
        """Whether the agent has reached the last round without settling its opinions."""
        last = self.history.last(self._context.me)
        return last is not None and last.statement.round >= self._rules.last and not last.stands

    def hear(self, statements: Iterable[Statement]) -> None:
        """Check received statements, accept the valid ones, and publish any fraud proofs.

        The caller has verified their signatures, and that they are of this epoch and generation.
        """
        checked = Checked()
        for statement in statements:
            self._offer(statement, checked)
        self._checker.resume(checked)
        self._use(checked)

    def retry(self) -> None:
        """Recheck the statements of round 0 that were waiting for this agent to learn of a lock.

        An author may begin an epoch from a locked outcome instead of its evidence. This agent
        queues such a statement until it knows that lock too.
        """
        checked = Checked()
        self._checker.retry(checked)
        self._use(checked)

    def computed(self, name: bytes, results: tuple[int, ...]) -> Statement | None:
        """Handle the device's results for an audit, or for this agent's own update.

        `name` identifies the request. Returns this agent's next statement after its own update, and
        None after an audit. If a recomputation in software contradicts the device, the agent stops
        making statements, and the result is None too.
        """
        if name != self._making.cites:
            checked = Checked()
            self._checker.audited(name, all(results), checked)
            self._use(checked)
            return None
        making, self._making = self._making, _NONE
        works = self._updates(making)
        if self._context.self_check and tuple(evaluate(works, self._rules.rules.f)) != results:
            self._context.fail(f"round {self.round}: the device computes wrong bits")
            return None
        last = making.cited[0]
        opinions = updated(last.opinions, results, making.amplified, self._rules.rules)
        return Statement(
            self.place,
            self._context.me,
            last.round + 1,
            making.list_,
            making.cites,
            opinions,
            toss=making.toss,
            sight=making.sight,
        )

    def foreseen(self, statement: Statement) -> int | None:
        """Return the outcome that this agent can attest early, after round 1, or None.

        The agent's `statement` must be of round 1 and cite all members, and every member must be
        linked to every other. All members should then get the same mean opinion. Later rounds
        cannot change its sign, which picks the outcome. A mean of zero gives None.

        A Byzantine author can spoil this shortcut by showing different opinions to different
        agents. It is therefore tried only in epoch 1, and only if the swarm's setting `early` is
        on.
        """
        draw, first = self.history.draw, statement.round == 1 and self.place.epoch == 1
        if not (self._rules.rules.early and first and draw.complete):
            return None
        if statement.heard(draw) != draw.lists[self._context.me]:
            return None
        return self._rules.tree.leaning(statement.opinions.z)

    def break_tie(self, statement: Statement) -> int | None:
        """Pick the outcome to vote for when the last round ends in a tie, or return None.

        A tie is an opinion of exactly zero in `statement`, this agent's latest statement. A sign
        has support if the authors that began with it outnumber the fault bound. At each tied
        branching, this method takes the sign that has support. Other branchings keep the sign of
        their settled opinion. These signs lead from the root of the tree to an outcome.

        Returns None if a branching on that path gets no sign. That happens if its nonzero opinion
        is unsettled, or if it is tied and both signs or neither have support. The result is also
        None unless the audit level is `closure`, the rounds ended unsettled, and a quorum is
        present.
        """
        # A tie can occur when a few strong initial opinions cancel many weak ones. The shared coin
        # breaks it only if both signs have support, or neither has.
        # This rule changes only votes, so releases without it still accept every statement.
        if self.sampled or not self.exhausted:
            return None
        heard = statement.heard(self.history.draw)
        present = self.history.frontier(self._context.me, statement.round, heard).present
        if present.bit_count() < self.decision.quorum:
            return None
        # At least one honest author began with a backed sign.
        backed = self.history.find_backed_sides(present, self.decision.faults)
        opinions, beta = statement.opinions, self._rules.rules.beta
        signs = []
        for z, streak, side in zip(opinions.z, opinions.streak, backed, strict=True):
            settled = z if streak >= beta else 0
            signs.append(side if z == 0 else settled)
        return self._rules.tree.leaning(signs)

    def state(self, statement: Statement) -> None:
        """Sign this agent's statement, journal it, then store it and queue it for sending."""
        if self._context.failed:
            return
        # Read back from its bytes, it is the one object that all agents of this process hold.
        signed = Statement.decode(statement.signed(self._context.signer).encoded)
        checked = Checked()
        record = Record(RecordKind.STATEMENT, self.decision.id, signed.encoded)
        self._context.do(Persist(record.encoded))
        self._signed = signed.round
        self._checker.add(signed, checked)
        self._use(checked)

    def advance(self) -> None:
        """Ask the device to compute this agent's next opinions, if all inputs have arrived."""
        me, last = self._context.me, self.history.last(self._context.me)
        if self._context.failed:
            return
        if self._making is not _NONE or self.held is not None or last is None or last.stands:
            return
        if self.round <= self._signed:
            return
        if self.round > self._rules.last:
            return
        heard = self.listen(last.list_)
        if heard is None or not (heard or self.decision.quorum == 1):
            return
        entries = [self.history.at(agent, self.round - 1) for agent in (me, *heard)]
        cited = [entry.statement for entry in entries if entry is not None]
        before, sight = last.statement.opinions.amplified, self._rules.sight(cited, self.round)
        if self._rules.sampled:
            amplified, toss = self._rules.caught(cited, sight, self.round), NO_TOSS
        else:
            amplified, toss = self._checker.turn(before, me, self.round, heard)
        if self.coin.due(me, self.round):
            toss = Toss(self.coin.sign(self._context.signer))
        cites = digest(citation.id for citation in cited)
        list_ = mark(self.history.draw, me, heard)
        self._making = _Making(cites, cited, amplified, toss, sight, list_)
        works = tuple(self._updates(self._making))
        self._context.do(Compute(self.decision.id + cites, works))

    def listen(self, before: int) -> list[int] | None:
        """List the neighbours that this agent's next statement will cite; None if it must wait.

        The candidates are the neighbours that it cited last time, given as the bitmask `before`.
        The agent waits until each candidate's statement of the previous round has arrived or timed
        out. A candidate is chosen if its statement arrived and lists this agent as a neighbour.
        """
        me, count = self._context.me, self.round - 1
        present = self.history.present(count)
        if any(not self._patience.exhausted(me, other) for other in bits(before & ~present)):
            return None
        entries = ((other, self.history.at(other, count)) for other in bits(before & present))
        return [other for other, entry in entries if entry and entry.list_ >> me & 1]

    def beat(self, entered: bool) -> list[int]:
        """Handle the agent's periodic timer; return the neighbours whose statements it awaits.

        The agent counts how many timer periods each neighbour is late, so that it can give up on a
        silent one. This period counts only if `entered` is true, which means that a quorum has
        entered the epoch.
        """
        last = self.history.last(self._context.me)
        if self._making is not _NONE or self.held is not None or last is None or last.stands:
            return []
        if entered:
            self._patience.beat(self._waits())
        return self._missing(self._context.me)

    def lacking(
        self, other: int, heights: tuple[int, ...], doubts: Iterable[tuple[int, int]], most: int
    ) -> list[Statement]:
        """Return the statements that agent `other` lacks, in reply to its request for them.

        `heights` says how many statements of each author `other` already has. This method selects
        newer statements, up to `most` in total. At audit level `sampled`, it selects only those by
        neighbours of `other`, and then adds the statements that they cite.

        `doubts` lists, as (author, round), statements that `other` holds but cannot check yet. The
        statements that these cite are added too. Added statements do not count towards `most`.
        """
        lacking = list[Statement]()
        if len(heights) == len(self._context.genesis.keys) and other < len(heights):
            self._reported[other] = heights
            wanted = self._rules.draw
            authors = wanted.neighbours[other] if self._rules.sampled else wanted.members
            lacking += itertools.islice(self.history.beyond(heights, authors), most)
            if self._rules.sampled:
                cited = [self.history.cited(item) or [] for item in lacking if item.round]
                lacking = [*itertools.chain(*cited), *lacking]
        for author, count in doubts:
            statement = self.history.signed(author, count)
            if statement is not None:
                lacking += self.history.cited(statement) or []
        return list({item.id: item for item in lacking}.values())

    def doubts(self, other: int) -> list[tuple[int, int]]:
        """List the statements that this agent cannot check yet, for a request to the agent `other`.

        Each entry is the (author, round) of a statement that cites statements which this agent
        lacks. The request asks `other` to send the missing ones. Spot checks of older statements
        add entries only if they started from a statement by `other`.
        """
        behind = [
            statement for author, statement in self._checker.spots.missing() if author == other
        ]
        doubtful = self.history.doubtful() + behind
        return list(dict.fromkeys((statement.author, statement.round) for statement in doubtful))

    def questions(self) -> set[int]:
        """Return the agents to ask for older statements that this agent needs for its spot checks.

        Only statements that have become missing since the previous call count.
        """
        if not self._rules.sampled:
            return set()
        missing = {(author, statement.id) for author, statement in self._checker.spots.missing()}
        new, self._questions = missing - self._questions, missing
        return {author for author, _ in new}

    def _waits(self) -> list[Wait]:
        """Find the authors whose late statements delay this agent, directly or through others.

        The search follows who waits for whom, starting at this agent. It ends at authors that wait
        for nobody, and so cause the delay themselves. Each returned `Wait` pairs such an author
        with an agent that waits directly for it.
        """
        me, missing = self._context.me, functools.cache(self._missing)
        waits, seen, left = list[Wait](), {me}, [me]
        while left:
            listener = left.pop()
            for author in missing(listener):
                if not missing(author):
                    waits.append(Wait(listener, author, self.history.height(author)))
                if author not in seen:
                    seen.add(author)
                    left.append(author)
        return waits

    def _missing(self, listener: int) -> list[int]:
        """Return the authors whose statements `listener` awaits, as far as this agent knows."""
        last, count = self.history.last(listener), self.history.height(listener)
        absent = last.list_ & ~self.history.present(count - 1) if last is not None else 0
        return [
            author
            for author in bits(absent)
            if not self._patience.exhausted(listener, author)
            and not self._may_know(listener, author)
        ]

    def _may_know(self, one: int, other: int) -> bool:
        """Tell whether agent `one` may already have the statement of `other` for its next update.

        This agent has no checked copy of that statement. At audit level `closure`, agents relay
        every statement, so `one` is assumed to lack it too. At `sampled`, the answer is True unless
        `one` is this agent or has reported the statement missing.
        """
        if not self._rules.sampled or one == self._context.me:
            return False
        count, heights = self.history.height(one), self._reported.get(one)
        return heights is None or heights[one] != count or heights[other] >= count

    def _updates(self, making: _Making) -> list[Work]:
        own, *heard = (tossed(citation.opinions, making.toss) for citation in making.cited)
        return updates(own, heard, making.amplified, self._rules.rules)

    def _offer(self, statement: Statement, found: Checked) -> None:
        try:
            self._checker.offer(statement, found)
        except InvalidInput:
            return  # a signed statement that fits no round here is dropped

    def _use(self, found: Checked) -> None:
        """Act on the results of checks: forward accepted statements, and publish fraud proofs."""
        for statement in found.admitted:
            if not self._rules.sampled:
                self.spread.add(statement)
            elif statement.author == self._context.me:
                self.spread.add_own(statement, self.history.cited(statement) or [])
        for proof in found.proofs:
            self._context.accuse(proof)


_NONE = _Making(b"", [], 0, NO_TOSS, (), 0)
