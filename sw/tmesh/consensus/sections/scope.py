"""Shared state inside one agent: `AgentScope` for all its slots, and `SlotScope` for one slot."""

import dataclasses
import itertools
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.seam import Persist, SetTimer
from tmesh.consensus.sections.effects import SectionEffect
from tmesh.consensus.sections.items import (
    OPENINGS,
    PROOFS,
    SUMMED,
    Item,
    Topic,
    build_vote_bytes,
    sign_item,
    verify_item,
)
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.pool import Pool
from tmesh.consensus.sections.records import JournalEntry
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.station import Station
from tmesh.consensus.wire import Signer
from tmesh.fusion import check_report
from tmesh.support.errors import InvalidInput

#: The most BLS votes that share a check. One false vote wastes the work on all of them.
VOTES_PER_BATCH = 64


@dataclasses.dataclass
class AgentScope:
    """The state that all slots of an agent share."""

    genesis: Genesis
    rules: SectionRules
    signer: Signer
    #: The bitmask of the agents in range.
    neighbours: int
    mandate: Mandate
    #: The agent's end of the channel, if it broadcasts.
    station: Station | None = None
    #: The bitmask of the agents that each neighbour, or this agent, hears well, as far as known.
    neighbour_lists: dict[int, int] = dataclasses.field(default_factory=dict)
    #: The bitmask of the members that missed a slot and were not heard since.
    absent: int = 0
    #: By a ledger's resource: the bitmask of its silent members; see `Mandate.skips_silent`.
    silent: dict[bytes, int] = dataclasses.field(default_factory=dict)
    #: How often each member has become absent since a section last had its opening.
    misses: dict[int, int] = dataclasses.field(default_factory=dict)
    #: Whether the last slot may have ended without this agent, so that others count it as absent.
    was_missed: bool = False
    #: The effects of the present call.
    effects: list[SectionEffect] = dataclasses.field(default_factory=list)
    #: The entries of open slots, by slot id. A dropped slot resumes from them.
    journal: dict[bytes, list[JournalEntry]] = dataclasses.field(default_factory=dict)
    timer_numbers: Iterator[int] = dataclasses.field(default_factory=itertools.count)

    def broadcast(self, gossip: Gossip) -> None:
        """Split a message into radio frames, and queue the effects that broadcast them."""
        assert self.station is not None
        self.effects += self.station.pack(gossip)

    def persist(self, entry: JournalEntry) -> None:
        """Queue the effect that writes a journal entry, and keep the entry in memory too."""
        self.remember_entry(entry)
        self.effects.append(Persist(entry.encode()))

    def remember_entry(self, entry: JournalEntry) -> None:
        """Add an entry to the in-memory copy of the agent's journal, from which slots can resume.

        An entry that records an offer, or evidence that is not yet signed, replaces the slot's
        earlier entry of the same type. Other entries are appended.
        """
        entries = self.journal.setdefault(entry.slot.id, [])
        if entry.is_replaceable:
            entries[:] = [e for e in entries if e.content != entry.content or not e.is_replaceable]
        entries.append(entry)


class SlotScope:
    """The state shared by all code that works on one slot: its voters, items and timers."""

    def __init__(self, agent: AgentScope, slot: Slot) -> None:
        self.agent, self.slot, self.me = agent, slot, agent.signer.author
        self.deciders = agent.genesis.find_deciders(slot.resource)
        self.pool = Pool()
        #: The callbacks of running timers, by number. Removing a callback cancels its timer.
        self.timers: dict[int, Callable[[], None]] = {}
        #: Whether the agent signed an item since it last sent anything.
        self.has_signed = False

    def call_later(self, seconds: float, callback: Callable[[], None]) -> int:
        """Start a timer that calls `callback` after `seconds`, and return the timer's number."""
        number = next(self.agent.timer_numbers)
        self.timers[number] = callback
        self.agent.effects.append(SetTimer(seconds, (self.slot.id, number)))
        return number

    def sign_item(self, topic: Topic, body: bytes = b"", *, durable: bool = True) -> Item:
        """Sign an item as this agent, store it with the slot's items, and return it.

        If `durable`, the item is written to the journal before it can be sent.
        """
        item = sign_item(self.agent.signer, self.slot, topic, body)
        if durable:
            self.agent.persist(JournalEntry.of_item(self.slot, item))
        self.pool.add(item)
        self.has_signed = True
        return item

    def lacks_item(self, item: Item) -> bool:
        """Return whether `item` would be new and useful to this agent.

        The agent keeps one item per author and topic, such as the commit votes of epoch 2. The
        answer is False if it already holds that item or one that supersedes it. It may also be
        False if the item's epoch is far from the current one.
        """
        return bool(self.pool.find_lacking(item.topic) >> item.author & 1)

    def precheck_votes(self, items: Iterable[Item]) -> set[Item]:
        """Verify the new BLS votes among `items` in batches, and return the ones that passed.

        This saves time, because one pairing check verifies many votes for the same value. Checking
        stops at the first batch that fails. A vote that is not returned may still be valid, so the
        caller must pass it to `check_item`.
        """
        keys, passed = self.agent.genesis.keys.votes, set[Item]()
        if keys is None:
            return passed
        batches = defaultdict[tuple[Topic, bytes], dict[int, Item]](dict)
        for item in items:
            is_decider = self.deciders.members >> item.author & 1
            if item.topic.form in SUMMED and is_decider and self.lacks_item(item):
                batches[item.topic, item.body].setdefault(item.author, item)
        checked = set[tuple[Topic, int]]()
        for (topic, digest), votes in batches.items():
            # A liar can sign any number of values, but only its first vote in a topic counts.
            authors = [author for author in votes if (topic, author) not in checked]
            for first in range(0, len(authors) - 1, VOTES_PER_BATCH):
                signed = {a: votes[a].signature for a in authors[first : first + VOTES_PER_BATCH]}
                if not keys.verify_each(build_vote_bytes(self.slot, topic, digest), signed):
                    return passed
                passed.update(votes[author] for author in signed)
                checked.update((topic, author) for author in signed)
        return passed

    def check_item(self, item: Item) -> None:
        """Validate a received item, and raise `InvalidInput` if it must be refused.

        The item must be signed by an agent that decides this slot. An opening must also be well
        formed, and allowed by the host's policy (`Mandate`).

        A valid item shows that its author is alive. As a side effect, this agent stops treating
        that author as absent. An opening or a presence also ends its silence.
        """
        keys = self.agent.genesis.keys
        if not self.deciders.members >> item.author & 1:
            raise InvalidInput(f"item: agent {item.author} does not decide this slot")
        if item.topic == OPENINGS and not self.agent.mandate.admits_report(self.slot, item.body):
            raise InvalidInput("opening: the host does not admit its report")
        if not keys.recall_check(item.author, item.signature, (self.slot.id, item)):
            verify_item(keys, self.slot, item)
            if item.topic == OPENINGS:
                check_report(item.body, item.author, len(keys))
            if item.topic != PROOFS:  # it has two signatures
                keys.record_check(item.signature, (self.slot.id, item))
        if self.agent.absent:
            self.agent.absent &= ~(1 << item.author)
        if self.ends_silence(item):
            self.agent.silent[self.slot.resource] &= ~(1 << item.author)

    def ends_silence(self, item: Item) -> bool:
        """Return whether `item` is the opening or the presence of a silent member."""
        is_silent = self.agent.silent.get(self.slot.resource, 0) >> item.author & 1
        return bool(is_silent) and item.topic in (OPENINGS, PRESENCE)
