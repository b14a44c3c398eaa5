"""A host's limits on its agent, for swarms whose members change."""

from tmesh.finality.slot import Slot
from tmesh.fusion import Value


class Mandate:
    """The slots and values that an agent may vote on. This base class allows all.

    A subclass may admit later what it refuses now, because neighbours resend refused messages.
    """

    def admits_slot(self, slot: Slot) -> bool:
        """Return whether the agent may take part in a slot now."""
        return True

    def admits_report(self, slot: Slot, report: bytes) -> bool:
        """Return whether an opening with this report may enter the slot's section."""
        return True

    def find_inherited(self, slot: Slot) -> Value | None:
        """Return the value of an admitted slot's highest lock in earlier geneses, or None.

        It stands in for the collapse of every section. The agent then attests only that value, or
        one with a lock in its own genesis, just as if it had committed to it.
        """
        return None
