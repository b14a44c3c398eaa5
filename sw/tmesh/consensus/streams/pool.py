"""The authentic items of one tick."""

from collections.abc import Iterator, Sequence

from tmesh.consensus.finality.slot import Deciders
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams.items import (
    LIFE,
    LONG_LIFE,
    Opening,
    Proposal,
    TickItem,
    refer_to,
    split_references,
)
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.fusion.reports import is_tracked


def find_first_proposer(tick: int, size: int) -> int:
    """Return the place among `size` deciders at which a tick's order of proposers starts.

    The place rotates with the tick, and skips one after each eight rounds. So all get their share
    even if slow devices take only the ticks that are divisible by 2, 4 or 8.
    """
    return (tick + tick // (8 * size)) % size


class TickPool:
    """Holds the first item of each form and author, and the openings that proposals name.

    The tick is stale from `expiry` on, and the pool takes and serves items until `end`. That is
    later only in a tick of trails, whose acquisition may take many periods.
    """

    def __init__(self, tick: int, deciders: Deciders, now: float, period: float) -> None:
        self.tick, self._deciders = tick, deciders
        self.expiry = self.end = now + LIFE * period
        self._late_end, self._trails = now + LONG_LIFE * period, 0
        self._quorum = deciders.quorum
        self.openings: dict[int, TickItem] = {}
        #: Only those proposals whose openings are all here, and state no newer checkpoint.
        self.proposals: dict[int, TickItem] = {}
        self.attestations: dict[int, TickItem] = {}
        #: The body that a quorum attested, or nothing.
        self.certified = b""
        #: Whether an item's signature is valid, for those that the agent has checked.
        self.signed: dict[TickItem, bool] = {}
        self._referenced: dict[bytes, TickItem] = {}
        #: The other proposals by author, each with the references of the openings that it lacks.
        self._incomplete: dict[int, tuple[TickItem, set[bytes]]] = {}

    @property
    def is_complete(self) -> bool:
        """Whether the pool has a quorum of attestations, and the proposal for their value."""
        return bool(self.certified) and not self.proposals.keys().isdisjoint(self.list_proposers())

    @property
    def is_long_lived(self) -> bool:
        """Whether the pool outlasts its expiry."""
        return self.end > self.expiry

    def list_proposers(self) -> list[int]:
        """List the deciders in this tick's order, up to the first whose opening is here."""
        members = list(bits(self._deciders.members))
        first = find_first_proposer(self.tick, len(members))
        proposers = []
        for member in members[first:] + members[:first]:
            proposers.append(member)
            if member in self.openings:
                break
        return proposers

    def lacks(self, item: TickItem) -> bool:
        """Tell whether `add` would keep an item."""
        if item.form == Form.ATTEST:
            return item.author not in self.attestations
        if item.form == Form.PROPOSAL:
            return item.author not in self.proposals and item.author not in self._incomplete
        if item.author not in self.openings:
            return True
        return any(refer_to(item) in lacking for _, lacking in self._incomplete.values())

    def add(self, item: TickItem) -> list[TickItem]:
        """Keep an item that the pool lacks. Return the items that are now fit for forwarding."""
        if item.form == Form.ATTEST:
            self.attestations[item.author] = item
            if not self.certified and len(self.find_attestations(item.body)) >= self._quorum:
                self.certified = item.body
            return [item]
        if item.form == Form.PROPOSAL:
            named = split_references(Proposal.decode(item.body).references)
            lacking = set(named) - self._referenced.keys()
            self._incomplete[item.author] = item, lacking
            return self._complete_proposals()
        self._referenced[reference := refer_to(item)] = item
        for _, lacking in self._incomplete.values():
            lacking.discard(reference)
        is_first = self.openings.setdefault(item.author, item) is item
        if is_first and is_tracked(Opening.decode(item.body).report):
            self._trails += 1
            if self._trails == self._deciders.faults + 1:
                self.end = self._late_end
        return [item] * is_first + self._complete_proposals()

    def find_attestations(self, body: bytes) -> list[TickItem]:
        """Return the attestations with this body."""
        return [item for item in self.attestations.values() if item.body == body]

    def find_openings(self, references: bytes) -> list[TickItem]:
        """Return the openings that the pool has among some joined references, each once."""
        named = dict.fromkeys(split_references(references))
        return [self._referenced[reference] for reference in named if reference in self._referenced]

    def list_wanted(self, proposer: int) -> bytes:
        """Join the references of the openings that an author's proposal still lacks."""
        _, lacking = self._incomplete.get(proposer, (None, ()))
        return b"".join(sorted(lacking))

    def list_held(self) -> tuple[int, ...]:
        """Return the bitmasks of the authors of the openings, proposals and attestations."""
        return bitmap(self.openings), bitmap(self.proposals), bitmap(self.attestations)

    def select_beyond(self, held: Sequence[int]) -> Iterator[TickItem]:
        """Yield the items that another pool lacks, given its `list_held`."""
        for items, authors in zip(
            (self.openings, self.proposals, self.attestations), held, strict=True
        ):
            yield from (item for author, item in items.items() if not authors >> author & 1)

    def _complete_proposals(self) -> list[TickItem]:
        completed = [
            item
            for item, lacking in self._incomplete.values()
            if not lacking and not self._rolls_back(item)
        ]
        for item in completed:
            del self._incomplete[item.author]
            self.proposals[item.author] = item
        return completed

    def _rolls_back(self, proposal: TickItem) -> bool:
        """Tell whether a proposal starts from an older checkpoint than a named opening states."""
        references, checkpoint = Proposal.decode(proposal.body)
        named = self.find_openings(references)
        return any(Opening.decode(opening.body).checkpoint > checkpoint for opening in named)
