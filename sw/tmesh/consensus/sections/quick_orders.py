"""Choosing one neighbour for a quick order of missing items.

These orders only save time. The regular ones of `tmesh.consensus.sections.orders` try every holder
in turn, and so guarantee that an item arrives.
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from tmesh.consensus.sections.items import OPENINGS, PROOFS, SUMMED, Form, Topic
from tmesh.consensus.sections.message import FINAL, Inventory, merge_inventory
from tmesh.consensus.sections.orders import (
    Neighbour,
    count_items,
    cut_inventory,
    intersect_inventories,
)
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.scope import SlotScope

#: The topics of a decision's first epoch. Timers, and not the relay, set the pace of later ones.
QUICK_TOPICS = OPENINGS, PROOFS, PRESENCE, Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1)

#: An ordered item is not ordered again for up to this many beats, whoever ordered it.
AWAITED_BEATS = 0.15

#: Each failed order in a row divides the worth of a neighbour's offer by this number.
FAILURE_PENALTY = 4

#: A weak link that good ones bypass counts as this many failed orders.
WEAK_LINK_FAILURES = 2


class QuickOrders:
    """Orders up to `limit` items at a time, from the neighbour with the best offer."""

    def __init__(self, scope: SlotScope, neighbours: Mapping[int, Neighbour], limit: int) -> None:
        self._scope = scope
        self._neighbours = neighbours
        self._limit = limit
        self._awaited = Inventory()
        self._last_order = dict[int, Inventory]()
        self._failures = Counter[int]()
        #: The orders in a row that have failed, at any neighbour.
        self.failures_in_a_row = 0

    def list_offers(self, rank: int) -> Iterator[tuple[int, Inventory]]:
        """Yield each neighbour that lists items that an agent of this `rank` needs, with those."""
        if rank == FINAL:
            return
        needed = {topic: self._find_needed(topic, rank) for topic in QUICK_TOPICS}
        for agent, neighbour in self._neighbours.items():
            if offer := intersect_inventories(needed, neighbour.holds):
                yield agent, offer

    def place(self, rank: int, bypassed: int) -> dict[int, Inventory]:
        """Return an order for one neighbour, or none if all needed items are awaited.

        The neighbours in the bitmask `bypassed` have weak links, and are the last choice.
        """
        offers = {
            agent: unordered
            for agent, offer in self.list_offers(rank)
            if (unordered := self._remove_awaited(offer))
        }
        if not offers:
            return {}
        self._judge_last_order()

        def rate_offer(agent: int) -> float:
            failures = self._failures[agent] + WEAK_LINK_FAILURES * (bypassed >> agent & 1)
            worth: float = count_items(offers[agent]) / FAILURE_PENALTY**failures
            return worth

        provider = max(offers, key=rate_offer)
        ordered = cut_inventory(offers[provider], self._limit)
        self._neighbours[provider].count_order(provider, ordered)
        self.await_items(ordered)
        self._last_order = {provider: ordered}
        return self._last_order

    def await_items(self, ordered: Mapping[Topic, int]) -> None:
        """Put off the orders for items whose answer the agent will probably hear."""
        if ordered and not self._awaited:
            seconds = AWAITED_BEATS * self._scope.agent.rules.beat
            self._scope.call_later(seconds, self._awaited.clear)
        merge_inventory(self._awaited, ordered)

    def forget_awaited(self) -> None:
        """Await no item any more. Call it after the slot's timers were cancelled."""
        self._awaited.clear()

    def _find_needed(self, topic: Topic, rank: int) -> int:
        """Return the authors whose items in a topic would bring the certificate nearer."""
        pool = self._scope.pool
        if topic.form == Form.ATTEST:
            is_decided = any(neighbour.rank == FINAL for neighbour in self._neighbours.values())
            if is_decided or topic.epoch <= rank:
                return 0
        held = pool.authors.get(topic, 0).bit_count()
        if topic.form in SUMMED and held >= self._scope.deciders.quorum:
            return 0
        return pool.find_lacking(topic)

    def _remove_awaited(self, offer: Inventory) -> Inventory:
        rest = ((topic, authors & ~self._awaited.get(topic, 0)) for topic, authors in offer.items())
        return {topic: authors for topic, authors in rest if authors}

    def _judge_last_order(self) -> None:
        """Count the last order as failed if most of its items are still missing."""
        find_lacking = self._scope.pool.find_lacking
        for provider, ordered in self._last_order.items():
            missing = {topic: authors & find_lacking(topic) for topic, authors in ordered.items()}
            has_failed = 2 * count_items(missing) > count_items(ordered)
            self.failures_in_a_row = self.failures_in_a_row + 1 if has_failed else 0
            # Other neighbours may have sent the items that a silent one was asked for.
            neighbour = self._neighbours.get(provider)
            has_served = not has_failed and neighbour is not None and neighbour.has_relayed
            self._failures[provider] = 0 if has_served else self._failures[provider] + 1
