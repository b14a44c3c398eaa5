"""The netlist from which a layout starts: the exported block, mapped to cells for speed."""

import re

from tmesh_hw import yosys
from tmesh_hw.asic.flow.processes import Process
from tmesh_hw.asic.mapping import map_to_library
from tmesh_hw.asic.netlist import Netlist, parse_json
from tmesh_hw.export import AxiStreamTop, Packets, convert
from tmesh_hw.vendor import StandardCells
from tmesh_hw.vendor.clock_gates import insert_gates

#: Yosys commands that leave generic gates, and registers with or without an enable. Its own
#: `synth` takes seven times as long, for optimisations that ABC does anyway.
GENERIC_PASSES = (
    "proc -noopt; flatten -noscopeinfo",
    # Cells have no initial values. The copies of registers that suit an FPGA may merge.
    "setattr -unset keep -unset init w:*; opt_clean -purge",
    # ASAP7 has no asynchronous register, so the reset's becomes a plain one, ORed with the port.
    "async2sync",
    "opt_expr; opt_dff; opt_merge; wreduce; opt_clean -purge",
    "booth; alumacc; memory -nordff; opt_dff",
    "setattr -unset keep -unset init w:* c:*",
    "techmap -map +/choices/sklansky.v -map +/techmap.v",
    "opt_expr -mux_bool -undriven -fine; opt_merge; opt_dff; opt_clean",
    "dfflegalize -cell $_DFF_P_ x -cell $_DFFE_PP_ x",
    "opt_merge; opt_clean -purge",
    "write_rtlil -readable {out}",
)

#: ABC: map for the least delay, limit each net to ten loads, and size the cells. Restructuring by
#: `&dch` would turn some prefix adders back into chains.
MAPPING_SCRIPT = "+strash;&get,-n;&nf;&put;topo;buffer,-p,-N,10;upsize;dnsize"

#: The fewest registers behind a clock gate. Each gate is a branch that the clock tree must balance.
FEWEST_GATED = 16

#: The parts of a block that a picture tells apart. Each register's name starts with one of them.
UNITS = "kronecker", "mac", "partial_trace", "normalise", "queues", "other", "operator"
_OPERATOR = re.compile(r"\bblock\.(u_stage|i_u__payload|earlier_rows|stored)")
_QUEUES = re.compile(r"\b(into|into_u|out_of|results|notes)\b")


def describe_export(packets: Packets) -> str:
    """Return the RTLIL of ``tmesh verilog --vendor cells``, with all of its AXI ports."""
    top = AxiStreamTop(packets)
    return convert(top, StandardCells(), ports=top.ports)


def synthesise_export(rtlil: str, process: Process) -> Netlist:
    """Map the result of `describe_export` to the cells of `process`, with gated clocks."""
    generic = re.sub(r" *attribute .*\n", "", yosys.run(rtlil, *GENERIC_PASSES))
    gated = insert_gates(generic, compares=False, fewest=FEWEST_GATED)
    library = process.find_liberty()
    mapped = map_to_library(
        gated, process.cells, library, MAPPING_SCRIPT, "write_json {out}", unused=process.slow_cells
    )
    netlist = parse_json(mapped).buffer_copies(*process.cells.buffer)
    cells = {
        f"{_name_unit(cell.path)}_{name}" if cell.is_clocked else name: cell
        for name, cell in netlist.cells.items()
    }
    return Netlist(netlist.ports, cells)


def _name_unit(path: str) -> str:
    """Return the one of `UNITS` that holds the register with this `path` in the source."""
    if _QUEUES.search(path):
        return "queues"
    if _OPERATOR.search(path):
        return "operator"
    return next((unit for unit in UNITS if re.search(rf"\.{unit}\d?\.", path)), "other")
