"""Choosing which radio neighbour to ask for each item that an agent is missing.

An agent requests each missing item from just one neighbour. All agents in range overhear the
answer, so they get most items without a request. An item counts as delivered only once the agent
has verified and stored it, whatever a neighbour claims.
"""

import dataclasses
import itertools
from collections.abc import Mapping

from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.sections.message import Inventory, merge_inventory
from tmesh.consensus.sections.pool import Pool
from tmesh.consensus.wire.bitmasks import bitmap, bits

#: An order fails after this many turns, or once the provider has had its turn.
PATIENCE = 2

#: A neighbour that keeps failing gets no order for up to this many turns.
LONGEST_REST = 32


@dataclasses.dataclass(slots=True, eq=False)
class Neighbour:
    """An agent's record of one radio neighbour, for one slot.

    It has the items that the neighbour holds, and the open requests for items in both directions.
    """

    holds: Mapping[Topic, int] = dataclasses.field(default_factory=dict)
    rank: int = 0
    fingerprint: bytes = b""
    #: The items that it ordered from this agent, and has not been sent.
    wants: Mapping[Topic, int] = dataclasses.field(default_factory=dict)
    #: The items that this agent ordered there, and those that it heard others order there.
    ordered: Inventory = dataclasses.field(default_factory=dict)
    overheard: Inventory = dataclasses.field(default_factory=dict)
    #: The turn at which this agent stops waiting for them.
    deadline: int = 0
    #: Its failed orders in a row, and the turn until which it gets no more.
    strikes: int = 0
    rests_until: int = 0
    #: Its orders for items of other authors, and whether it was ever heard to send such an item.
    orders: int = 0
    has_relayed: bool = False
    #: How often it got a second order, or was asked for its lock or its openings.
    draws: int = 0

    def count_order(self, agent: int, ordered: Inventory) -> None:
        """Count an order to this neighbour, `agent`, if it asks for items of other authors."""
        self.orders += any(authors & ~(1 << agent) for authors in ordered.values())


