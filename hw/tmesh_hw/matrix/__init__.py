"""Gateware for 4×4 matrices: Kronecker product, applying an operator, and partial trace.

`TwoBodyDatapath` chains these operations into one pipeline. Its stages `EntrywiseKronecker`,
`EntrywiseMac` and `EntrywisePartialTrace` process matrices entry by entry. `Core` adds an
eigensolver to that pipeline, and the engine `ulx3s-tensor` puts a `Core` behind packets.

`Kronecker`, `OperatorMac` and `PartialTrace` take whole matrices at once. They are standalone
blocks for users' own designs.
"""

from .core import Core, core_layouts
from .entrywise_kronecker import EntrywiseKronecker
from .entrywise_mac import EntrywiseMac
from .entrywise_partial_trace import EntrywisePartialTrace
from .kronecker import Kronecker
from .operator_mac import OperatorMac
from .partial_trace import PartialTrace
from .two_body_datapath import TwoBodyDatapath

__all__ = [
    "Core",
    "EntrywiseKronecker",
    "EntrywiseMac",
    "EntrywisePartialTrace",
    "Kronecker",
    "OperatorMac",
    "PartialTrace",
    "TwoBodyDatapath",
    "core_layouts",
]
