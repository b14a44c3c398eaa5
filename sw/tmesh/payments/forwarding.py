"""Reaching a team that a member is not in, as after a new cover.

The member sends that team its entries, and subscribes to its blocks. Each message floods the routes
from one team of its sender. The sender repeats it in each period, so no relay stores it.

A relay charges a signed message to its signer. So a liar uses up only its own share, even where an
honest neighbour passes its junk on. Version 1 sends entries unsigned, and charges the neighbour.

A relay drops messages of earlier periods, whose numbers begin with the sender's count of starts. A
restored member has too low a count. It learns the true one from its own signature, with no clock.
"""

import dataclasses
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, NamedTuple

from tmesh.consensus.seam import Broadcast, Send
from tmesh.consensus.shares import Shares
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.encoding import array, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.fusion.blocks.agenda import MAX_ENTRY_BYTES, SignedTransfer
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.store import LedgerStore
from tmesh.payments.transfers import Transfer
from tmesh.support.errors import InvalidInput

FORWARDED = (LedgerMessage.ENTRY, LedgerMessage.SIGNED_ENTRY, LedgerMessage.SUBSCRIPTION)

#: The most entries that a member sends at a time, and the most teams that it subscribes to.
MAX_FORWARDED = 16
MAX_SUBSCRIPTIONS = 8

#: A subscription lasts for this many periods, so that a few lost repetitions do no harm.
SUBSCRIPTION_PERIODS = 8

_SIGNED_IN_PERIOD = MAX_FORWARDED + MAX_SUBSCRIPTIONS

#: A period's number has the count of the member's starts above this many bits.
_PERIOD_BITS = 32
_PERIOD_NUMBERS = 1 << 2 * _PERIOD_BITS

_DOMAIN = b"tmesh forwarding 1"

#: A member remembers who has signed this many of the entries for its teams.
_REMEMBERED_SIGNERS = 4096


class GuestEntry(NamedTuple):
    """An entry that another member has sent to `team`. In version 1, its `signer` is None."""

    entry: SignedTransfer
    team: str
    signer: int | None


#: A new entry if the message had one, and the messages to relay.
_Arrival = tuple[GuestEntry | None, list[Broadcast]]


@dataclasses.dataclass
class _Sender:
    """What a relay knows of one signer."""

    #: The highest number of a period that it has signed.
    period: int = 0
    #: A message with that number.
    newest: bytes = b""
    #: The subjects of its messages in that period: entries, and the prefixes of teams.
    subjects: set[SignedTransfer | str] = dataclasses.field(default_factory=set)
    #: By team: the relay's period in which the subscription ends. The newest comes last.
    subscriptions: dict[str, int] = dataclasses.field(default_factory=dict)


