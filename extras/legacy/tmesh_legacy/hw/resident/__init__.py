"""Gateware that keeps the agents' states in on-chip memory, and combines pairs of them.

Combining two states moves 18 bytes, so one lane at 100 MHz would need a link of 1.8 GB/s.

`Resident` has the memory, and the lanes that combine states. Its `Interlock` delays a bundle of
operations until earlier operations have written the states that it reads.
"""

from .double_splitter import DoubleSplitter
from .interlock import Interlock
from .last_writer_table import LastWriterTable
from .patient_lane import PatientLane
from .pauli_lane import PauliLane
from .resident import Resident, distance

__all__ = [
    "DoubleSplitter",
    "Interlock",
    "LastWriterTable",
    "PatientLane",
    "PauliLane",
    "Resident",
    "distance",
]
