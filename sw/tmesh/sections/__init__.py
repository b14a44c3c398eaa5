"""One agent of the protocol *sections*, as a state machine: docs/sections.md specifies it."""

from tmesh.finality.slot import Slot
from tmesh.sections.agent import SectionAgent
from tmesh.sections.certificate import SlotCertificate
from tmesh.sections.effects import (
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
