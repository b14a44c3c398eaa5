"""The verified items that an agent holds in one slot."""

from collections.abc import Iterable, Mapping

from tmesh.consensus.sections.items import OPENINGS, PROOFS, Form, Item, Topic
from tmesh.consensus.wire.bitmasks import bits

#: Forms in which an author's item replaces its items of earlier epochs.
LATEST_ONLY = (Form.ENTER, Form.OFFER)

#: Other votes and proposals are kept this many epochs around the agent's own. Older ones matter
#: only as a whole lock, and later ones come again. So an author has a bounded number.
NEAR_EPOCHS = 1

_EMPTY: Mapping[int, Item] = {}


def count_topics(agents: int) -> int:
    """Return the most topics of a pool. Each author can be alone in two, and 14 are shared."""
    return len(LATEST_ONLY) * agents + 14


def can_take(inventory: Mapping[Topic, int], topic: Topic) -> bool:
    """Return whether an agent with `inventory` can check a topic: exhibits need their proposal."""
    return topic.form != Form.EXHIBIT or Topic(Form.PROPOSAL, topic.epoch) in inventory


class Pool:
    """One slot's verified items, by topic and author.

    `authors` maps each non-empty topic to the bitmask of its authors.
    """

    def __init__(self) -> None:
        self.authors: dict[Topic, int] = {}
        self._items: dict[Topic, dict[int, Item]] = {}
        self._epoch = 1
        #: The topics that relays neither list nor send, as their votes travel in aggregates.
        self.withheld: set[Topic] = set()

    @property
    def listed(self) -> dict[Topic, int]:
        """The items that the agent announces to its neighbours, as author bitmasks by topic.

        Votes that are summed along a tree need no relaying, so their topics (`Pool.withheld`) are
        left out.
        """
        if not self.withheld:
            return self.authors
        return {topic: mask for topic, mask in self.authors.items() if topic not in self.withheld}

    def get(self, topic: Topic, author: int) -> Item | None:
        """Return an author's item in a topic, or None."""
        return self._items.get(topic, _EMPTY).get(author)

    def select(self, topic: Topic, authors: int = -1) -> list[Item]:
        """Return a topic's items whose authors are in the bitmask `authors`, sorted by author."""
        items, held = self._items.get(topic, _EMPTY), self.authors.get(topic, 0)
        chosen = bits(held & authors) if held & ~authors else sorted(items)
        return list(map(items.__getitem__, chosen))

    def drop_known(self, items: Iterable[Item]) -> list[Item]:
        """Return `items` without those that the pool already holds an identical copy of."""
        held = self._items
        return [item for item in items if held.get(item.topic, _EMPTY).get(item.author) != item]

    def find_lacking(self, topic: Topic) -> int:
        """Return a bitmask of the authors from whom this agent still needs an item in `topic`.

        An item is not needed if the pool holds it or one that supersedes it, or if its epoch is far
        from the current one. The mask may be a negative integer, because the bits beyond the last
        agent are set too.
        """
        held = self.authors.get(topic, 0)
        if topic.form in LATEST_ONLY:
            for other, authors in self.authors.items():
                if other.form == topic.form and other.epoch > topic.epoch:
                    held |= authors
        elif topic == OPENINGS:
            held |= self.authors.get(PROOFS, 0)
        elif self._is_far(topic) or not can_take(self.authors, topic):
            return 0
        return ~held

    def add(self, item: Item) -> None:
        """Store a verified item, and drop any item of the same author that it supersedes.

        A fraud proof against an author supersedes that author's opening. Of an author's votes to
        enter an epoch, only the last one added is kept, and likewise of its offers.
        """
        topic, author_bit = item.topic, 1 << item.author
        if topic == PROOFS:
            self._remove(OPENINGS, author_bit)
        elif topic.form in LATEST_ONLY:
            for earlier in [other for other in self.authors if other.form == topic.form]:
                self._remove(earlier, author_bit)
        self._items.setdefault(topic, {})[item.author] = item
        self.authors[topic] = self.authors.get(topic, 0) | author_bit

    def enter_epoch(self, epoch: int) -> None:
        """Set the current epoch, and drop the items of distant epochs to bound the memory.

        Attestations, commits, proposals and exhibits are dropped if their epoch differs from
        `epoch` by more than `NEAR_EPOCHS`.
        """
        self._epoch = epoch
        for topic in [topic for topic in self.authors if self._is_far(topic)]:
            self._remove(topic, -1)

    def _is_far(self, topic: Topic) -> bool:
        timed = topic.form in (Form.ATTEST, Form.COMMIT, Form.PROPOSAL, Form.EXHIBIT)
        return timed and abs(topic.epoch - self._epoch) > NEAR_EPOCHS

    def _remove(self, topic: Topic, authors: int) -> None:
        held = self.authors.pop(topic, 0)
        for author in bits(held & authors):
            del self._items[topic][author]
        if held & ~authors:
            self.authors[topic] = held & ~authors
        else:
            self._items.pop(topic, None)
