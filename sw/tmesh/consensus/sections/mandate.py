"""The policy by which a host restricts its agent's votes while the swarm's members change."""

from collections.abc import Mapping

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import Value


class Mandate:
    """The host's policy on which slots and values its agent may vote on; this base allows all.

    A subclass may refuse a slot or report now and admit it later. Nothing is lost, because
    neighbours resend what the agent lacks.
    """

    def admits_slot(self, slot: Slot) -> bool:
        """Return whether the agent may take part in a slot now."""
        return True

    def admits_report(self, slot: Slot, report: bytes) -> bool:
        """Return whether an opening with this report may enter the slot's section."""
        return True

    def find_own_window(self, slot: Slot) -> float | None:
        """Return the seconds of a slot's window, or None if the swarm's rule applies.

        In a slot with its own window, the agent never abstains, and the window starts only after
        the agent has signed its opening. Nobody can then end the slot by opening it early. If the
        window exceeds Δ, absent members are awaited too.
        """
        return None

    def skips_silent(self, slot: Slot) -> bool:
        """Return whether a slot's section closes without the *silent* members.

        A member is silent in a ledger once a section has closed without its opening, until its next
        opening or presence arrives. Unlike absence, its votes do not end that.
        """
        return False

    def awaits_all(self, slot: Slot) -> bool:
        """Return whether a slot awaits the absent and the silent members, whatever its window."""
        return False

    def find_unreachable(self, slot: Slot) -> int:
        """Return the bitmask of the members that no link or relay reaches.

        A slot does not await them, unless its window exceeds Δ.
        """
        return 0

    def is_incomplete(self, slot: Slot, reports: Mapping[int, bytes]) -> bool:
        """Return whether `reports` refer to a missing report, which the host should see first.

        The agent then waits briefly for that one, before it asks its host for evidence.
        """
        return False

    def find_inherited(self, slot: Slot) -> Value | None:
        """Return the value that the swarm's former members last locked for `slot`, or None.

        After a change of members, the agent adopts this value instead of fusing evidence. It
        attests another value only if the current members have a lock on that other value. This base
        class always returns None.
        """
        return None
