"""Relaying the items of one slot by radio, where all neighbours hear each message.

Time is divided into periods called beats, and an agent has one turn to send in each, at a random
time. In its turn, it sends the items that neighbours requested, its own requests
(`tmesh.consensus.sections.orders`), and the list of its items. Most items travel sooner, in the
turns of `tmesh.consensus.sections.quick_turns`.

While nothing changes, it repeats that list after pauses that double, as in Trickle (RFC 6206). In
Trickle, a node skips a transmission if it overhears the same from a neighbour. A liar could abuse
that rule to silence an agent, by sending copies that the requester cannot hear. An agent here
therefore always sends a requested item.

A neighbour counts as a *dropper* if it has failed three orders, and was never heard to relay
anything. When single votes stop arriving, an agent asks a neighbour of higher rank for its lock.
"""

from collections.abc import Iterable
from typing import Any

import cbor2

from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.base_relay import LONGEST_PAUSE, BaseRelay
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.items import OPENINGS, Form, Item, Topic, hash_body, measure_item
from tmesh.consensus.sections.message import (
    FINAL,
    FINGERPRINT_BYTES,
    Gossip,
    Inventory,
    merge_inventory,
)
from tmesh.consensus.sections.orders import LONGEST_REST, PATIENCE, Neighbour, Orders, cut_inventory
from tmesh.consensus.sections.pool import count_topics
from tmesh.consensus.sections.quick_turns import QuickTurns
from tmesh.consensus.sections.scope import SlotScope
from tmesh.consensus.sections.station import ITEM_BYTES
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.consensus.wire.reconciliation import Reconciler

#: An agent orders the items of about this many frames from one neighbour at a time.
BURST_FRAMES = 4

#: The estimated bytes of a frame with just one item or note.
HURRIED_BYTES = 160

#: An aggregate lock of up to this many bytes is sent unasked. A longer one is mostly its value,
#: which the neighbours compute themselves.
PUSHED_BYTES = 400

#: After a slot is final, its relay stops once no neighbour has needed it for `LINGER_TURNS`, or
#: after `LONGEST_LINGER` turns at most. Later stragglers get the whole certificate.
LINGER_TURNS, LONGEST_LINGER = 8, 128

#: A neighbour counts as a dropper after this many orders without any delivery. It is then asked for
#: a lock this many times less often than others.
DROPPED_ORDERS, DROPPER_RARITY = 3, 8


