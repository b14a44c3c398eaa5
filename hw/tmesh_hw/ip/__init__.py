"""The engine for other people's systems: a vendor-neutral Verilog top with AXI ports."""

from .bare import bare_design
from .block import block_design
from .design import Design, Port, write
from .registers import REGISTERS, AxiLiteRegisters
from .top import IpTop, ports

__all__ = [
    "REGISTERS",
    "AxiLiteRegisters",
    "Design",
    "IpTop",
    "Port",
    "bare_design",
    "block_design",
    "ports",
    "write",
]
