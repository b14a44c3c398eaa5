"""Checks of the labels that callers and other members give a choice."""

import logging
from collections.abc import Iterable, Mapping

from tmesh.consensus.finality.labels import check_labels
from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import Choice
from tmesh.fusion.choice import read_weights
from tmesh.fusion.kinds import Evidence

log = logging.getLogger("tmesh.node")

#: The most labels that a certificate takes over from another member's report or certificate.
FOREIGN_LABELS = 16


def list_labels(evidence: Evidence | None) -> tuple[str, ...]:
    """Return the sorted labels of a choice, or none. Raises `InvalidInput` for bad ones."""
    if isinstance(evidence, Choice | Mapping | str):
        return check_labels(sorted(read_weights(evidence)))
    return ()


def find_case_clash(labels: Iterable[str]) -> tuple[str, ...]:
    """Return a tuple with one warning if two labels differ only in case, else an empty tuple."""
    spellings: dict[str, str] = {}
    for label in sorted(labels):
        first = spellings.setdefault(label.casefold(), label)
        if first != label:
            return (f"the labels {first!r} and {label!r} differ in case alone, and count apart",)
    return ()


def warn_of_case(slot: Slot, labels: Iterable[str]) -> None:
    """Log a warning if two labels of a slot differ only in case."""
    for warning in find_case_clash(labels):
        log.warning("%r: %s", slot.name, warning)
