"""The quick turns of a radio relay, which move items without waiting for the next beat.

1. The `forwarders` send each item once, unasked. Any other agent repeats its own items until a
   forwarder lists them. While items keep arriving, agents skip their regular turns.
2. An agent answers an order at once, and soon orders a missing item from one neighbour.
3. An overheard order reserves the channel for its answer, like the CTS frame of 802.11.

New items pay for these turns, so no lie can keep an agent sending. The regular turns of
`tmesh.consensus.sections.broadcast` then repair the rest.
"""

import enum
import functools
from collections import Counter
from collections.abc import Callable, Mapping

from tmesh.consensus.sections.forwarders import Role, choose_role
from tmesh.consensus.sections.items import OPENINGS, Form, Item, Topic, measure_item
from tmesh.consensus.sections.message import FINAL, Gossip, Inventory, merge_inventory
from tmesh.consensus.sections.orders import Neighbour, count_items
from tmesh.consensus.sections.quick_orders import QUICK_TOPICS, QuickOrders
from tmesh.consensus.sections.scope import SlotScope
from tmesh.consensus.sections.station import ITEM_BYTES
from tmesh.consensus.wire.bitmasks import bitmap, bits

#: Mean delays in beats at the load 1. Longer ones fill frames better, so that fewer collide.
FORWARD_BEATS = 0.16
REPEAT_BEATS = 0.4
#: An order has three delays: at a forwarder, at any other agent, and behind a neighbour's lock.
FORWARDER_ORDER_BEATS = 0.5
ORDER_BEATS = 1.2
URGENT_ORDER_BEATS = 0.15

#: The load is the number of openings that an agent relays in a round, divided by `UNIT_LOAD`.
UNIT_LOAD = 64
MIN_LOAD = 0.6
MAX_LOAD = 4

#: The delays of orders grow with the neighbours that are not bypassed. This many are nominal.
UNIT_NEIGHBOURS = 12

#: They also grow by this factor with each failed order in a row, since the channel may be crowded.
BACKOFF = 1.5
MAX_BACKOFFS = 4

#: A quick turn tries a reserved channel again after this many beats, and this many times at most.
RETRY_BEATS = 0.03
MAX_RETRIES = 4

#: A new item allows this many turns for orders and repeats. Unused turns expire.
TURNS_PER_ITEM = 16

#: Each item also allows each neighbour to get this many items at once.
COPIES_PER_ITEM = 2

#: The most beats of a slot for which an agent skips its regular turns.
MAX_SKIPPED_BEATS = 16

#: A frame must have room for this many of the slot's items. Longer ones need the regular pace.
ITEMS_PER_FRAME = 2


class _Reason(enum.Enum):
    ANSWER = enum.auto()
    FORWARD = enum.auto()
    REPEAT = enum.auto()
    ORDER = enum.auto()
    URGENT_ORDER = enum.auto()


