"""A host's limits on its agent, for swarms whose members change."""

from tmesh.finality.slot import Slot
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

    def find_inherited(self, slot: Slot) -> Value | None:
        """Return the value that a slot had locked before a change of members, or None.

        If the slot was locked under earlier members, this is the value of the highest such lock.
        The agent then uses it instead of fusing evidence. It attests another value only if the
        current members have locked that value.
        """
        return None
