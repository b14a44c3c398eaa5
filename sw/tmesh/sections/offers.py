"""Offers and quotas, which limit the slots that one member can make the others keep in memory.

A fixed quota alone would fill up with slots that wait for witnesses. So a member rotates its
waiting slots, and signs numbered offers that displace its older ones.
"""

import itertools
from collections import defaultdict

from tmesh.finality.slot import Slot

#: Slots that a member offers at a time.
OFFERED_SLOTS = 32

#: Slots that an agent holds for one member. The member may see a slot end before the agent does.
QUOTA = 2 * OFFERED_SLOTS


class Quotas:
    """The slots that an agent holds for other members, each with the number of its offer."""

    def __init__(self) -> None:
        self._numbers = defaultdict[int, dict[Slot, int]](dict)
        self._members: dict[Slot, set[int]] = {}
        self._pinned: set[Slot] = set()

    def __contains__(self, slot: Slot) -> bool:
        return bool(self._members.get(slot))

    def charge(self, member: int, slot: Slot, number: int) -> Slot | None:
        """Charge a slot to a member's quota, for its offer `number`; an opening counts as 0.

        Returns the slot that a full quota evicts, which may be `slot` itself, or None.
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
        """Protect a slot that is sure to finish from eviction, which would free no memory."""
        self._pinned.add(slot)

    def release(self, slot: Slot) -> None:
        """Remove a finished or dropped slot from all quotas."""
        self._pinned.discard(slot)
        for member in self._members.pop(slot, ()):
            del self._numbers[member][slot]


class OfferQueue:
    """The slots that this agent asked to decide: up to `OFFERED_SLOTS` offered, the rest queued."""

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
        """Remove a slot, whether it is offered, queued or withdrawn."""
        self.offered.pop(slot, None)
        self._line.pop(slot, None)
        self.withdrawn.discard(slot)

    def offer_next(self) -> Slot | None:
        """Mark the first queued slot as offered and return it; None if there is no slot or room."""
        if not self._line or len(self.offered) >= OFFERED_SLOTS:
            return None
        slot = next(iter(self._line))
        del self._line[slot]
        self.offered[slot] = 0
        return slot

    def rotate(self) -> list[Slot]:
        """Requeue slots that were offered for a whole turn, one per queued slot; return them."""
        aged = (slot for slot, rotations in self.offered.items() if rotations)
        leaving = list(itertools.islice(aged, len(self._line)))
        self.offered = {slot: n + 1 for slot, n in self.offered.items() if slot not in leaving}
        self._line |= dict.fromkeys(leaving)
        self.withdrawn.update(leaving)
        return leaving
