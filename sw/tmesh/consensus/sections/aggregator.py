"""Aggregation of BLS votes along a spanning tree, which saves relaying each vote separately.

Only the votes of epoch 1 are aggregated. Each agent sends its parent a tally: the sum of its
subtree's votes. The parent's own tally serves as the acknowledgement. An agent whose votes never
appear in it picks another parent.

The first agent whose sum reaches a quorum spreads that sum through the tree. If a tree yields no
certificate in time, the agents build another. After `TREES` failed trees, they relay each vote
separately. An agent skips a tree that does not reach it, as its root is probably faulty, and
returns if it hears of a route after all.

An agent's parent is the neighbour that is nearest to the root and is not a dropper. A parent
ignores a child whose sum is false. A tree has 2Δ and eight beats, and the preceding proposer then
becomes the root.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.base_relay import BaseRelay
from tmesh.consensus.sections.items import SUMMED, Form, Topic, build_vote_bytes
from tmesh.consensus.sections.notes import MAX_AGGREGATES, Aggregate, Quorum, Tally, decode_note
from tmesh.consensus.sections.proposal import draw_order
from tmesh.consensus.sections.scope import SlotScope
from tmesh.consensus.sections.tree import Tree
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.support.errors import InvalidInput

#: The trees that a slot tries, each with another root.
TREES = 4

#: A tree lasts this many Δ, for the way out and back, and this many beats for detours.
TREE_DELTAS, TREE_BEATS = 2, 8

#: An agent skips a tree after this share of its time without a route.
SKIP_SHARE = 1 / 4

#: New votes wait this fraction of a beat, so that several children share a tally and a check.
HOLD = 1 / 4

#: A tally without a receipt is sent again after this many beats, and this many times in all.
RETRY_BEATS, TRIES = 2, 3

Parts = list[tuple[int, Aggregate]]


class Aggregator:
    """Adds up the BLS votes of one slot along a spanning tree of agents, to save messages.

    It handles only the attestations and commits of epoch 1. Once `is_running` is false, agents
    relay each vote separately.
    """

    def __init__(self, scope: SlotScope, ballot: Ballot, relay: BaseRelay, keys: VoteKeys) -> None:
        self._scope, self._ballot, self._relay, self._keys = scope, ballot, relay, keys
        self._tree = Tree(scope.me, self._find_root(0))
        self._quorums: dict[Form, Aggregate] = {}
        self._forgers: set[int] = set()
        self._own_vote: Aggregate | None = None
        self._sums: dict[bytes, tuple[Parts, Aggregate]] = {}
        self._sent = Tally(0, None, None, False, Form.ATTEST, ())
        #: The neighbours that wait for this agent's tally.
        self._waiting: set[int] = set()
        self._tries, self._hold_timer, self._retry_timer, self._tree_timer = 0, -1, -1, -1
        #: The trees that the agent may return to, and the first tree that it has never left.
        self._skipped: set[int] = set()
        self._untried, self._skip_timer = 0, -1
        scope.pool.withheld |= {Topic(form, 1) for form in SUMMED}

    @property
    def is_running(self) -> bool:
        """Whether votes are still summed along a tree, rather than relayed one by one."""
        return bool(self._scope.pool.withheld)

    @property
    def _form(self) -> Form:
        return Form.COMMIT if Form.ATTEST in self._quorums else Form.ATTEST

    def advance(self) -> None:
        """Pass the agent's new vote, lock or certificate to the tree that sums votes.

        Once the agent has left epoch 1, stop summing and let all votes be relayed singly.
        """
        if not self.is_running:
            return
        scope, best = self._scope, self._ballot.best
        if self._ballot.state.epoch > 1:
            self._flood_votes()
            return
        if best is not None and best.epoch == 1 and best.topic.form not in self._quorums:
            lock = Aggregate(best.verdict.digest, best.signers, best.signatures)
            self._spread_quorum(Quorum(best.topic.form, lock))
        if self._own_vote is None and (vote := scope.pool.get(Topic(self._form, 1), scope.me)):
            self._own_vote = Aggregate(vote.body, 1 << scope.me, vote.signature)
            self._schedule_tally()
        if self._tree_timer < 0 and (self._own_vote or self._quorums):
            self._start_tree_timer()

    def hear_notes(self, source: int, notes: Iterable[bytes]) -> None:
        """Handle a neighbour's messages of the vote tree: partial sums of votes, or whole quorums.

        Raises `InvalidInput` if a message is malformed, includes a signer that may not vote in this
        slot, or holds a forged quorum.
        """
        for data in notes:
            if not self.is_running or source in self._forgers:
                return
            note = decode_note(data)
            for part in note.aggregates if isinstance(note, Tally) else [note.aggregate]:
                if part.signers & ~self._scope.deciders.members:
                    raise InvalidInput("aggregate: a signer is none of the slot's deciders")
            if isinstance(note, Tally):
                self._hear_tally(source, note)
            elif note.form not in self._quorums:
                self._hear_quorum(source, note)

    # Trees

    def _find_root(self, tree: int) -> int:
        order = draw_order(self._scope.slot.id, self._scope.deciders.members)
        return order[-1 - tree % len(order)]  # proposers take their turns from the other end

    def _measure_beats(self, beats: float) -> float:
        return beats * self._scope.agent.rules.beat

    def _start_tree_timer(self) -> None:
        rules = self._scope.agent.rules
        beats = TREE_DELTAS * rules.delta / rules.beat + TREE_BEATS
        self._tree_timer = self._scope.call_later(self._measure_beats(beats), self._end_tree)
        if self._untried <= self._tree.number < TREES - 1:
            wait = self._measure_beats(SKIP_SHARE * beats)
            self._skip_timer = self._scope.call_later(wait, self._skip_tree)

    def _skip_tree(self) -> None:
        if not self._tree.has_joined:
            self._skipped.add(self._tree.number)
            self._begin_tree(self._tree.number + 1)

    def _end_tree(self) -> None:
        self._skipped.clear()
        if self._tree.number + 1 == TREES:
            self._flood_votes()
        else:
            self._begin_tree(self._tree.number + 1)

    def _begin_tree(self, number: int) -> None:
        self._untried = max(self._untried, number)
        self._skipped -= set(range(number, TREES))
        for timer in (self._tree_timer, self._skip_timer):
            self._scope.timers.pop(timer, None)
        self._tree.begin(number, self._find_root(number))
        self._cancel_retries()
        self._start_tree_timer()
        self._schedule_tally()

    def _flood_votes(self) -> None:
        for timer in (self._hold_timer, self._retry_timer, self._tree_timer, self._skip_timer):
            self._scope.timers.pop(timer, None)
        self._scope.pool.withheld.clear()
        self._scope.has_signed = True  # the relay has not seen the agent's votes yet

    # Tallies

    def _hear_tally(self, source: int, tally: Tally) -> None:
        tree, me = self._tree, self._scope.me
        previous, tree.heard[source] = tree.heard.get(source), tally
        if self._relay.is_dropper(source):
            tree.shunned.add(source)
        if tally.tree in self._skipped and tally.depth is not None and source not in tree.shunned:
            self._begin_tree(tally.tree)
        is_for_me = tally.parent == me or (tally.depth is None and tally.asks)
        if tally.form < self._form and (is_for_me or source == tree.parent):
            self._post_note(Quorum(Form.ATTEST, self._quorums[Form.ATTEST]), [source])
        if tally.tree != tree.number:
            return
        if tally.asks and is_for_me and tree.depth is not None:
            self._waiting.add(source)
        if source == tree.parent and self._has_receipt():
            self._cancel_retries()
        was_child = previous is not None and previous.parent == me
        may_reroute = source == tree.parent or tree.find_depth(source) is not None
        if is_for_me or was_child or (may_reroute and tree.needs_route()):
            self._schedule_tally()
        elif source == tree.parent:
            self._schedule_retry()

    def _schedule_tally(self) -> None:
        if self._hold_timer < 0:
            self._hold_timer = self._scope.call_later(self._measure_beats(HOLD), self._end_hold)

    def _end_hold(self) -> None:
        self._hold_timer = -1
        self._send_tally()

    def _send_tally(self, *, insists: bool = False) -> None:
        """Sum the votes of this agent's subtree, and send that tally to the neighbours needing it.

        The tally goes to every neighbour that asked for it, and to the agent's parent if the tally
        has changed. If the agent's position in the tree has changed, it goes to all neighbours. If
        `insists` is true, the parent gets even an unchanged tally, and is asked to acknowledge it.

        If the sum has the votes of a quorum, the agent spreads it through the tree as a lock or
        certificate instead.
        """
        tree, old, form = self._tree, self._sent, self._form
        tree.choose_parent()
        aggregates = self._add_votes()
        for aggregate in aggregates:
            if aggregate.signers.bit_count() >= self._scope.deciders.quorum:
                self._adopt_quorum(Quorum(form, aggregate))
                return
        if tree.depth is None:
            aggregates = ()
        new = self._sent = Tally(tree.number, tree.depth, tree.parent, False, form, aggregates)
        receivers, self._waiting = self._waiting, set()
        if new.parent != old.parent:
            self._cancel_retries()
            if old.parent is not None and old.aggregates and old.tree == new.tree:
                self._repeat_farewell(old.parent, TRIES - 1)
        if tree.depth is None:
            is_for_all = insists or (old.depth is not None and old.tree == new.tree)
        else:
            is_for_all = new[:3] != old[:3]
        if tree.parent is not None and (new != old or insists):
            receivers.add(tree.parent)
        asks = insists or (tree.parent in receivers and not self._has_receipt())
        self._post_note(new._replace(asks=asks), None if is_for_all else receivers)
        self._schedule_retry()

    def _repeat_farewell(self, parent: int, times: int) -> None:
        """Remind a former `parent` in the vote tree that this agent has left it, `times` times.

        The reminder is the agent's latest tally, which no longer names that parent. Without it, the
        old and the new parent could both count this agent's votes. Their sums would then overlap,
        and overlapping sums cannot be added.
        """

        def repeat() -> None:
            if self.is_running:
                self._post_note(self._sent, [parent])
                self._repeat_farewell(parent, times - 1)

        if times:
            self._scope.call_later(self._measure_beats(1), repeat)

    def _has_receipt(self) -> bool:
        """Return whether this agent's parent in the vote tree has received the votes last sent.

        The parent acknowledges votes by including them in its own tally, the sum of its subtree's
        votes. If this agent sent sums for two different values, only the first sum is checked.
        """
        sent, relayed = self._trace_votes()
        return sent == relayed

    def _trace_votes(self) -> tuple[int, int]:
        """Check which of the votes sent to the parent in the vote tree have arrived there.

        Returns two bitmasks: the voters in this agent's last tally, and those of them that the
        parent's tally includes.
        """
        sent = self._sent
        if sent.parent is None or not sent.aggregates:
            return 0, 0
        (digest, signers, _), tally = sent.aggregates[0], self._tree.heard.get(sent.parent)
        if tally is None or (tally.tree, tally.form) != (sent.tree, sent.form):
            return signers, 0
        return signers, signers & tally.get_signers(digest)

    def _schedule_retry(self) -> None:
        if self._retry_timer >= 0:
            return
        rules = self._scope.agent.rules
        if self._tree.depth is None and self._own_vote is not None:
            beats = max(RETRY_BEATS, rules.delta / rules.beat / 2)  # the root may be far away
        elif not self._has_receipt():
            beats = RETRY_BEATS * 2 ** max(0, self._tries - TRIES + 1)
        else:
            return
        self._retry_timer = self._scope.call_later(self._measure_beats(beats), self._retry)

    def _retry(self) -> None:
        self._retry_timer, parent = -1, self._tree.parent
        if parent is not None:
            self._tries += 1
            if self._tries >= TRIES and not self._trace_votes()[1]:
                self._tree.shunned.add(parent)
        self._send_tally(insists=True)

    def _cancel_retries(self) -> None:
        self._scope.timers.pop(self._retry_timer, None)
        self._tries, self._retry_timer = 0, -1

    def _post_note(self, note: Tally | Quorum, receivers: Iterable[int] | None) -> None:
        data = note.encode()
        for agent in [None] if receivers is None else sorted(receivers):
            key: tuple[type, int | None] = type(note), agent
            self._relay.post_note(key, data, agent)

    # Sums

    def _add_votes(self) -> tuple[Aggregate, ...]:
        """Sum the votes of this agent's subtree by value, and return up to two verified BLS sums.

        The value that this agent voted for ranks first, and the others rank by their number of
        votes. Only the top two values are summed, in that order.
        """
        parts = defaultdict[bytes, Parts](list)
        if self._own_vote is not None:
            parts[self._own_vote.digest].append((self._scope.me, self._own_vote))
        for child, tally in self._tree.children.items():
            # A tally with this agent's vote has come round a loop.
            for part in tally.aggregates if tally.form == self._form else ():
                if not part.signers >> self._scope.me & 1:
                    parts[part.digest].append((child, part))

        def rank_value(digest: bytes) -> tuple[bool, int]:
            is_own = self._own_vote is not None and digest == self._own_vote.digest
            return is_own, sum(part.signers.bit_count() for _, part in parts[digest])

        digests = sorted(parts, key=rank_value, reverse=True)[:MAX_AGGREGATES]
        self._sums = {d: summed for d in digests if (summed := self._add_parts(d, parts[d]))}
        return tuple(aggregate for _, aggregate in self._sums.values())

    def _add_parts(self, digest: bytes, offered: Parts) -> tuple[Parts, Aggregate] | None:
        """Combine partial sums of votes for one value into a single verified BLS aggregate.

        `offered` pairs each partial sum with its sender. Larger sums are taken first, and
        overlapping ones are skipped. The sender of a forged sum is banned and left out. Returns the
        pairs used and their total, or None if there is no valid total.
        """
        offered = sorted(offered, key=lambda entry: -entry[1].signers.bit_count())
        while True:
            parts, signers = Parts(), 0
            for agent, part in offered:
                if agent not in self._forgers and not part.signers & signers:
                    parts.append((agent, part))
                    signers |= part.signers
            if not parts:
                return None
            if digest in self._sums and self._sums[digest][0] == parts:
                return self._sums[digest]
            if aggregate := self._verify_sum(parts):
                return parts, aggregate
            if not self._expose_forger(parts):
                return None  # liars' keys that cancel each other; no honest vote is among them

    def _verify_sum(self, parts: Sequence[tuple[int, Aggregate]]) -> Aggregate | None:
        (agent, first), *others = parts
        if agent == self._scope.me and not others:
            return first
        try:
            signature = self._keys.scheme.add_signatures([part.signature for _, part in parts])
        except InvalidInput:
            return None
        total = Aggregate(first.digest, sum(part.signers for _, part in parts), signature)
        return total if self._verify_aggregate(self._form, total) else None

    def _expose_forger(self, parts: Parts) -> bool:
        """Find and ban the neighbour whose forged signature makes a sum of votes invalid.

        `parts` pairs each summand with its sender, and is searched by bisection. Returns whether a
        forger was found.
        """
        while len(parts) > 1:
            first, second = parts[: len(parts) // 2], parts[len(parts) // 2 :]
            parts = second if self._verify_sum(first) else first
        if self._verify_sum(parts):
            return False
        self._ban_forger(parts[0][0])
        return True

    def _verify_aggregate(self, form: Form, aggregate: Aggregate) -> bool:
        message = build_vote_bytes(self._scope.slot, Topic(form, 1), aggregate.digest)
        return self._keys.verify(aggregate.signers, message, aggregate.signature)

    def _ban_forger(self, agent: int) -> None:
        """Ignore, for the rest of the slot, the notes of a neighbour that sent an invalid sum.

        An honest agent verifies each sum of votes before sending it, so this neighbour is
        Byzantine.
        """
        self._forgers.add(agent)
        self._tree.heard.pop(agent, None)
        self._schedule_tally()

    # Quorums

    def _hear_quorum(self, source: int, quorum: Quorum) -> None:
        is_enough = quorum.aggregate.signers.bit_count() >= self._scope.deciders.quorum
        if not (is_enough and self._verify_aggregate(*quorum)):
            self._ban_forger(source)
            raise InvalidInput("aggregate: no quorum signed it")
        self._adopt_quorum(quorum, source)

    def _adopt_quorum(self, quorum: Quorum, source: int | None = None) -> None:
        if quorum.form not in self._quorums:
            self._spread_quorum(quorum, source)
            self._ballot.count_quorum(Topic(quorum.form, 1), quorum.aggregate)

    def _spread_quorum(self, quorum: Quorum, source: int | None = None) -> None:
        tree, self._quorums[quorum.form] = self._tree, quorum.aggregate
        relatives = {*tree.children, tree.parent} - {source}
        self._post_note(quorum, [agent for agent in relatives if agent is not None])
        if quorum.form == Form.ATTEST:
            self._own_vote, self._sums = None, {}
            self._sent = self._sent._replace(form=Form.COMMIT, aggregates=())
            self._cancel_retries()
