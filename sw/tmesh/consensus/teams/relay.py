"""Spreads the certificates of one round from neighbour to neighbour. It does no I/O.

An agent announces the teams whose certificates it holds, and orders each missing one from one
neighbour, which answers at once. On a radio, all agents in range overhear the answer. While nothing
changes, the pauses between announcements double, as in Trickle (RFC 6206).

A captured team can certify two values. Neighbours with the same teams therefore compare their
digests. Both certificates then spread as the proof, so that all agents drop that team.
"""

import dataclasses
import hashlib
import itertools
from collections import defaultdict
from collections.abc import Callable

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.seam import Broadcast, Send, SetTimer, Timer
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.base_relay import LONGEST_PAUSE
from tmesh.consensus.sections.fragments import FRAGMENT_TAG, Reassembly, split_frame
from tmesh.consensus.shares import Shares
from tmesh.consensus.teams.notice import (
    MAX_PROVIDERS,
    SHORT_BYTES,
    Holdings,
    Parcel,
    build_head,
    decode_notice,
)
from tmesh.consensus.teams.rounds import MAX_VALUE_BYTES, TeamRound
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.support.errors import InvalidInput

#: The most teams that a neighbour may order in one turn.
BURST_TEAMS = 8

#: The turns that an agent waits for an ordered certificate, before it asks another neighbour.
ORDER_TURNS = 2

#: A turn comes after a random number of beats between these two.
TURN_BEATS = 0.25, 0.75

#: The most turns between two announcements of a relay that holds all teams: about half an hour.
LONGEST_REST = 1 << 16

#: After so many failures, each announcement of a neighbour earns it only one order.
MAX_FAILURES = 16

#: A neighbour may draw each team this many times. It then gets one in each `LONGEST_PAUSE`.
FREE_COPIES = 16

#: The provider of an order that another agent has placed.
_OVERHEARD = -1


@dataclasses.dataclass(frozen=True)
class Relayed:
    """Notice that a neighbour brought a new certificate, which the relay has verified."""

    certificate: SlotCertificate


RelayEffect = Send | Broadcast | SetTimer | Relayed


@dataclasses.dataclass
class _Contact:
    """The relay's knowledge of one neighbour. Bit t of a bitmask stands for team t."""

    holdings: Holdings = dataclasses.field(default_factory=Holdings)
    differing: int = 0  #: the teams of which it has listed another value
    wanted: int = 0  #: the teams that it has ordered from this agent
    served_at: int = -1  #: the last turn in which it got some
    failures: int = 0  #: the orders that it has not served in time

    def count_failure(self) -> None:
        """Note an overdue order. A frequent failer's offers count only until then."""
        self.failures += 1
        if self.failures > MAX_FAILURES:
            self.holdings = Holdings()
            self.differing = 0