class Orders:
    """Decides which radio neighbour to ask for each item that the agent is missing.

    One request, called an order, asks for at most `limit` items.
    """

    def __init__(self, pool: Pool, neighbours: Mapping[int, Neighbour], limit: int) -> None:
        self._pool, self._neighbours, self._limit = pool, neighbours, limit
        self._failed: Inventory = {}
        # An agent waits for another's order once for each item, so false orders cannot stall it.
        self._waited: Inventory = {}
        #: The listed items that were missing at the last turn.
        self.missing: Inventory = {}

    def overhear(self, orders: Mapping[int, Mapping[Topic, int]], turn: int) -> None:
        """Note the items that another agent requested by radio, to avoid requesting them too.

        This agent waits to overhear the answer instead. `orders` maps each neighbour that was asked
        to the requested items, and `turn` is the number of this agent's current turn.
        """
        for agent, ordered in orders.items():
            provider = self._neighbours.get(agent)
            if provider is None or provider.strikes > 1:
                continue
            for topic, authors in ordered.items():
                if fresh := authors & provider.holds.get(topic, 0) & ~self._waited.get(topic, 0):
                    self._waited[topic] = self._waited.get(topic, 0) | fresh
                    provider.overheard[topic] = provider.overheard.get(topic, 0) | fresh
                    if not provider.ordered:
                        provider.deadline = turn + PATIENCE

    def place(self, turn: int, rank: int) -> dict[int, Inventory]:
        """Choose the missing items to request from each neighbour in this radio turn.

        Returns the items by neighbour. Items that were requested earlier but are overdue are
        requested again. `rank` is the epoch of the agent's latest lock. That lock supersedes the
        attestations of its epoch and of earlier ones, so those are not requested.
        """
        self._find_missing(rank)
        unordered = dict(self.missing)
        for neighbour in self._neighbours.values():
            if turn >= neighbour.deadline and (neighbour.ordered or neighbour.overheard):
                self._judge(neighbour, turn)
            for awaited in (neighbour.ordered, neighbour.overheard):
                _subtract(unordered, awaited)
        if not unordered:
            return {}
        free = {
            agent: neighbour
            for agent, neighbour in self._neighbours.items()
            if turn >= neighbour.rests_until and not neighbour.ordered
        }
        orders = self._reorder_failed(free, unordered)
        self._order_greedily(free, unordered, orders)
        for agent, ordered in orders.items():
            free[agent].ordered, free[agent].deadline = ordered, turn + PATIENCE
            free[agent].count_order(agent, ordered)
        return orders

    def _find_missing(self, rank: int) -> None:
        listed: Inventory = {}
        for neighbour in self._neighbours.values():
            merge_inventory(listed, neighbour.holds)
        self.missing = {
            topic: lacking
            for topic, authors in listed.items()
            # A lock makes the other attestations of its epoch, and earlier ones, useless.
            if not (topic.form == Form.ATTEST and topic.epoch <= rank)
            and (lacking := authors & self._pool.find_lacking(topic))
        }
        self._failed = intersect_inventories(self._failed, self.missing)
        self._waited = intersect_inventories(self._waited, self.missing)

    def _judge(self, provider: Neighbour, turn: int) -> None:
        undelivered = intersect_inventories(provider.ordered, self.missing)
        merge_inventory(self._failed, undelivered)
        if 2 * count_items(undelivered) > count_items(provider.ordered):
            # A radio loses one order in three, so the first failures cost no rest.
            provider.rests_until = turn + min(2**provider.strikes // 2, LONGEST_REST)
            provider.strikes = min(provider.strikes + 1, LONGEST_REST)
        elif provider.ordered:
            provider.strikes = 0
        provider.ordered, provider.overheard = {}, {}

    def _reorder_failed(
        self, free: Mapping[int, Neighbour], unordered: Inventory
    ) -> dict[int, Inventory]:
        """Request again the items whose earlier requests failed; return the requests by neighbour.

        `free` holds the neighbours that may be asked now. The least often asked neighbours are
        tried first, so that one Byzantine neighbour cannot withhold an item for ever.

        `unordered` holds the missing items that still need a request. This method removes all
        failed items from `unordered`, so that the caller does not request them too.
        """
        orders, failed = dict[int, Inventory](), intersect_inventories(self._failed, unordered)
        for agent in sorted(free, key=lambda agent: free[agent].draws) if failed else ():
            if offered := intersect_inventories(failed, free[agent].holds):
                free[agent].draws += 1
                orders[agent] = cut_inventory(offered, self._limit)
                _subtract(failed, orders[agent])
        _subtract(unordered, self._failed)
        return orders

    def _order_greedily(
        self, free: Mapping[int, Neighbour], unordered: Inventory, orders: dict[int, Inventory]
    ) -> None:
        """Choose a neighbour to ask for each missing item in `unordered`.

        Each item is added to `orders`, under the chosen neighbour. `free` holds the neighbours that
        may be asked now. Neighbours with the fewest failed deliveries in a row come first. Ties go
        to the neighbour that can supply more of the items, so that its answer fills whole radio
        frames.
        """
        offers: dict[int, Mapping[Topic, int]] = {agent: n.holds for agent, n in free.items()}
        while offers := {
            a: o for a, held in offers.items() if (o := intersect_inventories(unordered, held))
        }:
            agent = max(
                offers, key=lambda agent: (-free[agent].strikes, count_items(offers[agent]))
            )
            ordered = orders.setdefault(agent, {})
            more = cut_inventory(offers.pop(agent), self._limit - count_items(ordered))
            merge_inventory(ordered, more)
            _subtract(unordered, more)


def count_items(inventory: Mapping[Topic, int]) -> int:
    """Return the number of items in an inventory."""
    return sum(map(int.bit_count, inventory.values()))


def cut_inventory(inventory: Inventory, limit: int) -> Inventory:
    """Truncate a set of items to at most `limit` of them.

    `inventory` maps each topic to a bitmask of the authors whose item is in the set. Offers, the
    requests to hold a slot in memory, are dropped first: a Byzantine agent can sign any number of
    those.
    """
    if count_items(inventory) <= limit:
        return inventory
    entries = ((topic, author) for topic in sorted(inventory) for author in bits(inventory[topic]))
    groups = itertools.groupby(itertools.islice(entries, limit), lambda entry: entry[0])
    return {topic: bitmap(author for _, author in group) for topic, group in groups}


def intersect_inventories(first: Mapping[Topic, int], second: Mapping[Topic, int]) -> Inventory:
    """Return the items that both inventories have."""
    return {topic: both for topic, mask in first.items() if (both := mask & second.get(topic, 0))}


def _subtract(inventory: Inventory, taken: Mapping[Topic, int]) -> None:
    for topic, authors in taken.items():
        if left := inventory.pop(topic, 0) & ~authors:
            inventory[topic] = left
