"""One agent's work on one slot: collect the openings, fuse them, and vote until it is final."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.aggregator import Aggregator
from tmesh.consensus.sections.ballot import VOTES, Ballot
from tmesh.consensus.sections.base_relay import BaseRelay
from tmesh.consensus.sections.broadcast import BroadcastRelay
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.effects import Collapse, Provisional
from tmesh.consensus.sections.items import OPENINGS, PROOFS, Form, Item, Topic
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.proposal import (
    Listing,
    Proposal,
    decode_proposal,
    encode_proposal,
    find_proposer,
    unwrap_exhibit,
    wrap_exhibit,
)
from tmesh.consensus.sections.relay import Relay
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.scope import AgentScope, SlotScope
from tmesh.consensus.sections.section import Section, build_collapse
from tmesh.fusion import Value
from tmesh.fusion.value import make_provisional
from tmesh.support.errors import InvalidInput

#: Epoch e lasts e times this many Δ. A third of epoch 2 is then the 2Δ that a proposer must wait.
EPOCH_DELTAS = 3


class Instance:
    """One agent's state in one open slot: its openings, its votes, and the relay of both.

    After a restart, the constructor restores that state from the agent's journal.
    """

    #: The class of the ballot. A baseline may replace it.
    ballot_class = Ballot

    def __init__(self, agent: AgentScope, slot: Slot) -> None:
        self.scope = SlotScope(agent, slot)
        self.section, self.ballot = Section(self.scope), self.ballot_class(self.scope)
        make_relay = Relay if agent.station is None else BroadcastRelay
        self.relay: BaseRelay = make_relay(self.scope, self.ballot)
        self._aggregator: Aggregator | None = None
        if (keys := agent.genesis.keys.votes) is not None:
            self._aggregator = Aggregator(self.scope, self.ballot, self.relay, keys)
        self._timed_epoch = self._judged_epoch = 0
        self._collapsing: dict[bytes, list[Callable[[Value], None]]] = {}
        self._last_collapse: dict[bytes, Value] = {}
        #: By epoch: the decoded proposal. Each message can need it.
        self._proposals: dict[int, Proposal] = {}
        #: The digests of the values that the agent derived from a section with its own opening.
        self._own_digests: set[bytes] = set()
        #: Whether the host has had its chance to state evidence.
        self.is_asked = False
        #: Whether the agent delays that, for a report that is still missing; None before it has.
        self.is_deferring: bool | None = None
        #: The last provisional value that the caller got.
        self.provisional: Provisional | None = None
        entries = list(agent.journal.get(slot.id, ()))
        self.gather(item for entry in entries for item in entry.read_items())
        self.ballot.resume(entries)
        self._resumed_epoch = self.ballot.state.epoch

    @property
    def is_established(self) -> bool:
        """Whether the openings or a lock prove that this slot will end, with an honest agent in it.

        The agent keeps such a slot in memory, even without an offer (a member's request for that).
        """
        section, faults = self.section, self.scope.deciders.faults
        is_running = section.has_enough_witnesses and section.covered.bit_count() > faults
        return is_running or self.ballot.best is not None

    def has_counted(self, value: Value) -> bool:
        """Return whether the agent has evidence that its opening went into the final `value`.

        It has if it derived that value itself. A lost opening or a slow device can prevent that.
        The evidence is then that an agent with this opening in its section voted for the value.
        """
        if self.has_derived(value):
            return True
        receipts = self.relay.receipts
        deciders = self.scope.deciders
        meets_each_quorum = receipts.bit_count() > deciders.size - deciders.needed
        voters = receipts & self.ballot.find_first_attesters(value)
        return meets_each_quorum or (bool(voters) and self.relay.is_opening_delivered)

    def find_unchecked(self, value: Value) -> Collapse | None:
        """Return the section for `Finalised.unchecked`, or None."""
        if self.has_counted(value) or not self.relay.is_opening_delivered:
            return None
        return build_collapse(self.scope, self.section.items)

    def has_derived(self, value: Value) -> bool:
        """Return whether the agent has computed `value` from a section with its own opening."""
        return value.digest in self._own_digests

    def take_openings(self, gossip: Gossip) -> Gossip | None:
        """Take a fast path for a received message that cannot trigger a protocol step.

        If the message brings only new openings, too few to lead to a vote, store them and return
        None. Otherwise store nothing, and return the message for full processing. The returned
        message omits items that the agent already has, and a lock that is no newer than the
        agent's.

        Raises `InvalidInput` for an invalid opening or a malformed lock.
        """
        items = self.scope.pool.drop_known(gossip.items) if gossip.items else []
        best, lock = self.ballot.best, gossip.certificate
        if lock and best is not None:
            genesis = self.scope.agent.genesis
            other = best if lock == best.encoded else SlotCertificate.decode(lock, genesis)
            lock = lock if other.final or other.epoch > best.epoch else b""
        if lock or gossip.notes or (items and not self.section.is_unmoved_by(items)):
            is_same = len(items) == len(gossip.items) and lock == gossip.certificate
            return gossip if is_same else gossip._replace(items=tuple(items), certificate=lock)
        for item in items:
            self.section.glue(item)
        return None

    def gather(self, items: Iterable[Item]) -> None:
        """Verify and store the openings, fraud proofs and offers in `items`.

        Raises `InvalidInput` at the first invalid item. The items before it remain stored.
        """
        for item in items:
            if item.topic in (OPENINGS, PROOFS):
                self.section.glue(item)
                if self.section.has_late_openings:  # its inventory must not pass for a receipt
                    self.show_presence()
            elif item.topic.form == Form.OFFER and self.scope.lacks_item(item):
                self.scope.check_item(item)
                self.scope.pool.add(item)

    def hear_votes(self, items: Sequence[Item]) -> None:
        """Verify and store the votes, proposals and exhibits in `items`.

        A proposal is a lock or section that an epoch's proposer asks all agents to attest. Raises
        `InvalidInput` at the first invalid item. The items before it remain stored.
        """
        scope, votes = self.scope, list[Item]()
        checked = scope.precheck_votes(items)
        try:
            for item in items:
                if item.topic.form in VOTES and scope.lacks_item(item):
                    if not (checked and item in checked):
                        scope.check_item(item)
                    scope.pool.add(item)
                    votes.append(item)
                elif item.topic.form == Form.PROPOSAL and scope.lacks_item(item):
                    self._take_proposal(item)
                elif item.topic.form == Form.EXHIBIT and scope.lacks_item(item):
                    self._take_exhibit(item)
        finally:  # a pooled vote never comes again, so a bad item must not keep it from the count
            self.ballot.count_votes(votes)

    def hear_notes(self, source: int, notes: Iterable[bytes]) -> None:
        """Handle notes from neighbour `source`: the messages by which agents sum votes in a tree.

        Notes are ignored until the slot's window has started. Raises `InvalidInput` if a note is
        invalid, or if this swarm does not aggregate votes.
        """
        if self._aggregator is None:
            raise InvalidInput("message: it has notes, but this swarm does not aggregate votes")
        if self.section.window_started:  # a slot may wait for ever, and sums cost pairings
            self._aggregator.hear_notes(source, notes)

    def defer_asking(self) -> bool:
        """Return whether the agent should wait for a further report before it asks its host.

        It waits once, for a beat but less than Δ. The reports' authors cannot report again, so the
        slot must not depend on a report that may never come.
        """
        scope, rules = self.scope, self.scope.agent.rules
        if self.is_deferring is False:
            return False
        if not scope.agent.mandate.is_incomplete(scope.slot, self.section.reports):
            return False
        if self.is_deferring is None:
            self.is_deferring = True
            scope.call_later(min(rules.beat, rules.delta / 2), self._end_deferral)
        return True

    def _end_deferral(self) -> None:
        self.is_deferring = False

    def request_provisional(self) -> None:
        """Have the host fuse the openings received so far; emit the result as `Provisional`."""
        collapse = build_collapse(self.scope, self.section.items)

        def report(value: Value) -> None:
            witnesses = len(collapse.reports)
            self.provisional = Provisional(
                self.scope.slot, make_provisional(value), witnesses, value
            )
            self.scope.agent.effects.append(self.provisional)

        self._collapse(collapse, report)

    def take_value(self, token: bytes, value: Value) -> None:
        """Deliver a fused `value` from the host to the callbacks that wait for it.

        `token` identifies the `Collapse` effect that requested the value.
        """
        self._last_collapse = {token: value}
        for callback in self._collapsing.pop(token, ()):
            callback(value)

    def advance(self) -> None:
        """Take every protocol step that the slot's openings and votes now allow.

        The steps are to stop waiting for openings, have them fused, attest a value, and start the
        epoch's timers.
        """
        section, ballot = self.section, self.ballot
        has_lock = ballot.best is not None or self._find_inherited() is not None
        is_voting = ballot.state.epoch > 1 or has_lock
        is_running = section.has_enough_witnesses or is_voting
        if not section.window_started and is_running and not section.awaits_own_opening:
            section.start_window()
            if self.scope.agent.was_missed and not (is_voting or section.has_opened):
                self.show_presence()
        has_just_closed = section.try_closing()
        if ballot.state.epoch == 1 and not ballot.has_attested:
            if has_just_closed:
                self._attest_section(1, section.items)
            elif not section.closed_with:
                self._attest_early()
        if ballot.state.epoch > 1:
            self._judge_proposal(ballot.state.epoch)
        if self._aggregator is not None:
            self._aggregator.advance()
            if self._aggregator.is_running:  # the trees have their own timers
                return
        if section.closed_with and ballot.state.timed and self._timed_epoch < ballot.state.epoch:
            self._start_epoch_timers(ballot.state.epoch)

    def show_presence(self) -> list[Item]:
        """Sign an entry into epoch 1, so that distant agents wait for this one's opening again.

        Returns a list with that item, which is empty if the agent has entered a later epoch.
        """
        if self.scope.pool.find_lacking(PRESENCE) >> self.scope.me & 1:
            self.scope.sign_item(PRESENCE)
        return self.scope.pool.select(PRESENCE, 1 << self.scope.me)

    def _find_inherited(self) -> Value | None:
        return self.scope.agent.mandate.find_inherited(self.scope.slot)

    def _collapse(self, collapse: Collapse, callback: Callable[[Value], None]) -> None:
        if (known := self._find_inherited()) is None:
            known = self._last_collapse.get(collapse.token)
        if known is not None:
            callback(known)
            return
        if collapse.token not in self._collapsing:
            self.scope.agent.effects.append(collapse)
        self._collapsing.setdefault(collapse.token, []).append(callback)

    def _attest_section(self, epoch: int, items: Sequence[Item]) -> None:
        has_own = any(item.author == self.scope.me for item in items)
        self._collapse(build_collapse(self.scope, items), partial(self._attest, epoch, has_own))

    def _attest(self, epoch: int, has_own: bool, value: Value) -> None:
        if has_own:
            self._own_digests.add(value.digest)
        self.ballot.attest(epoch, value)

    def _attest_early(self) -> None:
        """Attest at once an inherited lock's value, or a label that n − f agents favour."""
        if (value := self._find_inherited()) is None:
            value = self.section.find_early_value()
        if value is not None:
            self._attest(1, self.section.has_opened, value)

    def _start_epoch_timers(self, epoch: int) -> None:
        scope, self._timed_epoch = self.scope, epoch
        seconds = EPOCH_DELTAS * epoch * scope.agent.rules.delta
        scope.call_later(seconds, partial(self.ballot.end_epoch, epoch))
        if find_proposer(scope.slot, scope.deciders.members, epoch) == scope.me:
            # The wait lets every honest agent's lock and openings reach the proposer.
            scope.call_later(seconds / 3, partial(self._propose, epoch))

    def _propose(self, epoch: int) -> None:
        # Proposals are not journalled, so the agent may have signed one before it resumed.
        if self._resumed_epoch < epoch == self.ballot.state.epoch:
            best = self.ballot.best
            proposal = Listing.of_section(self.section.items) if best is None else best
            body = encode_proposal(proposal)
            self.scope.sign_item(Topic(Form.PROPOSAL, epoch), body, durable=False)
            self._exhibit_section(epoch)

    def _find_proposal(self, epoch: int) -> Proposal | None:
        if epoch not in self._proposals:
            for item in self.scope.pool.select(Topic(Form.PROPOSAL, epoch))[:1]:
                self._proposals[epoch] = decode_proposal(item.body)
        return self._proposals.get(epoch)

    def _exhibit_section(self, epoch: int) -> None:
        if isinstance(listing := self._find_proposal(epoch), Listing):
            for item in self.section.items:
                if listing.names(exhibit := wrap_exhibit(item, epoch)):
                    self.scope.pool.add(exhibit)

    def _take_exhibit(self, exhibit: Item) -> None:
        listing = self._find_proposal(exhibit.topic.epoch)
        # An honest neighbour may hold another proposal of a lying proposer.
        if isinstance(listing, Listing) and listing.names(exhibit):
            self.scope.check_item(entry := unwrap_exhibit(exhibit))
            self.section.glue(entry)
            self.scope.pool.add(exhibit)

    def _take_proposal(self, item: Item) -> None:
        scope, epoch = self.scope, item.topic.epoch
        if item.author != find_proposer(scope.slot, scope.deciders.members, epoch):
            raise InvalidInput(f"proposal: agent {item.author} is not the proposer of its epoch")
        scope.check_item(item)
        proposal = decode_proposal(item.body, scope.agent.genesis)
        if isinstance(proposal, SlotCertificate):
            if proposal.slot != scope.slot or proposal.epoch > epoch:
                raise InvalidInput("proposal: its lock is of another slot or a later epoch")
            proposal.verify_quorum(scope.agent.genesis)
        elif proposal.authors & ~scope.deciders.members:
            raise InvalidInput("proposal: an author is none of the slot's deciders")
        scope.pool.add(item)
        self._exhibit_section(epoch)

    def _judge_proposal(self, epoch: int) -> None:
        """Attest the value proposed for `epoch`, if the proposal has arrived and is acceptable.

        A proposal is either a lock, which is always acceptable, or a section to fuse. A section
        must include every author that this agent had heard from when it stopped waiting for
        openings. Even an acceptable proposal is attested only if the voting rules allow it.
        """
        if self._judged_epoch == epoch or (proposal := self._find_proposal(epoch)) is None:
            return
        if isinstance(proposal, SlotCertificate):
            self._judged_epoch = epoch
            self.ballot.adopt(proposal)
            self.ballot.attest(epoch, proposal.verdict)
            return
        exhibits, closed_with = Topic(Form.EXHIBIT, epoch), self.section.closed_with
        if closed_with and self.scope.pool.authors.get(exhibits) == proposal.authors:
            self._judged_epoch = epoch
            if proposal.covers(closed_with):
                items = [unwrap_exhibit(item) for item in self.scope.pool.select(exhibits)]
                self._attest_section(epoch, items)
