"""Carrying an entry to a team that its sender is not in, as after a new cover.

The entry floods the teams on the route from one team of its sender. The sender repeats it in each
period until it learns the verdict, so no relay stores it.
"""

from collections.abc import Collection
from typing import Any

from tmesh.consensus.seam import Broadcast
from tmesh.consensus.shares import Shares
from tmesh.consensus.wire.encoding import array, number, octets
from tmesh.fusion.blocks.agenda import MAX_ENTRY_BYTES, SignedTransfer
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.transfers import Transfer

#: The most entries that a member sends in a period, and that it takes from one neighbour.
MAX_FORWARDED = 16


class Forwarder:
    """Sends a member's entries to other teams, and passes on those of its neighbours.

    `teams` has the member's own teams, and `follows_all` makes it a relay on every route.
    """

    def __init__(self, roster: SwarmRoster, teams: Collection[str], follows_all: bool) -> None:
        self._roster = roster
        self._teams = teams
        self._follows_all = follows_all
        self._own: dict[SignedTransfer, bytes] = {}
        #: Whole messages, so that a copy with a false origin cannot stop the true one.
        self._seen = set[bytes]()
        self._shares = Shares(MAX_FORWARDED, MAX_FORWARDED)
        self._period = 0

    def add(self, entry: SignedTransfer, team: str) -> list[Broadcast]:
        """Start to send an entry to `team`. Raises `Refused` if too many are on their way."""
        if entry in self._own:
            return []
        if len(self._own) >= MAX_FORWARDED:
            raise Refused(Cause.QUEUE_FULL, f"{MAX_FORWARDED} transfers are on their way to teams")
        origin = min(
            self._teams, key=lambda own: len(self._roster.find_route(own, team)), default=team
        )
        index = self._roster.prefixes.index(origin)
        self._own[entry] = encode_message(LedgerMessage.ENTRY, index, *entry)
        self._seen.add(self._own[entry])
        return [Broadcast(self._own[entry])]

    def discard(self, entry: SignedTransfer) -> None:
        """Stop sending an entry."""
        self._own.pop(entry, None)

    def start_period(self) -> list[Broadcast]:
        """Repeat the member's own entries, and let those of others pass once more."""
        self._period += 1
        self._seen = set(self._own.values())
        return [Broadcast(message) for message in self._own.values()]

    def receive(
        self, source: int, fields: list[Any]
    ) -> tuple[SignedTransfer | None, list[Broadcast]]:
        """Return a neighbour's entry if it is for a team of this member, and the messages to relay.

        Raises `InvalidInput` for a malformed message.
        """
        index, body, proofs = array("entry", fields, 3)
        origin = self._roster.prefixes[number("team", index, below=len(self._roster.prefixes))]
        body = octets("transfer", body, most=MAX_ENTRY_BYTES)
        entry = SignedTransfer(body, octets("proofs", proofs, most=MAX_ENTRY_BYTES))
        message = encode_message(LedgerMessage.ENTRY, index, *entry)
        if message in self._seen or not self._shares.take(source, 1, self._period):
            return None, []
        self._seen.add(message)
        team = Transfer.decode(body).team
        if team not in self._roster.teams:
            return None, []
        route = self._roster.find_route(origin, team)
        is_relay = self._follows_all or any(own in route for own in self._teams)
        relayed = [Broadcast(message)] if is_relay else []
        return (entry if team in self._teams else None), relayed
