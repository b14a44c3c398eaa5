"""The entries that a member wants to see in a block."""

import itertools
from collections.abc import Iterator

from tmesh.fusion.blocks.agenda import (
    MAX_AGENDA_BYTES,
    MAX_ENTRIES,
    Agenda,
    SignedTransfer,
)
from tmesh.payments.refusals import Cause, Refused

#: The most bytes that wait in a queue, about 3,300 payments.
MAX_QUEUE_BYTES = 1 << 20

#: Guests can add entries while fewer bytes wait. Beyond that, each signer gets only one in.
_OPEN_BYTES = 1 << 15


class EntryQueue:
    """A member's entries in the order of their arrival, until a block lists them.

    The entries of *guests*, which other members have forwarded, come after all its own.
    `members` is the size of the team, whose members share each agenda.
    """

    def __init__(self, members: int) -> None:
        self._own: dict[SignedTransfer, None] = {}
        #: With the agent that has signed each, or None in version 1.
        self._guests: dict[SignedTransfer, int | None] = {}
        self._bytes = 0
        self._fair_share = MAX_AGENDA_BYTES // members
        #: The bytes that other members left free in the last agenda.
        self._left_free = MAX_AGENDA_BYTES

    def __len__(self) -> int:
        return len(self._own) + len(self._guests)

    def __iter__(self) -> Iterator[SignedTransfer]:
        return itertools.chain(self._own, self._guests)

    def __contains__(self, entry: object) -> bool:
        return entry in self._own or entry in self._guests

    @property
    def size(self) -> int:
        """The bytes of the waiting entries."""
        return self._bytes

    def add(self, entry: SignedTransfer) -> None:
        """Queue an own entry, unless it waits already. Raises `Refused` if there is no room."""
        if entry in self._own:
            return
        self.discard(entry)  # a guest's entry may become the member's own
        if self._bytes + entry.size > MAX_QUEUE_BYTES:
            raise Refused(Cause.QUEUE_FULL, f"{len(self):,} transfers are waiting")
        self._own[entry] = None
        self._bytes += entry.size

    def has_room_for_guest(self, signer: int | None) -> bool:
        """Tell whether a guest may add an entry. One guest's entries cannot keep another out."""
        is_first = signer is not None and signer not in self._guests.values()
        return self._bytes < (MAX_QUEUE_BYTES // 2 if is_first else _OPEN_BYTES)

    def add_guest(self, entry: SignedTransfer, signer: int | None) -> None:
        """Queue a guest's new entry."""
        assert entry not in self
        self._guests[entry] = signer
        self._bytes += entry.size

    def discard(self, entry: SignedTransfer) -> None:
        """Drop an entry, if it waits."""
        if entry in self:
            self._own.pop(entry, None)
            self._guests.pop(entry, None)
            self._bytes -= entry.size
        assert self._bytes >= 0

    def drop_listed(self, agenda: Agenda) -> None:
        """Drop the entries that a block has listed."""
        self._left_free = MAX_AGENDA_BYTES
        for entry in agenda.entries:
            if entry in self:
                self.discard(entry)
            else:
                self._left_free -= entry.size

    def select_entries(self, room: int) -> tuple[SignedTransfer, ...]:
        """Return the oldest entries for a report that has `room` bytes for them.

        More than the next agenda can take would only lengthen the report. So they fill the member's
        fair share, or the part that the others left free last time. The first one always goes.
        """
        room = min(room, max(self._fair_share, self._left_free))
        selected: list[SignedTransfer] = []
        for entry in self:
            room -= entry.size
            if selected and (room < 0 or len(selected) == MAX_ENTRIES):
                break
            selected.append(entry)
        return tuple(selected)

    def estimate_blocks(self) -> int:
        """Return about how many blocks the waiting entries need, if all members have as many."""
        return min(len(self), 2 * self._bytes // max(1, self._fair_share) + 1)
