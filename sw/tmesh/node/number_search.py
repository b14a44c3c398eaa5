"""The search behind `number="next"`: a resource's next slot in which a node's evidence counts."""

import asyncio
import random
from collections.abc import Awaitable, Callable

from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import SectionAgent
from tmesh.node.handover.membership import Membership
from tmesh.node.participation import Participation, remember
from tmesh.node.storage.archive import Archive

#: The spent numbers that a search for the next one skips before other tasks get a turn.
_SKIPPED_AT_ONCE = 1024

#: The lost races after which that search stops to double its jumps.
_MAX_RACES = 18

#: The slots with a timely report but no evidence of it, after which that search gives up. Each may
#: have certified the report, and a liar can keep withholding that evidence.
_MAX_UNCHECKED = 3


class NumberSearch:
    """Tries a resource's unspent numbers in rising order, while other members spend them too."""

    def __init__(
        self,
        agent: SectionAgent,
        archive: Archive,
        membership: Membership,
        participation: Participation,
    ) -> None:
        self._agent = agent
        self._archive = archive
        self._membership = membership
        self._participation = participation
        #: The lowest number that may be unspent, by a resource's slot 0.
        self._unspent: dict[Slot, int] = {}

    async def decide_next(
        self, resource: bytes, report: bytes, decide: Callable[[Slot], Awaitable[Certificate]]
    ) -> Certificate:
        """Call `decide` on unspent slots until `report` counts, and return the last certificate."""
        first = Slot(resource)
        number = self._unspent.get(first, 0)
        races = 0
        unchecked = 0
        while True:
            slot = Slot(resource, number)
            number += 1
            if self._archive.is_final(slot) or self._membership.heritage.find_values(slot):
                if self._unspent.get(first, 0) == slot.number:
                    remember(self._unspent, first, number)
                if number % _SKIPPED_AT_ONCE == 0:
                    await asyncio.sleep(0)
            elif self._agent.find_report(slot) in (None, report):
                certificate = await decide(slot)
                part = self._participation.get_part(slot)
                unchecked += part.unchecked is not None
                if part.counted == report or unchecked == _MAX_UNCHECKED:
                    return certificate
                # A member that spends numbers can stay just ahead of this search. From the third
                # lost race on, the search therefore jumps, ever further and unpredictably.
                if part.was_contested:
                    races = min(races + 1, _MAX_RACES)
                    number += random.randrange(1 << races) // 4
