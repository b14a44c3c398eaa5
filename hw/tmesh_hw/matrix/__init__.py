"""Arithmetic on 4×4 matrices: Kronecker product, operator, partial trace.

`TwoBodyDatapath` joins them into one pipeline that takes matrices entry by entry, with
`EntrywiseMac` and `EntrywisePartialTrace`. `Core` puts an eigensolver beside it.

`Kronecker`, `OperatorMac` and `PartialTrace` take a whole matrix per transaction. They are for
other designs.
"""

from .core import Core, core_layouts
from .entrywise_mac import EntrywiseMac
from .entrywise_partial_trace import EntrywisePartialTrace
from .kronecker import Kronecker
from .operator_mac import OperatorMac
from .partial_trace import PartialTrace
from .two_body_datapath import TwoBodyDatapath

__all__ = [
    "Core",
    "EntrywiseMac",
    "EntrywisePartialTrace",
    "Kronecker",
    "OperatorMac",
    "PartialTrace",
    "TwoBodyDatapath",
    "core_layouts",
]
