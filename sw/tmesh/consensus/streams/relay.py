"""Receiving, forwarding and repairing the items of one stream, without signing any.

Authors send their items to all neighbours. An agent forwards a new item at once to each neighbour
that is out of its author's range. If a tick makes no progress, the agent asks a few neighbours for
all items that it lacks. On a lossless full mesh, each item thus crosses each link once.

Checking signatures is slow. On a full mesh, an opening or proposal that comes straight from its
author is therefore verified only if the agent passes it on; the link has authenticated it.
"""

import functools
import math
import operator
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from tmesh.consensus.seam import Send
from tmesh.consensus.sections.items import Form
from tmesh.consensus.shares import Shares
from tmesh.consensus.streams.checkpoints import Checkpoints
from tmesh.consensus.streams.items import (
    LIFE,
    LIMIT,
    OPENING_HEAD,
    REFERENCE,
    REPORT_BYTES,
    Opening,
    Proposal,
    StreamName,
    TickItem,
)
from tmesh.consensus.streams.message import TickMessage
from tmesh.consensus.streams.pool import TickPool
from tmesh.consensus.streams.receipts import Receipts
from tmesh.consensus.streams.scope import HANDLING_BYTES, StreamScope
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion import check_report
from tmesh.support.errors import InvalidInput

#: The periods for which an author's newest opening can stand in for it in an estimate.
PRESENCE = 2

#: The requests for missing items in one period, and the most after each step of the agent.
REPAIRS = 5

#: The neighbours that get each request, in turn. Asking all would swamp a swarm that is just slow.
ASKED = 3

#: A neighbour may move an author on this often in a period, and twice as often at once. So neither
#: a liar's own openings nor a recording of old ticks draws much more work than an honest stream.
MOVES = 2

#: In a stream that the user has not started: the bytes a second of those moves that fit no pool.
LOOSE_RATE = 3e4

#: A message's items fit one datagram together, unless one alone is longer.
_DATAGRAM_BYTES, _ITEM_HEAD_BYTES = 1100, 76

#: An agent that signs nothing tells its neighbours this often which authors to forward, in seconds.
_HINT_SECONDS = 1.0


class _Newest(NamedTuple):
    tick: int
    repeats: int  # the opening's count
    heard: float
    opening: TickItem


