"""Inquiries: the slots that other members opened and that wait for this node's evidence."""

import dataclasses
from collections.abc import Mapping

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.reports import decode_report


@dataclasses.dataclass(frozen=True)
class Inquiry:
    """A slot that another member opened, and that waits for this node's evidence.

    Reply by passing `resource`, `number` and the evidence to `Node.answer`.
    """

    resource: str
    number: int
    #: The kind of the first evidence that the node heard; empty if the asker abstained.
    kind: str
    #: The labels of all choices, and the names of all transactions, that the node heard, sorted.
    labels: tuple[str, ...]

    @classmethod
    def of_reports(cls, slot: Slot, reports: Mapping[int, bytes]) -> "Inquiry":
        """Describe a `slot` that waits for this node's evidence, from other members' reports.

        `reports` maps each author to its validated report. The first report gives the kind of
        evidence. The labels and names of all reports are collected.
        """
        decoded = [decode_report(report, author, MAX_AGENTS) for author, report in reports.items()]
        labels = {label for kind, report in decoded for label in kind.list_labels(report)}
        kind = decoded[0][0].name if decoded else ""
        return cls(slot.resource.decode(errors="replace"), slot.number, kind, tuple(sorted(labels)))
