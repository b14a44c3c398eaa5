"""Converts Amaranth components to Verilog, for use in other designs and in our simulators."""

from .convert import (
    TOP,
    convert,
    pins_verilog,
    simulation_verilog,
    to_rtlil,
    verilog,
)
from .packets import Packets
from .tops import AxiStreamTop, StreamTop

__all__ = [
    "TOP",
    "AxiStreamTop",
    "Packets",
    "StreamTop",
    "convert",
    "pins_verilog",
    "simulation_verilog",
    "to_rtlil",
    "verilog",
]