class CertificateRelay:
    """The relay of the agent `me` for one round. Like an agent, it returns effects to its host.

    `draw_between` gives uniform random numbers, which jitter its turns. With `frame_bytes`, it
    broadcasts radio frames of that size. The host passes it the messages and the timers that begin
    with `head`.
    """

    def __init__(
        self,
        genesis: Genesis,
        me: int,
        team_round: TeamRound,
        draw_between: Callable[[float, float], float],
        frame_bytes: int | None = None,
    ) -> None:
        assert genesis.sections is not None
        self.head = build_head(team_round)
        self.holdings = Holdings(fingerprint=_hash_digests(b""))
        self._genesis = genesis
        self._me = me
        self._round = team_round
        self._draw_between = draw_between
        self._frame_bytes = frame_bytes
        self._beat = genesis.sections.beat
        #: By team: at most two certificates, by the shortened digests of their values.
        self._certificates = defaultdict[int, dict[bytes, SlotCertificate]](dict)
        self._neighbours = 0
        self._contacts = defaultdict[int, _Contact](_Contact)
        #: The neighbours that sent a false certificate. They are ignored from then on.
        self._forgers = set[int]()
        self._shares = Shares(1 / LONGEST_PAUSE, FREE_COPIES * len(genesis.teams))
        self._reassembly = Reassembly()
        #: By team: the neighbour from which it was ordered last, and the turn by which it is due.
        self._orders = dict[int, tuple[int, int]]()
        self._announced: Holdings | None = None
        self._turn = 0
        self._timer = 0
        #: The turns until the pending timer, or 0 without one, and those of the next idle pause.
        self._wait = 0
        self._pause = ORDER_TURNS

    @property
    def is_complete(self) -> bool:
        """Whether the relay holds a certificate of each team."""
        return self.holdings.held.bit_count() == len(self._genesis.teams)

    def list_certificates(self) -> list[SlotCertificate]:
        """Return all held certificates."""
        return [each for own in self._certificates.values() for each in own.values()]

    def connect(self, neighbours: int) -> list[RelayEffect]:
        """Start the relay, or tell it that the bitmask of the agents in range has changed."""
        self._neighbours = neighbours
        for agent in self._contacts.keys() - set(bits(neighbours)):
            del self._contacts[agent]
        self._announced = None
        return self._wake()

    def add(self, certificate: SlotCertificate) -> list[RelayEffect]:
        """Take a verified certificate of this round from the host."""
        prefixes = [team.prefix for team in self._genesis.teams]
        team = prefixes.index(self._genesis.find_prefix(certificate.slot.resource))
        return self._wake() if self._store(team, certificate) else []

    def receive(self, message: bytes, source: int) -> list[RelayEffect]:
        """Handle a message of the member `source`. Raises `InvalidInput` for an invalid one."""
        if source in self._forgers:
            return []
        body = message.removeprefix(self.head)
        is_fragment = self._frame_bytes is not None and body.startswith(FRAGMENT_TAG)
        whole = self._reassembly.add(body, source) if is_fragment else body
        if whole is None:
            return []
        notice = decode_notice(whole, len(self._genesis.teams))
        if isinstance(notice, Parcel):
            return self._open_parcel(notice, source)
        return self._hear_holdings(notice, self._contacts[source])

    def expire(self, timer: Timer) -> list[RelayEffect]:
        """Take a turn: serve the neighbours' orders, and announce the own holdings and orders."""
        if timer != (self.head, self._timer):
            return []
        self._turn += self._wait
        effects = self._serve_orders()
        orders = self._place_orders()
        has_news = self._announced != self.holdings
        if orders or has_news or self._wait > 1:
            self._announced = self.holdings
            is_contradicted = any(map(self._is_contradicted_by, self._contacts.values()))
            digests = self._join_digests() if is_contradicted else b""
            notice = dataclasses.replace(self.holdings, digests=digests, orders=orders)
            effects += self._send(notice, self._neighbours)

        longest = LONGEST_REST if self.is_complete else LONGEST_PAUSE  # a split may heal any time
        self._pause = ORDER_TURNS if has_news else min(2 * self._pause, longest)
        is_behind = any(map(self._find_offered, self._contacts.values()))
        return [*effects, self._plan_turn(1 if is_behind else self._pause)]

    # Certificates

    def _lacks(self, team: int, digest: bytes) -> bool:
        return digest not in self._certificates[team] and not self.holdings.forked >> team & 1

    def _store(self, team: int, certificate: SlotCertificate) -> bool:
        """Keep a certificate if it is news, and tell whether it is."""
        digest = certificate.verdict.digest[:SHORT_BYTES]
        if len(certificate.verdict.encoded) > MAX_VALUE_BYTES or not self._lacks(team, digest):
            return False
        self._certificates[team][digest] = certificate
        self._orders.pop(team, None)
        held = self.holdings.held
        forked = self.holdings.forked | (held & 1 << team)
        self.holdings = Holdings(held | 1 << team, forked, _hash_digests(self._join_digests()))
        return True

    def _join_digests(self) -> bytes:
        """Return the digests of the teams with exactly one value, in their order."""
        by_team = sorted(self._certificates.items())
        return b"".join(digest for _, own in by_team if len(own) == 1 for digest in own)

    def _open_parcel(self, parcel: Parcel, source: int) -> list[RelayEffect]:
        if not self._lacks(parcel.team, parcel.digest):
            return []
        try:
            certificate = SlotCertificate.decode(parcel.certificate, self._genesis)
            label = self._round.name_slot(self._genesis.teams[parcel.team]), parcel.digest
            if (certificate.slot, certificate.verdict.digest[:SHORT_BYTES]) != label:
                raise InvalidInput("notice: its certificate is not the one that it names")
            certificate.verify(self._genesis)
            if not self._store(parcel.team, certificate):
                raise InvalidInput("notice: its value is too long")
        except InvalidInput:
            self._forgers.add(source)
            raise
        return [Relayed(certificate), *self._wake()]

    # Neighbours

    def _hear_holdings(self, holdings: Holdings, contact: _Contact) -> list[RelayEffect]:
        own = self.holdings
        is_repeated = holdings == contact.holdings
        contact.holdings = holdings
        contact.wanted = _take_burst(holdings.orders.get(self._me, 0) & own.held)
        starts = range(0, len(holdings.digests), SHORT_BYTES)
        for team, start in zip(bits(holdings.held & ~holdings.forked), starts, strict=False):
            digest = holdings.digests[start : start + SHORT_BYTES]
            contact.differing |= (self._lacks(team, digest) << team) & own.held
        if self._frame_bytes is not None:
            self._overhear_orders(holdings)

        # A neighbour that repeats itself while it lacks something has missed the announcement.
        is_lagging = own.held & ~holdings.held or own.forked & ~holdings.forked
        if (is_repeated and is_lagging) or self._is_contradicted_by(contact):
            self._announced = None
        has_work = contact.wanted or self._find_offered(contact) or self._announced is None
        effects = self._wake() if has_work else []
        return [*effects, *self._serve_orders()] if contact.wanted else effects

    def _overhear_orders(self, holdings: Holdings) -> None:
        """Wait for answers that will be in range anyway. A liar can delay each team only once."""
        for provider in holdings.orders.keys() & self._contacts.keys():
            for team in bits(holdings.orders[provider] & ~self.holdings.held):
                self._orders.setdefault(team, (_OVERHEARD, self._turn + ORDER_TURNS + 1))

    def _is_contradicted_by(self, contact: _Contact) -> bool:
        own, other = self.holdings, contact.holdings
        has_same_teams = bool(own.held) and (own.held, own.forked) == (other.held, other.forked)
        return has_same_teams and own.fingerprint != other.fingerprint

    def _find_offered(self, contact: _Contact) -> int:
        """Return the teams of which a neighbour holds a certificate that this agent needs."""
        own, other = self.holdings, contact.holdings
        return (other.held & ~own.held) | ((other.forked | contact.differing) & ~own.forked)

    def _place_orders(self) -> dict[int, int]:
        """Order each missing team from the neighbour that has failed least often.

        Ties go to the lowest agent, so that one broadcast serves many orders.
        """
        awaited = bitmap(team for team, (_, due) in self._orders.items() if due > self._turn)
        for provider in {agent for agent, due in self._orders.values() if due == self._turn}:
            if provider in self._contacts:
                self._contacts[provider].count_failure()
        orders = dict[int, int]()
        for _, provider in sorted((each.failures, agent) for agent, each in self._contacts.items()):
            teams = _take_burst(self._find_offered(self._contacts[provider]) & ~awaited)
            if teams and len(orders) < MAX_PROVIDERS:
                orders[provider] = teams
                awaited |= teams
                self._orders |= dict.fromkeys(bits(teams), (provider, self._turn + ORDER_TURNS))
        return orders

    def _serve_orders(self) -> list[RelayEffect]:
        """Send the ordered certificates. A neighbour's second order waits for the next turn."""
        recipients = defaultdict[int, int](int)
        for agent, contact in self._contacts.items():
            if not contact.wanted or contact.served_at == self._turn:
                continue
            contact.served_at = self._turn
            for team in bits(contact.wanted):
                if self._shares.take(agent, 1, self._turn):
                    recipients[team] |= 1 << agent
            contact.wanted = 0
        return [
            effect
            for team, agents in recipients.items()
            for digest, certificate in self._certificates[team].items()
            for effect in self._send(Parcel(team, digest, certificate.encoded), agents)
        ]

    def _send(self, notice: Holdings | Parcel, recipients: int) -> list[RelayEffect]:
        body = notice.encode()
        if self._frame_bytes is None:
            return [Send(agent, self.head + body) for agent in bits(recipients)]
        parts = split_frame(body, self._frame_bytes - len(self.head))
        return [Broadcast(self.head + part) for part in parts]

    # Turns

    def _wake(self) -> list[RelayEffect]:
        return [] if self._wait == 1 else [self._plan_turn(1)]

    def _plan_turn(self, turns: int) -> SetTimer:
        """Return a timer for the next turn, which replaces the pending one."""
        self._wait = turns
        self._timer += 1
        seconds = turns * self._draw_between(*TURN_BEATS) * self._beat
        return SetTimer(seconds, (self.head, self._timer))


def _take_burst(teams: int) -> int:
    return teams and bitmap(itertools.islice(bits(teams), BURST_TEAMS))


def _hash_digests(digests: bytes) -> bytes:
    return hashlib.sha256(digests).digest()[:SHORT_BYTES]