class StreamRelay:
    """Holds a stream's recent ticks and each author's newest opening, and serves the neighbours.

    The callback `claim(author, time)` gets the signed time of each newest opening of a member.
    """

    def __init__(
        self, scope: StreamScope, stream: StreamName, claim: Callable[[int, int], None]
    ) -> None:
        self.stream, self._scope, self._claim = stream, scope, claim
        self.deciders = scope.genesis.find_deciders(stream.resource)
        self._me = scope.signer.author
        self.receipts = Receipts(self._me, self.deciders.quorum, stream.period)
        self.checkpoints = Checkpoints()
        #: The highest tick that f + 1 authors have reached, and the highest that n − f have.
        self.front = self.rear = 0
        #: Whether the user has started this stream.
        self.is_started = False
        #: Whether a message may have enabled a step since `advance`. Most only add to a count.
        self.has_news = False
        self.pools: dict[int, TickPool] = {}
        self._newest: dict[int, _Newest] = {}
        self._reached = dict.fromkeys(bits(self.deciders.members), 0)
        #: By tick: the time of the next request for missing items, and the requests left.
        self._repairs: dict[int, tuple[float, int]] = {}
        #: By neighbour: the authors to forward to it; all, unless it has sent a message lately.
        self._distant = defaultdict[int, int](lambda: -1)
        #: The neighbours that `_in_demand` is for, and the authors that any of them wants.
        self._surveyed: int | None = None
        self._in_demand = 0
        #: The neighbours that have sent a message since `_swept`.
        self._speakers, self._swept = set[int](), scope.now
        self._hinted = -math.inf
        #: By neighbour and author, so that no replay or forgery uses up an honest path's share.
        self._moves = Shares(MOVES / stream.period, 2 * MOVES)
        self._last_asked = self._me
        self._outbox = defaultdict[tuple[int, int], list[TickItem]](list)

    @property
    def deadline(self) -> float:
        """The time at which `advance` has work, or infinity."""
        return min(self._repairs.values())[0] if self._repairs else math.inf

    def hear(self, message: TickMessage, source: int) -> None:
        """Take a neighbour's items and answer it. Raises `InvalidInput` for a bad item."""
        self._note_distant(source, message.distant & self.deciders.members)
        for item in message.items:
            self._take(message.tick, item, source)
        if message.held or message.wanted:
            self._answer(message, source)
        if message.items and not self.is_started:
            self._hint(message.tick)

    def publish(self, tick: int, item: TickItem) -> None:
        """Keep an item that this agent has signed, and send it to all neighbours."""
        is_repeat = False
        if item.form == Form.OPENING:
            count, _ = OPENING_HEAD.unpack_from(item.body)
            is_repeat = count > 0
            self._note_newest(tick, count, item)
        pool = self.pools.get(tick)
        if pool is not None and not is_repeat and pool.lacks(item):
            pool.add(item)
            pool.signed[item] = True
        for neighbour in self._list_neighbours():
            self._outbox[tick, neighbour].append(item)

    def open_pool(self, tick: int) -> TickPool:
        """Return the pool of a tick. A new one starts with the openings that came early."""
        if tick not in self.pools:
            self._drop_old_pools()
            self.pools[tick] = TickPool(tick, self.deciders, self._scope.now, self.stream.period)
            for newest in self._list_present():
                if (newest.tick, newest.repeats) == (tick, 0):
                    self.pools[tick].add(newest.opening)
        return self.pools[tick]

    def select_signed(self, pool: TickPool, items: Iterable[TickItem]) -> list[TickItem]:
        """Return those of a pool's items whose signatures others will accept."""
        signed = []
        for item in items:
            if item not in pool.signed:
                pool.signed[item] = self._is_signed(pool.tick, item)
            if pool.signed[item]:
                signed.append(item)
        return signed

    def list_present_openings(self) -> list[TickItem]:
        """List each author's newest opening, of any tick, if it arrived lately."""
        return [newest.opening for newest in self._list_present()]

    def has_heard_all(self, since: float) -> bool:
        """Tell whether each author that is present has sent an opening since this time."""
        return all(newest.heard >= since for newest in self._list_present())

    def is_present(self, author: int) -> bool:
        """Tell whether an opening of this author arrived lately."""
        return any(opening.author == author for opening in self.list_present_openings())

    def note_reached(self, author: int, tick: int) -> None:
        """Note that an author has reached a tick, and move `front` and `rear`."""
        self._reached[author] = tick
        reached, faults = sorted(self._reached.values()), self.deciders.faults
        front, rear = reached[-1 - faults], reached[faults]
        has_moved = front > self.front
        self.has_news |= has_moved or rear > self.rear
        self.front, self.rear = front, rear
        if has_moved and not self.is_started:  # otherwise the agent's own steps time the repairs
            self.open_pool(front)
            self.start_repairs(front)

    def start_repairs(self, tick: int, left: int = REPAIRS) -> None:
        """Ask for a tick's missing items, unless it is complete within a fifth of a period."""
        self._repairs[tick] = self._scope.now + self.stream.period / REPAIRS, left

    def stop_repairs(self, tick: int) -> None:
        """Stop asking for a tick's missing items."""
        self._repairs.pop(tick, None)

    def advance(self) -> None:
        """Send the pending items, and the requests that are due."""
        self.has_news = False
        if self._outbox:
            self._flush()
        for tick, (due, left) in list(self._repairs.items()):
            pool = self._find_live_pool(tick)
            # A tracker may need receipts too, so it stops its repairs itself.
            if pool is None or not left or (not self.is_started and pool.is_complete):
                del self._repairs[tick]
            elif due <= self._scope.now:
                self.start_repairs(tick, left - 1)
                self._ask(pool)

    # Items

    def _take(self, tick: int, item: TickItem, source: int) -> None:
        if not self.deciders.members >> item.author & 1:
            raise InvalidInput(f"item: agent {item.author} does not decide this stream")
        if item.form == Form.OPENING:
            self._take_opening(tick, item, source)
            return
        pool = self._find_live_pool(tick, may_open=True)
        if pool is None:
            return
        # After a quorum, an attestation matters only to those that a liar gave another vote.
        is_spare = item.form == Form.ATTEST and pool.certified and not self._list_audience(item)
        if not is_spare and pool.lacks(item):
            is_trusted = self._may_trust(item, source)
            self._check(tick, item, is_trusted=is_trusted)
            self._add(pool, item, source, is_trusted=is_trusted)
        # An honest neighbour sends a proposal only when it holds all its openings.
        if item.form == Form.PROPOSAL and (wanted := pool.list_wanted(item.author)):
            self._scope.reply(source, [self._encode(tick, wanted=wanted)])

    def _take_opening(self, tick: int, item: TickItem, source: int) -> None:
        count, time = OPENING_HEAD.unpack_from(item.body)
        pool = None if count else self._find_live_pool(tick, may_open=True)
        if pool is not None and not pool.lacks(item):
            pool = None
        # An own opening from a neighbour is an echo, or a replay from an earlier life.
        is_newest = item.author != self._me and self._is_newest(tick, count, item.author)
        is_move = is_newest and self._charge_move(item, source, is_loose=pool is None)
        if pool is None and not is_move:
            return
        is_trusted = pool is not None and self._may_trust(item, source)
        self._check(tick, item, is_trusted=is_trusted)
        if pool is None:
            self._forward(tick, item, source)
        else:
            self._add(pool, item, source, is_trusted=is_trusted)
        if is_move:
            self._note_newest(tick, count, item)
            self._claim(item.author, time)

    def _charge_move(self, opening: TickItem, source: int, *, is_loose: bool) -> bool:
        """Charge an author's newest opening before its check. Tell whether the share allows it."""
        cost = 1.0
        if is_loose and not self.is_started:
            seconds = (HANDLING_BYTES + len(opening.body)) / LOOSE_RATE
            cost = max(cost, seconds * MOVES / self.stream.period)
        return self._moves.take((source, opening.author), cost, self._scope.now)

    def _may_trust(self, item: TickItem, source: int) -> bool:
        """Tell whether the check of a signature can wait until the item is passed on.

        It cannot in a relay, whose neighbours may have no other source for a proposal's openings.
        """
        return source == item.author and item.form != Form.ATTEST and not self._in_demand

    def _add(self, pool: TickPool, item: TickItem, source: int, *, is_trusted: bool) -> None:
        ready = pool.add(item)
        if item.form == Form.ATTEST:
            self.has_news |= bool(pool.certified)
        else:  # a complete proposal has that many openings too
            self.has_news |= len(pool.openings) >= self.deciders.size - self.deciders.faults
        if not is_trusted:  # otherwise no neighbour needs forwarding
            pool.signed[item] = True
            for signed in self.select_signed(pool, ready):
                self._forward(pool.tick, signed, source)

    def _is_signed(self, tick: int, item: TickItem) -> bool:
        message = self.stream.build_signed_bytes(tick, item.form, item.body)
        return self._scope.genesis.keys.verify_uncached(item.author, message, item.signature)

    def _check(self, tick: int, item: TickItem, *, is_trusted: bool) -> None:
        form, author, body, _ = item
        if not (is_trusted or self._is_signed(tick, item)):
            raise InvalidInput(f"{form.name.lower()}: agent {author} did not sign it")
        if form == Form.OPENING:
            opening = Opening.decode(body)
            if max(opening.repeats, opening.time) >= LIMIT:
                raise InvalidInput("opening: its count or time is too large")
            if len(opening.report) > REPORT_BYTES or opening.encode() != body:
                raise InvalidInput("opening: it is too long, or not canonical")
            check_report(opening.report, author, len(self._scope.genesis.keys))
        elif form == Form.PROPOSAL:
            proposal = Proposal.decode(body)
            if proposal.checkpoint >= tick or proposal.encode() != body:
                raise InvalidInput("proposal: its checkpoint is of no earlier tick")
            authors = [author for author, _ in REFERENCE.iter_unpack(proposal.references)]
            if len(authors) < self.deciders.size - self.deciders.faults:
                raise InvalidInput("proposal: it names too few openings")
            if authors != sorted(set(authors)):
                raise InvalidInput("proposal: its authors do not ascend")

    def _is_newest(self, tick: int, count: int, author: int) -> bool:
        newest = self._newest.get(author)
        return newest is None or (tick, count) > (newest.tick, newest.repeats)

    def _note_newest(self, tick: int, count: int, opening: TickItem) -> None:
        self._newest[opening.author] = _Newest(tick, count, self._scope.now, opening)
        self.note_reached(opening.author, tick)
        self.has_news |= count > 0

    def _list_present(self) -> list[_Newest]:
        oldest = self._scope.now - PRESENCE * self.stream.period
        return [newest for newest in self._newest.values() if newest.heard >= oldest]

    def _is_recent(self, tick: int) -> bool:
        """Tell whether a tick may have a pool. Liars alone can thus cause none, nor hurry them."""
        return self.front > 0 and self.front - LIFE < tick <= self.front + 1

    def _find_live_pool(self, tick: int, *, may_open: bool = False) -> TickPool | None:
        pool = self.pools.get(tick)
        if pool is None and may_open and self._is_recent(tick):
            pool = self.open_pool(tick)
        return pool if pool is not None and self._scope.now < pool.end else None

    def _drop_old_pools(self) -> None:
        """Keep the recent pools, and the long-lived ones that no certified tick has replaced."""
        certified = max((tick for tick, pool in self.pools.items() if pool.certified), default=0)
        for tick, pool in list(self.pools.items()):
            if tick < certified or self._scope.now >= pool.end:
                pool.end = pool.expiry
            if tick <= self.front - LIFE and not pool.is_long_lived:
                del self.pools[tick]

    # Sending

    def _note_distant(self, source: int, distant: int) -> None:
        now = self._scope.now
        if now > self._swept + 2 * (_HINT_SECONDS + self.stream.period):
            # A neighbour that has moved out of all signers' range hears nothing, and says nothing.
            for silent in self._distant.keys() - self._speakers:
                del self._distant[silent]
            self._speakers, self._swept, self._surveyed = set(), now, None
        self._speakers.add(source)
        if (self._distant[source], self._surveyed) != (distant, self._scope.neighbours):
            self._distant[source], self._surveyed = distant, self._scope.neighbours
            wishes = (self._distant[neighbour] for neighbour in self._list_neighbours())
            self._in_demand = functools.reduce(operator.or_, wishes, 0)

    def _forward(self, tick: int, item: TickItem, source: int) -> None:
        for neighbour in self._list_audience(item):
            if neighbour != source:
                self._outbox[tick, neighbour].append(item)
                self.has_news = True

    def _hint(self, tick: int) -> None:
        if self._scope.now >= self._hinted + _HINT_SECONDS:
            self._hinted, hint = self._scope.now, self._encode(tick)
            self._scope.effects += [Send(to, hint) for to in self._list_neighbours()]

    def _flush(self) -> None:
        encoded: dict[object, list[bytes]] = {}  # most neighbours get the same items
        for (tick, neighbour), items in self._outbox.items():
            if (key := (tick, *items)) not in encoded:
                encoded[key] = [self._encode(tick, items=part) for part in self._split(items)]
            for message in encoded[key]:
                self._scope.effects.append(Send(neighbour, message))
        self._outbox.clear()

    def _ask(self, pool: TickPool) -> None:
        request, last = self._encode(pool.tick, held=pool.list_held()), self._last_asked
        for neighbour in sorted(self._list_neighbours(), key=lambda agent: agent <= last)[:ASKED]:
            self._scope.effects.append(Send(neighbour, request))
            self._last_asked = neighbour

    def _answer(self, request: TickMessage, source: int) -> None:
        pool = self._find_live_pool(request.tick)
        if pool is not None and self._scope.replies.allows(source, self._scope.now):
            items = pool.find_openings(request.wanted)
            if request.held:
                items += pool.select_beyond(request.held)
            parts = self._split(self.select_signed(pool, items))
            self._scope.reply(source, [self._encode(request.tick, items=part) for part in parts])

    def _list_neighbours(self) -> Iterator[int]:
        return bits(self._scope.neighbours & self.deciders.members & ~(1 << self._me))

    def _list_audience(self, item: TickItem) -> list[int]:
        """List the neighbours that cannot hear an item's author themselves."""
        author = item.author
        if not self._in_demand >> author & 1:
            return []
        neighbours = self._list_neighbours()
        return [to for to in neighbours if self._distant[to] >> author & 1 and to != author]

    def _encode(
        self,
        tick: int,
        items: tuple[TickItem, ...] = (),
        held: tuple[int, ...] = (),
        wanted: bytes = b"",
    ) -> bytes:
        distant = self.deciders.members & ~self._scope.neighbours & ~(1 << self._me)
        return TickMessage(self.stream, tick, distant, items, held, wanted).encode()

    def _split(self, items: Sequence[TickItem]) -> Iterator[tuple[TickItem, ...]]:
        """Group items into datagrams, so that a lost one takes no others with it."""
        part, room = list[TickItem](), 0
        for item in items:
            size = _ITEM_HEAD_BYTES + len(item.body)
            if size > room:
                if part:
                    yield tuple(part)
                part, room = [], _DATAGRAM_BYTES - len(self.stream.resource)
            part.append(item)
            room -= size
        if part:
            yield tuple(part)
