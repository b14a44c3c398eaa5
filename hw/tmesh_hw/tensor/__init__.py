"""The tensor engine's unit: the gossip step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†), and the eigensolver.

Start with `unit`, which wires the four blocks: `kronecker`, `mac`, `partial_trace` and `jacobi`.
The blocks never stall. Each takes a pulse with its operands, and gives one with its result a fixed
number of cycles later. Their arithmetic is a `Dataflow`, and their control a `Timetable`.
"""

from .jacobi import TensorJacobi
from .kronecker import TensorKronecker
from .mac import TensorMac, stream_rows
from .partial_trace import TensorPartialTrace
from .step import TensorStep
from .unit import TensorUnit

__all__ = [
    "TensorJacobi",
    "TensorKronecker",
    "TensorMac",
    "TensorPartialTrace",
    "TensorStep",
    "TensorUnit",
    "stream_rows",
]
