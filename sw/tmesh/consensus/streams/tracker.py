"""An agent's own steps in a stream that its user started: open, estimate, propose and attest."""

import dataclasses
import math
import statistics
from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

from tmesh.consensus.sections.effects import Collapse
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.consensus.streams.effects import Estimate, OtherRate, Settled
from tmesh.consensus.streams.items import (
    LIFE,
    MICROSECONDS,
    OPENING_HEAD,
    StreamName,
    TickItem,
    build_attested,
    join_references,
)
from tmesh.consensus.streams.pool import TickPool
from tmesh.consensus.streams.relay import PRESENCE, StreamRelay
from tmesh.consensus.streams.scope import StreamScope
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.fusion import Value
from tmesh.fusion.section import measure_spread

#: The periods that a section waits for the authors of the tick before.
WINDOW = 1 / 3

#: An agent's *lead* is the time from its opening until n − f authors have reached that tick. It is
#: early or the network is slow, and it cannot tell which. So it delays its next opening by only the
#: share `PULL` of the lead, or by all beyond `MAX_LEAD` periods, the delay of a timely network.
PULL, MAX_LEAD = 1 / 32, WINDOW / 2

#: The slowest device takes one in so many ticks. Without a limit, two long hangs would idle it.
MAX_STRIDE = 8

#: The repeats of a stored bound are counted in these bits, and the agent's starts above them.
_COUNT_BITS = 32


@dataclasses.dataclass(eq=False)
class _Turn:
    """The agent's progress in a tick that it opened, or in a repeat of one that stands still."""

    tick: int
    count: int
    opened: float
    #: None for a repeat, which gives an estimate alone.
    pool: TickPool | None
    #: The authors of the tick before.
    awaited: set[int]
    #: Names the turn's collapses. No turn of an earlier tracker had the same.
    token: bytes
    #: The openings to estimate from, once the section has closed.
    section: Sequence[TickItem] | None = None
    #: Whether the section has n − f openings of this very tick.
    is_whole: bool = False
    #: The authors whose proposal the agent accepts, the best first. The last is its proposer.
    proposers: Sequence[int] = ()
    estimate: Estimate | None = None
    #: The references of the proposal to attest, and then the body of the agent's attestation.
    chosen: bytes = b""
    attested: bytes = b""
    #: The median time and the value of each collapse, by the references of its openings.
    results: dict[bytes, tuple[int, Value]] = dataclasses.field(default_factory=dict)


class _Job(NamedTuple):
    turn: _Turn
    references: bytes
    reports: dict[int, bytes]
    times: list[int]
    started: float


