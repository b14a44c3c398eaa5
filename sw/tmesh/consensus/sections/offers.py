"""Offers and quotas, which limit the slots that one member can make the others keep in memory.

Each agent holds a limited number of slots for each member: that member's quota. Slots that wait
long for evidence could fill the quota and block all newer ones. To prevent that, a member offers
its undecided slots in rotation, and numbers its offers. In a full quota, a new offer evicts the
slot with the oldest offer.
"""

import itertools
from collections import defaultdict

from tmesh.consensus.finality.slot import Slot

#: Slots that a member offers at a time.
OFFERED_SLOTS = 32

#: Slots that an agent holds for one member. The member may see a slot end before the agent does.
QUOTA = 2 * OFFERED_SLOTS


class Quotas:
    """Limits the slots that this agent keeps in memory on behalf of each other member.

    Each member numbers its offers, which are its requests to keep a slot. When a member has more
    than `QUOTA` slots, the one with the lowest offer number is evicted.
    """

    def __init__(self) -> None:
        self._numbers = defaultdict[int, dict[Slot, int]](dict)
        self._members: dict[Slot, set[int]] = {}
        self._pinned: set[Slot] = set()

    def __contains__(self, slot: Slot) -> bool:
        return bool(self._members.get(slot))

    def charge(self, member: int, slot: Slot, number: int) -> Slot | None:
        """Count `slot` against the quota of `member`, which wants it kept in this agent's memory.

        `number` is the sequence number of the member's offer. Pass 0 if the member sent an opening
        for the slot instead of an offer.

        Returns None unless the quota overflows. Then the member's slot with the lowest number is
        evicted and returned, which may be `slot` itself. Slots exempted by `pin_slot` are skipped.
        """
        numbers = self._numbers[member]
        numbers[slot] = max(number, numbers.get(slot, 0))
        self._members.setdefault(slot, set()).add(member)
        if len(numbers) <= QUOTA:
            return None
        movable = (other for other in reversed(numbers) if other not in self._pinned)
        displaced = min(movable, key=numbers.__getitem__, default=slot)
        del numbers[displaced]
        self._members[displaced].remove(member)
        return displaced

    def pin_slot(self, slot: Slot) -> None:
        """Protect a slot from being evicted by an overflow of a member's quota.

        Use it for a slot that this agent will keep in memory until it is final, whatever other
        members request.
        """
        self._pinned.add(slot)

    def release(self, slot: Slot) -> None:
        """Stop counting a slot against any member's quota, once it is finished or dropped."""
        self._pinned.discard(slot)
        for member in self._members.pop(slot, ()):
            del self._numbers[member][slot]


class OfferQueue:
    """The slots that this agent wants decided, of which it offers only a few at a time.

    Up to `OFFERED_SLOTS` are offered to the other members. Further slots wait in a queue.
    """

    def __init__(self) -> None:
        #: The offered slots, each with the rotations that it has seen.
        self.offered: dict[Slot, int] = {}
        self._line: dict[Slot, None] = {}
        #: Slots that were rotated out. They may still fill the agent's quota at the others.
        self.withdrawn: set[Slot] = set()

    def add(self, slot: Slot) -> None:
        """Queue a slot, unless it is already queued or offered."""
        if slot not in self.offered:
            self._line[slot] = None

    def remove(self, slot: Slot) -> None:
        """Forget a slot: stop offering it, unqueue it, and drop any record of its past offers."""
        self.offered.pop(slot, None)
        self._line.pop(slot, None)
        self.withdrawn.discard(slot)

    def offer_next(self) -> Slot | None:
        """Move the first queued slot to the offered ones, and return it.

        Returns None if the queue is empty, or if `OFFERED_SLOTS` are already offered.
        """
        if not self._line or len(self.offered) >= OFFERED_SLOTS:
            return None
        slot = next(iter(self._line))
        del self._line[slot]
        self.offered[slot] = 0
        return slot

    def rotate(self) -> list[Slot]:
        """Withdraw old offers to make room for queued slots, and return the withdrawn slots.

        An offer is old if it was made before the previous call of this method. At most one offer is
        withdrawn for each queued slot. A withdrawn slot goes to the back of the queue.
        """
        aged = (slot for slot, rotations in self.offered.items() if rotations)
        leaving = list(itertools.islice(aged, len(self._line)))
        self.offered = {slot: n + 1 for slot, n in self.offered.items() if slot not in leaving}
        self._line |= dict.fromkeys(leaving)
        self.withdrawn.update(leaving)
        return leaving
