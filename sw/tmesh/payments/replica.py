"""A member's part in one team's ledger: when it reports, what, and in which slots it votes."""

from collections.abc import Container, Sequence

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import SlotCertificate
from tmesh.fusion import MAX_REPORT_BYTES
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.blocks.kind import BlockEvidence, measure_question
from tmesh.payments.queue import EntryQueue
from tmesh.payments.roster import SwarmRoster, name_slot
from tmesh.payments.state import BrokenBlock, TeamState, TransferResult, read_block
from tmesh.payments.store import TeamStore
from tmesh.payments.validity import ValidTransfer, group_rivals

#: The window stops doubling at about a thousand times Δ.
_MAX_DOUBLINGS = 10


class Replica:
    """One member's copy of a team's ledger, with the entries that it wants listed.

    The attribute `halted` says why the member has stopped this ledger for good, or is None.
    """

    def __init__(self, roster: SwarmRoster, team: str, store: TeamStore) -> None:
        assert roster.genesis.sections is not None
        self.state = TeamState(roster, team, store)
        self.queue = EntryQueue(roster.teams[team].size)
        self.halted: str | None = None
        self._delta = roster.genesis.sections.delta
        self._wanted_height = 0

    def admits_slot(self, slot: Slot) -> bool:
        """Tell whether the agent may work on a slot of this ledger.

        That is the next slot, or the one after it, since a neighbour may finish a moment earlier.
        """
        is_open = self.state.store.count_certified() <= slot.number
        return is_open and slot.number <= self.state.slot.number + 1 and self.halted is None

    @property
    def window(self) -> float:
        """The seconds that the member waits for other reports, after it has signed its own.

        A slot is void if honest reports were late. The window then doubles, until it suffices.
        """
        return self._delta * 2.0 ** min(self.state.voids, _MAX_DOUBLINGS)

    def needs_block(self, open_slots: Container[bytes]) -> bool:
        """Tell whether the member has a reason to report. An idle ledger makes no block.

        `open_slots` has the ids of the slots that other members have asked for.
        """
        state = self.state
        if self.queue or state.agenda.entries or state.tip.height < self._wanted_height:
            return True
        following = name_slot(state.team, state.slot.number + 1)
        return state.slot.id in open_slots or following.id in open_slots

    def list_valid(self) -> list[ValidTransfer]:
        """Return the transfers of the agenda that need the member's belief."""
        return [valid for valid in self.state.check_agenda() if isinstance(valid, ValidTransfer)]

    def build_evidence(self, beliefs: Sequence[float]) -> BlockEvidence:
        """Return the member's report for the next slot, with its `beliefs` in `list_valid`."""
        checked = self.state.check_agenda()
        stated = iter(beliefs)
        padded = [next(stated) if isinstance(valid, ValidTransfer) else 0.0 for valid in checked]
        entries = self.queue.select_entries(MAX_REPORT_BYTES - measure_question(self.state.tip))
        return BlockEvidence(self.state.tip, group_rivals(checked), padded, entries)

    def submit(self, entry: SignedTransfer) -> None:
        """Have a block judge an entry. Raises `Refused` if the queue has no room."""
        if entry not in self.state.agenda.entries:
            self.queue.add(entry)

    def demand_height(self, height: int) -> None:
        """Make blocks until the ledger has this height, so that a transfer expires."""
        self._wanted_height = max(self._wanted_height, height)

    def apply(self, certificate: SlotCertificate) -> list[TransferResult]:
        """Apply the next slot, and return its verdicts. A broken block halts the ledger."""
        try:
            results = self.state.apply(certificate)
        except BrokenBlock as error:
            self.halted = f"its team has too many liars, since {error}"
            return []
        if read_block(certificate) is not None:
            self.queue.drop_listed(self.state.agenda)
        return results


def believe_by_default(transfer: ValidTransfer) -> float:
    """Return the belief of a member without a judge: it lets nobody take an unowned output."""
    return float(all(output.owner for output in transfer.spent))