class QuickTurns:
    """Plans and takes the quick turns of one slot, on the relay's records of its `neighbours`.

    `send` broadcasts items and orders with the agent's status. `take_ordered` returns the items
    that a neighbour has ordered and may get, and clears its order. `limit` bounds an own order.
    """

    def __init__(
        self,
        scope: SlotScope,
        neighbours: Mapping[int, Neighbour],
        limit: int,
        send: Callable[[list[Item], dict[int, Inventory]], None],
        take_ordered: Callable[[int], Inventory],
    ) -> None:
        assert scope.agent.station is not None
        self._scope = scope
        self._station = scope.agent.station
        self._neighbours = neighbours
        self._send = send
        self._take_ordered = take_ordered
        self._orders = QuickOrders(scope, neighbours, limit)
        self._load = _estimate_load(scope)
        self._planned = set[_Reason]()
        self._rank = 0
        #: The items that the agent has sent in a quick turn, or will never forward.
        self._forwarded = Inventory()
        #: The number of items that have paid for quick turns, now and at the last regular turn.
        self._paid = 0
        self._paid_at_turn = 0
        self._turns_left = 0
        self._skipped_beats = 0.0
        #: The neighbours that wait for an answer, and the number of items that each has got.
        self._requesters = set[int]()
        self._copies = Counter[int]()

    def update_peers(self) -> None:
        """Decide again whether to forward, since the neighbours in range have changed."""
        for cached in ("_neighbour_lists", "_role", "_do_all_hear_each_other"):
            vars(self).pop(cached, None)

    def hear_orders(self, source: int, gossip: Gossip) -> None:
        """Plan the answer to an order for this agent, and await those to the other orders."""
        if not self._is_enabled:
            return
        for provider, ordered in gossip.orders.items():
            if provider != self._scope.me:
                if provider in self._neighbours:
                    self._orders.await_items(ordered)
            elif self._copies[source] < COPIES_PER_ITEM * self._paid:
                self._requesters.add(source)
                # An order of a regular turn may name several providers, which must not collide.
                others = min(len(gossip.orders) - 1, MAX_RETRIES)
                self._plan_turn(_Reason.ANSWER, RETRY_BEATS * others)

    def plan_turns(self, rank: int) -> None:
        """Plan the turns that have become due for an agent of this `rank`."""
        self._rank = rank
        if not self._is_enabled:
            return
        paid = count_items(self._list_first_items())
        if paid > self._paid:
            self._paid = paid
            self._turns_left = TURNS_PER_ITEM
        if _Reason.FORWARD not in self._planned and self._list_unforwarded():
            self._plan_turn(_Reason.FORWARD, FORWARD_BEATS * self._load)
        if self._turns_left > 0:
            if _Reason.REPEAT not in self._planned and self._list_unconfirmed():
                self._plan_turn(_Reason.REPEAT, REPEAT_BEATS * self._load)
            self._plan_order()

    def forget_plans(self) -> None:
        """Forget the planned turns. Call it after the slot's timers were cancelled."""
        self._planned.clear()
        self._orders.forget_awaited()

    def skip_regular_turn(self) -> float:
        """Put off a regular turn if new items have arrived, and return the beats of that delay.

        Returns 0 if the turn must be taken, as all must after `MAX_SKIPPED_BEATS`.
        """
        has_news = self._paid > self._paid_at_turn
        self._paid_at_turn = self._paid
        if not has_news or self._skipped_beats >= MAX_SKIPPED_BEATS:
            return 0
        beats = max(1, self._load)
        self._skipped_beats += beats
        return beats

    # The agent's role

    @property
    def _is_enabled(self) -> bool:
        """Whether there is anything to relay, and the items are short.

        The agent judges their length by its own opening, which is no lie.
        """
        if self._do_all_hear_each_other:
            return False
        opening = self._scope.pool.get(OPENINGS, self._scope.me)
        size = ITEM_BYTES if opening is None else len(opening.body) + ITEM_BYTES
        return ITEMS_PER_FRAME * size <= self._station.frame_bytes

    @functools.cached_property
    def _neighbour_lists(self) -> dict[int, int]:
        """For each neighbour that takes part in the slot, the others that it lists."""
        scope, agent = self._scope, self._scope.agent
        members = scope.deciders.members & ~agent.absent
        return {
            neighbour: agent.neighbour_lists.get(neighbour, agent.genesis.neighbours[neighbour])
            & members
            for neighbour in bits(agent.neighbours & members & ~(1 << scope.me))
        }

    @functools.cached_property
    def _role(self) -> Role:
        return _recall_role(self._scope.me, self._own_list, tuple(self._neighbour_lists.items()))

    @property
    def _own_list(self) -> int:
        """The neighbours that the agent hears well: all, unless its host measures the links."""
        near = bitmap(self._neighbour_lists)
        return near & self._scope.agent.neighbour_lists.get(self._scope.me, near)

    @functools.cached_property
    def _do_all_hear_each_other(self) -> bool:
        """Whether the agent and its neighbours list just each other."""
        lists = self._neighbour_lists | {self._scope.me: self._own_list}
        everyone = bitmap(lists)
        return all(listed | 1 << a == everyone for a, listed in lists.items())

    # Due items

    def _list_first_items(self) -> Inventory:
        """Return the listed items of the quick topics. An author has at most one in each."""
        listed = self._scope.pool.listed
        return {topic: listed[topic] for topic in QUICK_TOPICS if topic in listed}

    def _list_unforwarded(self) -> Inventory:
        if not self._role.forwards:
            return {}
        own = 1 << self._scope.me  # the relay sends these itself
        return {
            topic: rest
            for topic, authors in self._list_first_items().items()
            if (rest := authors & ~own & ~self._forwarded.get(topic, 0))
        }

    def _list_unconfirmed(self) -> Inventory:
        """Return the own items that may have been lost. A forwarder's status offers them."""
        if self._role.forwards:
            return {}
        own = 1 << self._scope.me
        return {
            topic: own
            for topic, authors in self._list_first_items().items()
            if authors & own and not self._is_confirmed(topic)
        }

    def _is_confirmed(self, topic: Topic) -> bool:
        """Tell whether an own item has reached a relay, or any neighbour if none relays."""
        relays = [neighbour for neighbour in self._neighbours.values() if neighbour.has_relayed]
        for neighbour in relays or self._neighbours.values():
            has_lock = topic.form == Form.ATTEST and topic.epoch <= neighbour.rank
            if neighbour.holds.get(topic, 0) >> self._scope.me & 1:
                return True
            if has_lock or neighbour.rank == FINAL:
                return True
        return False

    # Turns

    def _plan_order(self) -> None:
        is_behind = any(neighbour.rank > self._rank for neighbour in self._neighbours.values())
        reason = _Reason.URGENT_ORDER if is_behind else _Reason.ORDER
        if reason in self._planned or not any(self._orders.list_offers(self._rank)):
            return
        beats = self._load * (FORWARDER_ORDER_BEATS if self._role.forwards else ORDER_BEATS)
        neighbours = len(self._neighbour_lists) - self._role.bypassed.bit_count()
        crowding = max(1, neighbours) / UNIT_NEIGHBOURS
        backoff = BACKOFF ** min(self._orders.failures_in_a_row, MAX_BACKOFFS)
        self._plan_turn(reason, (URGENT_ORDER_BEATS if is_behind else beats) * crowding * backoff)

    def _plan_turn(self, reason: _Reason, beats: float, retries: int = 0) -> None:
        if reason not in self._planned:
            self._planned.add(reason)
            seconds = beats * self._scope.agent.rules.beat * (0.5 + self._station.draw_share())
            self._scope.call_later(seconds, functools.partial(self._take_turn, reason, retries))

    def _take_turn(self, reason: _Reason, retries: int) -> None:
        self._planned.remove(reason)
        if self._station.reservations and reason != _Reason.ANSWER and retries < MAX_RETRIES:
            self._plan_turn(reason, RETRY_BEATS, retries + 1)
            return
        items = self._collect_items(repeats=reason == _Reason.REPEAT)
        may_order = items or reason in (_Reason.ORDER, _Reason.URGENT_ORDER)
        orders = dict[int, Inventory]()
        if may_order and self._turns_left > 0:
            orders = self._orders.place(self._rank, self._role.bypassed)
        if items or orders:
            self._send(items, orders)
        if reason not in (_Reason.ANSWER, _Reason.FORWARD):
            self._turns_left -= 1
        self.plan_turns(self._rank)

    def _collect_items(self, *, repeats: bool) -> list[Item]:
        """Return the ordered items, and the short ones that are due unasked."""
        ordered = Inventory()
        for agent in sorted(self._requesters):
            granted = self._take_ordered(agent)
            self._copies[agent] += count_items(granted)
            merge_inventory(ordered, granted)
        self._requesters.clear()

        due = self._list_unconfirmed() if repeats else self._list_unforwarded()
        merge_inventory(due, ordered)
        merge_inventory(self._forwarded, due)
        return [
            item
            for topic, authors in due.items()
            for item in self._scope.pool.select(topic, authors)
            if ordered.get(topic, 0) >> item.author & 1
            or measure_item(item) <= self._station.frame_bytes
        ]


@functools.lru_cache(maxsize=64)
def _recall_role(me: int, own_list: int, lists: tuple[tuple[int, int], ...]) -> Role:
    """Return `choose_role`, whose cost is quadratic in the neighbours, once for all slots."""
    return choose_role(me, own_list, dict(lists))


def _estimate_load(scope: SlotScope) -> float:
    """Return the factor by which to lengthen delays. All teams of an agent share its channel."""
    openings = scope.deciders.size
    genesis = scope.agent.genesis
    if genesis.find_prefix(scope.slot.resource):
        openings = sum(len(team.agents) for team in genesis.teams if scope.me in team.agents)
    return min(max(openings / UNIT_LOAD, MIN_LOAD), MAX_LOAD)