class Forwarder:
    """Sends the messages of the member with the public key `key`, and relays those of others.

    `follows_all` makes it a relay on every route. `store` counts the member's starts.
    """

    def __init__(
        self,
        roster: SwarmRoster,
        key: bytes,
        signer: Signer | None,
        store: LedgerStore,
        follows_all: bool,
    ) -> None:
        self._roster = roster
        self._agent = roster.find_agent(key)
        self._teams = roster.list_teams(key)
        self._former_teams = set(roster.list_teams(key, ever=True)) - set(self._teams)
        self._signer = signer and signer.within(roster.genesis.id)
        self._store = store
        self._follows_all = follows_all
        #: The pairs of a neighbour and a signer that were answered in this period.
        self._echoed = set[tuple[int, int]]()
        self._signs_entries = VERSIONS[roster.version].signs_forwarded
        #: The member's own entries, and their teams.
        self.own: dict[SignedTransfer, str] = {}
        self._period = 0
        self._starts: int | None = None
        self._senders = defaultdict[int, _Sender](_Sender)
        #: The signers of the entries for the member's teams, by leaf. The newest comes last.
        self._signers: dict[bytes, int] = {}
        # Two of a signer's periods can fall into one of the relay's.
        self._signer_shares = Shares(_SIGNED_IN_PERIOD, 2 * _SIGNED_IN_PERIOD)
        #: Whole unsigned messages, so that a copy with a false origin cannot stop the true one.
        self._unsigned = set[bytes]()
        self._neighbour_shares = Shares(MAX_FORWARDED, MAX_FORWARDED)

    # The member's own messages

    def add(self, entry: SignedTransfer, team: str) -> list[Broadcast]:
        """Start to send an entry to `team`. Raises `Refused` if the member cannot."""
        if entry in self.own:
            return []
        if self._signs_entries and self._signer is None:
            raise Refused(Cause.WRONG_TEAM, "this node has left its swarm; let a member submit it")
        if len(self.own) >= MAX_FORWARDED:
            raise Refused(Cause.QUEUE_FULL, f"{MAX_FORWARDED} transfers are on their way to teams")
        self.own[entry] = team
        return [self._encode_entry(entry, team)]

    def discard(self, entry: SignedTransfer) -> None:
        """Stop sending an entry."""
        self.own.pop(entry, None)

    def start_period(self, wanted_teams: Iterable[str] = ()) -> list[Broadcast]:
        """Repeat the member's own entries, and subscribe to the blocks of `wanted_teams`."""
        self._period += 1
        self._unsigned = set()
        self._echoed = set()
        messages = [self._encode_entry(entry, team) for entry, team in self.own.items()]
        teams = list(dict.fromkeys(wanted_teams)) if self._signer else []
        # Further teams take turns, each for as long as a subscription lasts.
        first = self._period // SUBSCRIPTION_PERIODS * MAX_SUBSCRIPTIONS % max(len(teams), 1)
        for team in (teams[first:] + teams[:first])[:MAX_SUBSCRIPTIONS]:
            messages.append(self._sign(LedgerMessage.SUBSCRIPTION, self._number_team(team)))
        return messages

    def _encode_entry(self, entry: SignedTransfer, team: str) -> Broadcast:
        if self._signs_entries:
            return self._sign(LedgerMessage.SIGNED_ENTRY, *entry)
        origin = self._number_team(self._find_origin(self._teams, team))
        message = encode_message(LedgerMessage.ENTRY, origin, *entry)
        self._unsigned.add(message)
        return Broadcast(message)

    def _sign(self, kind: LedgerMessage, *payload: object) -> Broadcast:
        assert self._signer is not None
        if self._starts is None:
            self._count_start()
        fields = self._signer.author, self._number_period(), *payload
        signature = self._signer.sign(_DOMAIN + encode_message(kind, *fields))
        return Broadcast(encode_message(kind, *fields, signature))

    def _count_start(self, after: int = 0) -> None:
        self._starts = self._store.count_start(after)
        self._store.commit()

    def _number_period(self) -> int:
        assert self._starts is not None
        return self._starts << _PERIOD_BITS | self._period

    # The messages of others

    def receive(self, source: int, kind: LedgerMessage, fields: list[Any]) -> _Arrival:
        """Return the new entry in a neighbour's message, if any, and the messages to relay.

        Raises `InvalidInput` for a malformed or forged message, or for one of another version.
        """
        if kind == LedgerMessage.SUBSCRIPTION:
            return None, self._hear_subscription(array("subscription", fields, 4))
        if (kind == LedgerMessage.SIGNED_ENTRY) != self._signs_entries:
            raise InvalidInput("entry: its message is of another version of the rules")
        if self._signs_entries:
            return self._hear_signed_entry(array("entry", fields, 5))
        return self._hear_unsigned_entry(source, array("entry", fields, 3))

    def correct_starts(self, source: int, kind: LedgerMessage, fields: list[Any]) -> list[Send]:
        """Answer a message with a far outdated number by its signer's newest, once a period.

        If this member is the signer of a number beyond its own, it counts on from there.
        """
        if kind == LedgerMessage.ENTRY or len(fields) < 3:
            return []
        author = number("author", fields[0], below=len(self._roster.genesis.keys))
        period = number("period", fields[1], below=_PERIOD_NUMBERS)
        if author == self._agent:
            if self._starts is not None and period > self._number_period():
                self._check_signature(author, kind, fields)
                self._count_start(period >> _PERIOD_BITS)
            return []
        sender = self._senders[author]
        if period + SUBSCRIPTION_PERIODS >= sender.period or (source, author) in self._echoed:
            return []
        self._echoed.add((source, author))
        return [Send(source, sender.newest)]

    def is_carrier(self, source: str, target: str) -> bool:
        """Tell whether the member lies on a route between two teams, or did in a former team."""
        if not self._former_teams.isdisjoint(self._roster.routes.find_chain(source, target)):
            return True
        carriers = self._roster.routes.find_carriers(source, target)
        return self._agent is not None and bool(carriers >> self._agent & 1)

    def is_subscribed(self, team: str) -> bool:
        """Tell whether the member carries a team's blocks for another member."""
        ends = (sender.subscriptions.get(team, 0) for sender in self._senders.values())
        return any(end > self._period for end in ends)

    def find_signer(self, entry: SignedTransfer) -> int | None:
        """Return the agent that has forwarded an entry to this member's team, if any is known."""
        return self._signers.get(entry.leaf) if self._signers else None

    def _hear_subscription(self, fields: list[Any]) -> list[Broadcast]:
        team = self._read_team(fields[2])
        if not self._admit_signed(LedgerMessage.SUBSCRIPTION, fields, team, team):
            return []
        subscriptions = self._senders[fields[0]].subscriptions
        subscriptions.pop(team, None)
        subscriptions[team] = self._period + SUBSCRIPTION_PERIODS
        if len(subscriptions) > MAX_SUBSCRIPTIONS:
            del subscriptions[next(iter(subscriptions))]
        return [Broadcast(encode_message(LedgerMessage.SUBSCRIPTION, *fields))]

    def _hear_signed_entry(self, fields: list[Any]) -> _Arrival:
        entry = _read_entry(*fields[2:4])
        team = Transfer.decode(entry.body).team
        if not self._admit_signed(LedgerMessage.SIGNED_ENTRY, fields, entry, team):
            return None, []
        if team in self._teams:
            self._signers[entry.leaf] = fields[0]
            if len(self._signers) > _REMEMBERED_SIGNERS:
                del self._signers[next(iter(self._signers))]
        message = encode_message(LedgerMessage.SIGNED_ENTRY, *fields)
        return GuestEntry(entry, team, fields[0]), [Broadcast(message)]

    def _admit_signed(
        self, kind: LedgerMessage, fields: list[Any], subject: SignedTransfer | str, team: str
    ) -> bool:
        """Tell whether the member passes on a signed message to `team`, and charge its signer."""
        keys = self._roster.genesis.keys
        author = number("author", fields[0], below=len(keys))
        period = number("period", fields[1], below=_PERIOD_NUMBERS)
        octets("signature", fields[-1], SIGNATURE_BYTES)
        sender = self._senders[author]
        is_repeat = period == sender.period and subject in sender.subjects
        if author == self._agent or period < sender.period or is_repeat:
            return False
        own_teams = self._roster.list_teams(keys[author])
        if team not in self._roster.teams or team in own_teams:  # a team's member lists by itself
            return False
        if not self._is_relay(self._find_origin(own_teams, team), team):
            return False
        self._check_signature(author, kind, fields)
        # Even a spent share learns the number, so that replays of old messages become free.
        if period > sender.period:
            sender.period = period
            sender.newest = encode_message(kind, *fields)
            sender.subjects = set()
        has_room = len(sender.subjects) < _SIGNED_IN_PERIOD
        if not (has_room and self._signer_shares.take(author, 1, self._period)):
            return False
        sender.subjects.add(subject)
        return True

    def _check_signature(self, author: int, kind: LedgerMessage, fields: list[Any]) -> None:
        signed = _DOMAIN + encode_message(kind, *fields[:-1])
        signature = octets("signature", fields[-1], SIGNATURE_BYTES)
        if not self._roster.genesis.keys.verify_uncached(author, signed, signature):
            raise InvalidInput(f"message: agent {author} has not signed it")

    def _hear_unsigned_entry(self, source: int, fields: list[Any]) -> _Arrival:
        origin, entry = self._read_team(fields[0]), _read_entry(*fields[1:])
        message = encode_message(LedgerMessage.ENTRY, *fields)
        if message in self._unsigned or not self._neighbour_shares.take(source, 1, self._period):
            return None, []
        self._unsigned.add(message)
        team = Transfer.decode(entry.body).team
        if team not in self._roster.teams:
            return None, []
        relayed = [Broadcast(message)] if self._is_relay(origin, team) else []
        return GuestEntry(entry, team, None), relayed

    def _is_relay(self, origin: str, team: str) -> bool:
        # No route starts at a member without a team, so all others pass on its messages.
        is_teamless = origin == team and self._roster.has_teamless_member
        return self._follows_all or is_teamless or self.is_carrier(origin, team)

    def _find_origin(self, own_teams: Iterable[str], team: str) -> str:
        """Return the sender's team that is nearest to `team`. Without any, it is `team` itself."""
        chains = self._roster.routes.find_chain
        return min(own_teams, key=lambda own: len(chains(own, team)), default=team)

    def _number_team(self, team: str) -> int:
        return self._roster.prefixes.index(team)

    def _read_team(self, index: object) -> str:
        return self._roster.prefixes[number("team", index, below=len(self._roster.prefixes))]


def _read_entry(body: object, proofs: object) -> SignedTransfer:
    entry = SignedTransfer(octets("transfer", body), octets("proofs", proofs))
    number("the entry's size", entry.size, below=MAX_ENTRY_BYTES + 1)
    return entry