class Tracker:
    """Signs in the ticks after `last` of a relay's stream, and reports their values.

    The callback `reserve(tick)` runs before the first signature in each tick. `count_start()`
    returns a number that is higher than in any earlier call, also of an earlier life.
    """

    def __init__(
        self,
        scope: StreamScope,
        relay: StreamRelay,
        last: int,
        reserve: Callable[[int], None],
        count_start: Callable[[], int],
    ) -> None:
        self._scope, self._relay, self._period = scope, relay, relay.stream.period
        self._reserve, self._count_start = reserve, count_start
        self._enough = relay.deciders.size - relay.deciders.faults
        #: The highest tick that the agent has opened, or may have in an earlier life.
        self.reached = last
        #: The number of the newest estimate. It is `reached` + 1 while the agent repeats `last`.
        self.tick = last
        self._first, self._count_offset = last + 1, 0
        self._count = 0
        relay.note_reached(scope.signer.author, last)
        # The first opening waits a period, for the user's evidence and the neighbours' openings.
        self._due, self._may_advance = scope.now + self._period, relay.rear >= last
        self._report, self._time, self._stale_at = b"", 0, -math.inf
        self._turns: list[_Turn] = []
        #: The recent ticks in which the agent has not proposed, even if their turns have ended.
        self._unproposed: list[tuple[_Turn, TickPool]] = []
        self._job: _Job | None = None
        #: By member: when it first opened the resource at another rate; infinity once reported.
        self._astray_since: dict[int, float] = {}
        #: The device's seconds in the last two ticks.
        self._loads = deque([0.0, 0.0], maxlen=2)

    @property
    def deadline(self) -> float:
        """The time at which `advance` has work."""
        deadline = self._due
        for turn in self._turns:
            if turn.section is None:
                deadline = min(deadline, turn.opened + WINDOW * self._period)
            elif turn.pool is not None:
                deadline = min(deadline, turn.pool.expiry)
        return deadline

    def update(self, report: bytes, time: int, max_age: float) -> None:
        """Replace the evidence for the next openings. After `max_age` seconds, they abstain."""
        self._report, self._time, self._stale_at = report, time, self._scope.now + max_age

    def advance(self) -> None:
        """Take each step that is possible now."""
        self._keep_pace()
        now = self._scope.now
        for turn in self._turns:
            if turn.pool is not None and now >= turn.pool.expiry:
                turn.pool = None
            if turn.section is None:
                self._try_closing(turn)
        self._unproposed = [entry for entry in self._unproposed if not self._try_proposing(*entry)]
        for turn in list(self._turns):
            if turn.pool is not None:
                self._vote(turn, turn.pool)
            elif turn.estimate is not None or self._is_overdue(turn):
                self._end(turn)
        if self._job is None:
            self._start_job()

    def note_other_rate(self, member: int, theirs: StreamName) -> None:
        """Report a member that runs the resource as `theirs`, and keeps away from this stream."""
        now, relay = self._scope.now, self._relay
        since = self._astray_since.setdefault(member, now)
        if now > since + PRESENCE * self._period and not relay.is_present(member):
            self._astray_since[member] = math.inf
            self._scope.effects.append(OtherRate(relay.stream, member, theirs))

    def take_value(self, token: bytes, verdict: Value) -> None:
        """Take the result of this tracker's `Collapse`; ignore that of an earlier tracker."""
        if self._job is None or self._job.turn.token != token:
            return
        (turn, references, reports, times, started), self._job = self._job, None
        time, seconds = statistics.median_low(times or [0]), self._scope.now - started
        turn.results[references] = time, verdict
        if turn.pool is not None:
            self._relay.start_repairs(turn.tick)
        if turn.estimate is not None:
            self._loads[-1] += seconds
            return
        self._loads.append(seconds)
        tick = self._relay.stream, turn.tick, turn.count, turn.opened
        is_fresh = turn.is_whole and self._is_current(turn)
        agents, faults = len(self._scope.genesis.keys), self._relay.deciders.faults
        spread = measure_spread(verdict, reports, agents, faults)
        turn.estimate = Estimate(*tick, verdict, len(times), time / MICROSECONDS, is_fresh, spread)
        self._scope.effects.append(turn.estimate)

    # Ticks

    def _keep_pace(self) -> None:
        if self._relay.front > self.tick:
            self._open(self._relay.front)
        self._note_rear()
        if self._scope.now >= self._due:
            if self._may_advance:
                self._open(self.tick + 1)
            else:
                self._repeat()
            self._note_rear()

    def _note_rear(self) -> None:
        if not self._may_advance and self._relay.rear >= self.reached:
            self._may_advance = True
            lead = self._scope.now - (self._due - self._period)
            self._due += max(PULL * lead, lead - MAX_LEAD * self._period)

    def _open(self, tick: int) -> None:
        self._reserve(tick)
        self.tick = self.reached = tick
        self._count = self._count_offset = 0
        pool = self._relay.open_pool(tick)
        self._relay.start_repairs(tick)
        self._relay.receipts.note_opening(pool, self._begin_turn(pool), self._scope.now)
        self._unproposed.append((self._turns[-1], pool))

    def _repeat(self) -> None:
        """Repeat the reached tick. That needs no new bound, so starts alone do not add up."""
        if self.tick < self._first:
            # Neighbours take only newer repeats, and may remember those of an earlier life.
            self.tick, self._count_offset = self._first, self._count_start() << _COUNT_BITS
        self._count += 1
        self._begin_turn(None)

    def _begin_turn(self, pool: TickPool | None) -> TickItem:
        """Start the next period, and return the opening that the agent signs in it."""
        now = self._scope.now
        for turn in self._turns:
            if turn.section is None:
                self._close(turn)
        before = self._relay.pools.get(self.tick - 1)
        awaited = set(bits(self._relay.deciders.members) if before is None else before.openings)
        is_on_time = 0 <= now - self._due < MAX_LEAD * self._period  # late timers must not add up
        self._due, self._may_advance = (self._due if is_on_time else now) + self._period, False
        count = self._count_offset + self._count
        token = self._relay.stream.id + OPENING_HEAD.pack(self.reached, count)
        self._turns.append(_Turn(self.tick, self._count, now, pool, awaited, token))
        report = self._report if now <= self._stale_at else b""
        return self._sign(self.reached, Form.OPENING, OPENING_HEAD.pack(count, self._time) + report)

    def _try_closing(self, turn: _Turn) -> None:
        held = {} if turn.pool is None else turn.pool.openings
        is_full = len(held) >= self._enough and turn.awaited <= held.keys()
        if is_full or turn.pool is None or self._scope.now >= turn.opened + WINDOW * self._period:
            self._close(turn)

    def _close(self, turn: _Turn) -> None:
        pool = turn.pool
        if pool is not None and self._scope.now >= pool.expiry:
            pool = turn.pool = None
        if pool is not None and len(pool.openings) >= self._enough:
            turn.section, turn.is_whole = list(pool.openings.values()), True
        else:  # the authors in reach may be in other ticks
            turn.section = self._relay.list_present_openings()
        if pool is not None:
            turn.proposers = pool.list_proposers()

    def _try_proposing(self, turn: _Turn, pool: TickPool) -> bool:
        """Propose as the tick's proposer, or as a receipt. Tell whether the chance is over."""
        receipts = self._relay.receipts
        if self._scope.now > turn.opened + PRESENCE * self._period:  # too late for a receipt
            return True
        if not turn.proposers:
            return False
        is_proposer = turn.proposers[-1] == self._scope.signer.author
        if not (is_proposer or receipts.owes(pool.openings.keys(), turn.opened)):
            return False
        section = self._relay.select_signed(pool, pool.openings.values())
        if len(section) < self._enough:
            return False
        receipts.note_proposal({opening.author for opening in section}, turn.opened)
        self._sign(turn.tick, Form.PROPOSAL, join_references(section))
        return True

    def _is_current(self, turn: _Turn) -> bool:
        """Tell whether a turn's tick is alive, and proved to be no replay."""
        is_alive = turn.pool is not None and self._scope.now < turn.pool.expiry
        return is_alive and self._relay.receipts.proves(turn.tick, turn.opened)

    def _is_overdue(self, turn: _Turn) -> bool:
        """Tell whether a turn has waited too long for the device."""
        is_computing = self._job is not None and self._job.turn is turn
        return not is_computing and self._scope.now > turn.opened + LIFE * self._period

    def _vote(self, turn: _Turn, pool: TickPool) -> None:
        if not turn.chosen and pool.proposals:
            offered = (pool.proposals[a].body for a in turn.proposers if a in pool.proposals)
            turn.chosen = next(offered, b"")
        if not turn.attested and turn.chosen in turn.results:
            turn.attested = build_attested(*turn.results[turn.chosen])
            self._sign(turn.tick, Form.ATTEST, turn.attested)
            self._relay.start_repairs(turn.tick)
        if turn.attested and pool.certified and self._is_current(turn):
            self._settle(turn, pool)

    def _settle(self, turn: _Turn, pool: TickPool) -> None:
        """End a tick that a quorum attested. It replaces the earlier ticks, which are dropped."""
        for earlier in self._turns[: self._turns.index(turn)]:
            self._end(earlier)
        if turn.attested != pool.certified:
            self._end(turn)
            return
        votes = sorted(pool.find_attestations(pool.certified))
        tick = self._relay.stream, self._scope.generation, turn.tick
        proof = bitmap(vote.author for vote in votes), b"".join(vote.signature for vote in votes)
        self._end(turn, TickCertificate(*tick, *turn.results[turn.chosen], *proof))

    def _end(self, turn: _Turn, certificate: TickCertificate | None = None) -> None:
        self._turns.remove(turn)
        if turn.pool is not None:
            self._relay.stop_repairs(turn.tick)
        turn.pool = None
        if turn.estimate is not None:
            self._scope.effects.append(Settled(turn.estimate, certificate))

    def _sign(self, tick: int, form: Form, body: bytes) -> TickItem:
        item = self._relay.stream.sign_item(self._scope.signer, tick, form, body)
        self._relay.publish(tick, item)
        return item

    # The device

    def _start_job(self) -> None:
        """Collapse a proposal, or else the newest section that is in stride. Nothing queues."""
        for turn in self._turns:
            if turn.estimate and turn.pool and turn.chosen and turn.chosen not in turn.results:
                self._collapse(turn, turn.pool.find_openings(turn.chosen))
                return
        waiting = [t for t in self._turns if t.section is not None and t.estimate is None]
        if not waiting:
            return
        # One slow tick, as after a hiccup of the host, changes no stride.
        stride = min(1 << int(min(self._loads) / self._period).bit_length(), MAX_STRIDE)
        taken = next((t for t in reversed(waiting) if (t.tick + t.count) % stride == 0), None)
        for turn in waiting:
            if turn is not taken:
                self._end(turn)
        if taken is not None:
            self._collapse(taken, taken.section or ())

    def _collapse(self, turn: _Turn, openings: Sequence[TickItem]) -> None:
        relay, head = self._relay, OPENING_HEAD
        witnesses = [opening for opening in openings if len(opening.body) > head.size]
        reports = {opening.author: opening.body[head.size :] for opening in witnesses}
        times = [head.unpack_from(opening.body)[1] for opening in witnesses]
        self._job = _Job(turn, join_references(openings), reports, times, self._scope.now)
        if turn.pool is not None:  # the neighbours are computing too
            relay.stop_repairs(turn.tick)
        agents = len(self._scope.genesis.keys)
        self._scope.effects.append(Collapse(turn.token, reports, agents, relay.deciders.faults))
