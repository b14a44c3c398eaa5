"""Gateware for 4×4 matrices: Kronecker product, applying an operator, and partial trace.

`TwoBodyDatapath` chains these operations into one pipeline. Its stages `EntrywiseKronecker`,
`EntrywiseMac` and `EntrywisePartialTrace` process matrices entry by entry. `Core` adds an
eigensolver to that pipeline, and the engine `ulx3s-tensor` puts a `Core` behind packets.

`Kronecker`, `OperatorMac` and `PartialTrace` take whole matrices at once. They are the standalone
blocks of earlier releases, and load from `tmesh_legacy.hw`.
"""

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

from .core import Core, core_layouts
from .entrywise_kronecker import EntrywiseKronecker
from .entrywise_mac import EntrywiseMac
from .entrywise_partial_trace import EntrywisePartialTrace
from .two_body_datapath import TwoBodyDatapath

if TYPE_CHECKING:
    from tmesh_hw.older import Kronecker, OperatorMac, PartialTrace
else:
    _SOURCES = {"tmesh_hw.older": "Kronecker OperatorMac PartialTrace"}
    __getattr__ = load_on_demand(__name__, _SOURCES)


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
