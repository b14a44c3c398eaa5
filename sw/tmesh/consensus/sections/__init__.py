"""One agent of the protocol *sections*, as a state machine (docs/protocol.md)."""

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.agent import SectionAgent
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.effects import (
    Asked,
    Collapse,
    Excluded,
    Finalised,
    Late,
    Provisional,
    SectionEffect,
)

__all__ = [
    "Asked",
    "Collapse",
    "Excluded",
    "Finalised",
    "Late",
    "Provisional",
    "SectionAgent",
    "SectionEffect",
    "Slot",
    "SlotCertificate",
]
