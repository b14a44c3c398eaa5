"""The policy by which a host restricts its agent's votes while the swarm's members change."""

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

    def find_inherited(self, slot: Slot) -> Value | None:
        """Return the value that the swarm's former members last locked for `slot`, or None.

        After a change of members, the agent adopts this value instead of fusing evidence. It
        attests another value only if the current members have a lock on that other value. This base
        class always returns None.
        """
        return None
