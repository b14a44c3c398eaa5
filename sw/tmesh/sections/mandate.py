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

        That is the value of the slot's highest lock under any earlier genesis. The agent uses it
        instead of fusing evidence. It attests only that value, or one that is locked under the
        current genesis.
        """
        return None