class BroadcastRelay(BaseRelay):
    """Relays one slot's items by radio broadcasts, which all neighbours in range hear."""

    def __init__(self, scope: SlotScope, ballot: Ballot) -> None:
        super().__init__(scope, ballot)
        assert scope.agent.station is not None
        self._station = scope.agent.station
        self._everyone = (1 << len(scope.agent.genesis.keys)) - 1
        self._neighbours: dict[int, Neighbour] = {}
        self._limit = BURST_FRAMES * self._station.frame_bytes // ITEM_BYTES
        # A liar can list each item in another topic, and the order must still fit a valid frame.
        limit = min(self._limit, count_topics(len(scope.agent.genesis.keys)))
        self._orders = Orders(self._pool, self._neighbours, limit)
        self._quick = QuickTurns(
            scope, self._neighbours, limit, self._send_quickly, self._take_ordered
        )
        self._turn, self._timer = 0, -1
        self._is_awake = self._is_hurrying = self._has_news = False
        #: The inventory and rank of the last status, its turn, and the turns until its repeat.
        self._announced: tuple[Inventory, int] = {}, -1
        self._announced_at, self._pause = 0, PATIENCE
        #: The own items and the lock that went out unasked.
        self._pushed: set[Topic] = set()
        self._pushed_lock: SlotCertificate | None = None
        #: The requests for the next turn: for the lock, for all items, and answers to ranges.
        self._owes_lock = self._owes_all = False
        self._ranges: dict[int, bytes] = {}
        #: The first turn at which the agent may ask for a lock, and its requests at this rank.
        self._asks_from, self._asked = 0, (0, 0)
        self._was_behind = False
        self._fingerprint = 0, b""
        #: The turn at which the slot became final, and that of a straggler's last frame.
        self._final_at: int | None = None
        self._needed_at = 0

    def update_peers(self) -> None:
        """Forget the neighbours that left radio range, and announce the agent's status soon."""
        for agent in [a for a in self._neighbours if not self._scope.agent.neighbours >> a & 1]:
            del self._neighbours[agent]
        self._has_news, self._pause = True, PATIENCE
        self._quick.update_peers()

    def hear(self, source: int, gossip: Gossip) -> None:
        """Record which items the neighbour `source` holds and requests, from its radio message.

        The neighbour may also ask this agent to compare their two sets of openings (signed reports
        or abstentions). Raises `InvalidInput` if that request is malformed.
        """
        neighbour = self._neighbours.get(source) or self._neighbours.setdefault(source, Neighbour())
        if gossip.items and not neighbour.has_relayed:
            neighbour.has_relayed = any(item.author != source for item in gossip.items)
        if gossip.span:
            self._hear_status(neighbour, gossip)
            self._note_receipt(source, gossip)
        if gossip.orders:
            self._orders.overhear(gossip.orders, self._turn)
            if wanted := gossip.orders.get(self._scope.me):
                neighbour.wants, self._has_news, self._needed_at = wanted, True, self._turn
            self._quick.hear_orders(source, gossip)
        if gossip.fingerprint:
            neighbour.fingerprint = gossip.fingerprint
        if gossip.to == self._scope.me:
            self._hear_request(source, gossip)

    def is_dropper(self, agent: int) -> bool:
        neighbour = self._neighbours.get(agent)
        return bool(neighbour and neighbour.orders >= DROPPED_ORDERS and not neighbour.has_relayed)

    def spread(self) -> None:
        """Schedule this slot's pending radio broadcasts. Call it after each input to the agent.

        Newly signed items, sums of votes and a new lock are urgent, and go out after a short random
        delay. Other data wait for a quick turn, or for the next regular one.
        """
        scope = self._scope
        if self._timer < 0 and self._final_at is None:
            self._station.replies.pop(scope.slot.id, None)
            scope.has_signed = True  # the items of its journal
        if not self._is_hurrying and (
            scope.has_signed or self._notes or self._ballot.best is not self._pushed_lock
        ):
            self._is_hurrying = True
            # A beat has room for a full frame of each neighbour, and small frames need less.
            share = min(1, HURRIED_BYTES / self._station.frame_bytes) * self._station.draw_share()
            scope.call_later(share * self._beat, self._hurry)
        if not self._is_awake and (self._has_news or self._announced != self._status):
            self._is_awake = True
            self._schedule_turn(0.25 + 0.75 * self._station.draw_share())
        self._quick.plan_turns(self._rank)

    def finish(self) -> None:
        """Wind down once the slot has a final value: cancel the slot's timers.

        For a while, the relay still answers neighbours that lack the certificate.
        """
        self._scope.timers.clear()
        self._quick.forget_plans()
        self._final_at = self._needed_at = self._turn
        self._is_awake = self._is_hurrying = False
        self.spread()

    # Hearing

    def _hear_status(self, neighbour: Neighbour, gossip: Gossip) -> None:
        holds = gossip.inventory
        if gossip.span != self._everyone:
            outside = ((topic, mask & ~gossip.span) for topic, mask in neighbour.holds.items())
            holds = {topic: mask for topic, mask in outside if mask}
            merge_inventory(holds, gossip.inventory)
        if holds != neighbour.holds or gossip.rank != neighbour.rank:
            neighbour.holds, neighbour.rank, neighbour.fingerprint = holds, gossip.rank, b""
            self._has_news = True
            if self._pause > PATIENCE and self._is_ahead_of(neighbour):
                self._pause = PATIENCE
        neighbour.deadline = 0  # it has had its turn
        if gossip.rank != FINAL:
            self._needed_at = self._turn

    def _is_ahead_of(self, neighbour: Neighbour) -> bool:
        listed = self._pool.listed.items()
        lacks = any(authors & ~neighbour.holds.get(topic, 0) for topic, authors in listed)
        return neighbour.rank < self._rank or (lacks and neighbour.rank != FINAL)

    def _hear_request(self, source: int, gossip: Gossip) -> None:
        self._has_news, self._needed_at = True, self._turn
        if not self._station.has_credit(source):
            return
        if gossip.asks:
            self._owes_lock = True
            best = self._ballot.best
            self._station.charge(source, 0 if best is None else len(best.encoded))
        if gossip.subscribed and not self._owes_all:
            self._owes_all = True
            self._charge_items(source, self._introduce_slot())
        if gossip.ranges:
            openings = self._index_openings()
            ranges, lacking, _ = Reconciler(openings).answer(gossip.ranges)
            if ranges:
                self._ranges[source] = ranges
                self._station.charge(source, len(ranges))
            if items := tuple(openings[key] for key in sorted(lacking)[: self._limit]):
                self._charge_items(source, items)
                self._send(items=items)

    def _charge_items(self, neighbour: int, items: Iterable[Item]) -> None:
        self._station.charge(neighbour, sum(map(measure_item, items)))

    # Sending

    @property
    def _beat(self) -> float:
        return self._scope.agent.rules.beat

    @property
    def _status(self) -> tuple[Inventory, int]:
        return self._pool.listed, self._rank

    def _send(self, **fields: Any) -> None:
        gossip = Gossip(self._scope.slot, **{"span": 0, **fields})
        self._scope.agent.broadcast(gossip)

    def _send_quickly(self, items: list[Item], orders: dict[int, Inventory]) -> None:
        inventory = dict(self._pool.listed)
        self._send(items=tuple(items), orders=orders, inventory=inventory, rank=self._rank, span=-1)

    def _hurry(self) -> None:
        self._is_hurrying = False
        fields = self._take_unasked()
        if any(fields.values()):
            self._send(**fields)

    def _take_unasked(self) -> dict[str, Any]:
        """Collect the data that this agent broadcasts without a request, and mark it as sent.

        Returns keyword arguments for a `Gossip` message:

        - items: the items that this agent has newly signed.
        - notes: its queued notes, the messages with which agents sum their votes along a tree.
        - certificate: a new lock or certificate, if it is small and has an aggregate signature.
        """
        scope, best, lock = self._scope, self._ballot.best, b""
        own = {
            topic
            for topic, mask in self._pool.listed.items()
            if mask >> scope.me & 1 and topic.form != Form.EXHIBIT
        }
        fresh, self._pushed, scope.has_signed = sorted(own - self._pushed), own, False
        if best is not None and best is not self._pushed_lock and best.topic in self._pool.withheld:
            is_small = len(best.encoded) < min(PUSHED_BYTES, self._station.frame_bytes)
            lock = best.encoded if is_small else b""
        self._pushed_lock = best
        notes, self._notes = dict.fromkeys(data for data, _ in self._notes.values()), {}
        items = tuple(item for topic in fresh for item in self._pool.select(topic, 1 << scope.me))
        return {"items": items, "notes": tuple(notes), "certificate": lock}

    def _schedule_turn(self, beats: float) -> None:
        self._scope.timers.pop(self._timer, None)
        self._timer = self._scope.call_later(beats * self._beat, self._take_turn)

    def _take_turn(self) -> None:
        is_asked = self._owes_lock or self._owes_all or self._ranges
        if not is_asked and (beats := self._quick.skip_regular_turn()):
            self._is_awake = True
            self._schedule_turn(beats)
            return
        self._turn = self._turn + 1 if self._is_awake else self._announced_at + self._pause
        if self._announced != self._status:
            self._pause = PATIENCE
        self._has_news = False
        self._answer_requests()
        fields = self._take_unasked()
        fields["items"] += self._collect_ordered()
        if self._final_at is None:
            fields["orders"] = self._orders.place(self._turn, self._rank)
            fields |= self._ask_for_lock()
        if self._owes_lock and self._ballot.best is not None:
            fields["certificate"] = self._ballot.best.encoded
        self._owes_lock = False
        if any(fields.values()) or "to" in fields or self._announced != self._status:
            self._send_status(fields)
        elif self._turn >= self._announced_at + self._pause:
            self._repeat_status()
        self._plan_next_turn()

    def _send_status(self, fields: dict[str, Any]) -> None:
        self._announced, self._announced_at = (dict(self._pool.listed), self._rank), self._turn
        self._send(inventory=self._announced[0], rank=self._rank, span=-1, **fields)

    def _repeat_status(self) -> None:
        """Broadcast the unchanged status again, and lengthen the next pause.

        It doubles, or jumps to its limit once all neighbours agree. It does not jump while votes
        are summed, since no status shows their progress.
        """
        withholds_lock = self._pool.withheld and self._ballot.best is not None
        is_idle = self._do_all_agree() and not withholds_lock
        self._pause = LONGEST_PAUSE if is_idle else min(2 * self._pause, LONGEST_PAUSE)
        self._send_status(self._compare_openings() if self._final_at is None else {})

    def _plan_next_turn(self) -> None:
        if self._final_at is not None:
            is_needless = self._do_all_agree() or self._turn >= self._needed_at + LINGER_TURNS
            if is_needless or self._turn >= self._final_at + LONGEST_LINGER:
                self._scope.timers.clear()  # no quick turn may keep a silent relay alive
                return
        wait = self._announced_at + self._pause - self._turn
        is_behind = self._orders.missing or self._list_ahead()
        self._is_awake = bool(is_behind) or wait <= PATIENCE or self._final_at is not None
        self._schedule_turn(
            (1 if self._is_awake else wait) + (self._station.draw_share() - 0.5) / 2
        )

    def _do_all_agree(self) -> bool:
        scope = self._scope
        expected = scope.agent.neighbours & scope.deciders.members & ~(1 << scope.me)
        is_ahead = any(map(self._is_ahead_of, self._neighbours.values()))
        return not is_ahead and not expected & ~bitmap(self._neighbours)

    def _collect_ordered(self) -> tuple[Item, ...]:
        """Return the items that neighbours requested and still lack, and clear their requests."""
        owed = Inventory()
        for agent in self._neighbours:
            merge_inventory(owed, self._take_ordered(agent))
        return tuple(item for t, authors in owed.items() for item in self._pool.select(t, authors))

    def _take_ordered(self, agent: int) -> Inventory:
        """Clear a neighbour's order, and charge it for the items that it gets. Return those."""
        neighbour, listed = self._neighbours.get(agent), self._pool.listed
        if neighbour is None or not neighbour.wants:
            return {}
        lacking = {
            topic: authors & listed[topic] & ~neighbour.holds.get(topic, 0)
            for topic, authors in neighbour.wants.items()
            if topic in listed
        }
        neighbour.wants = {}
        if neighbour.rank == FINAL or not self._station.has_credit(agent):
            return {}
        granted = cut_inventory(lacking, self._limit)
        for topic, authors in granted.items():
            self._charge_items(agent, self._pool.select(topic, authors))
        return granted

    def _answer_requests(self) -> None:
        if self._owes_all:
            self._send(items=tuple(self._introduce_slot()), is_whole=True)
        for agent, ranges in self._ranges.items():
            self._send(to=agent, ranges=ranges)
        self._owes_all, self._ranges = False, {}

    # Locks and double openings

    def _list_ahead(self) -> list[int]:
        rank = self._rank
        return [agent for agent, neighbour in self._neighbours.items() if neighbour.rank > rank]

    def _ask_for_lock(self) -> dict[str, Any]:
        """Build a request for a neighbour's lock, if any neighbour has a newer one than this agent.

        Returns keyword arguments for a `Gossip` message, or an empty dict if no request is due. The
        pause between repeated requests grows. The request is also put off while votes keep
        arriving, because they may give this agent the lock anyway.
        """
        ahead, listed = self._list_ahead(), self._pool.listed
        grew = any(
            topic.form in (Form.OPENING, Form.ATTEST, Form.COMMIT)
            and authors != self._announced[0].get(topic)
            for topic, authors in listed.items()
        )
        if self._asked[0] != self._rank:
            self._asks_from, self._asked = self._turn, (self._rank, 0)
        if self._orders.missing and (grew or not ahead):
            self._asks_from = max(self._asks_from, self._turn + 2 * PATIENCE)
        elif ahead and self._pool.withheld and not self._was_behind:
            self._asks_from = max(self._asks_from, self._turn + PATIENCE)  # a note may bring it
        self._was_behind = bool(ahead)
        if not ahead or self._turn < self._asks_from:
            return {}
        # Pauses grow once each of them was asked, so a false rank causes little traffic.
        laps = min(self._asked[1] // len(ahead), LONGEST_REST)
        self._asks_from = self._turn + min(PATIENCE + laps, LONGEST_REST)
        self._asked = self._rank, self._asked[1] + 1
        return {"to": self._draw_neighbour(ahead), "asks": True}

    def _compare_openings(self) -> dict[str, Any]:
        """Build the message fields that help to detect an author who signed two different openings.

        Returns keyword arguments for a `Gossip` message. They always include a hash of the openings
        that this agent holds. If a neighbour holds openings from the same authors but announced
        another hash, some opening must differ. The fields then also start a set reconciliation with
        that neighbour, to find it.
        """
        authors = self._pool.authors.get(OPENINGS, 0)
        if self._fingerprint[0] != authors:
            reports = cbor2.dumps([item.body for item in self._pool.select(OPENINGS)])
            self._fingerprint = authors, hash_body(reports)[:FINGERPRINT_BYTES]
        fingerprint = self._fingerprint[1]
        differing = [
            agent
            for agent, neighbour in self._neighbours.items()
            if neighbour.fingerprint not in (b"", fingerprint)
            and neighbour.holds.get(OPENINGS) == authors
        ]
        if not differing:
            return {"fingerprint": fingerprint}
        ranges = Reconciler(self._index_openings()).open()
        return {"fingerprint": fingerprint, "to": self._draw_neighbour(differing), "ranges": ranges}

    def _draw_neighbour(self, agents: list[int]) -> int:
        """Pick, among `agents`, the neighbour that has been asked least often so far.

        Rotating the requests keeps a Byzantine neighbour from receiving and ignoring them all. A
        dropper gets fewer of them.
        """

        def count_draws(agent: int) -> int:
            return (self._neighbours[agent].draws + 1) * (
                DROPPER_RARITY if self.is_dropper(agent) else 1
            )

        agent = min(agents, key=count_draws)
        self._neighbours[agent].draws += 1
        return agent
