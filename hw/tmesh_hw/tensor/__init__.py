"""The blocks of the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†), the eigensolver, and the engines' units.

Start with the four blocks: `kronecker`, `mac`, `partial_trace` and `jacobi`. They never stall. Each
takes a pulse with its operands, and gives one with its result a fixed number of cycles later. Their
arithmetic is a `Dataflow`, and their control a `Timetable`.

- `wide` puts these blocks between memories of quads. It is the unit of the large engine.
- `narrow` has the same four blocks for one number a cycle. It is the unit of the small engine.
- `shared` has the parts of both units that do not depend on that width.
"""

from .jacobi import TensorJacobi
from .kronecker import TensorKronecker
from .mac import TensorMac, stream_rows
from .partial_trace import TensorPartialTrace
from .step import TensorStep

__all__ = [
    "TensorJacobi",
    "TensorKronecker",
    "TensorMac",
    "TensorPartialTrace",
    "TensorStep",
    "stream_rows",
]
