"""Writes the same RTLIL as Amaranth, but is faster for the initial contents of memories."""

from typing import Any

from amaranth.back import rtlil
from amaranth.hdl import Fragment
from amaranth.hdl._ast import SignalDict
from amaranth.hdl._ir import build_netlist


class _Emitter(rtlil.ModuleEmitter):
    def emit_memory(self, cell_idx: int, cell: Any) -> None:
        width, mask = cell.width, (1 << cell.width) - 1
        if not width * cell.depth:
            super().emit_memory(cell_idx, cell)
            return
        bits = "".join(f"{word & mask:0{width}b}" for word in reversed(cell.init))
        ports = {"ADDR": self.sigspec(), "DATA": f"{len(bits)}'{bits}", "EN": f"{width}'{mask:b}"}
        parameters = {"MEMID": self.memories[cell_idx].memid, "ABITS": 0, "WIDTH": width}
        parameters |= {"WORDS": cell.depth, "PRIORITY": 0}
        self.builder.cell("$meminit_v2", ports=ports, parameters=parameters, src_loc=cell.src_loc)


def write_rtlil(fragment: Fragment, ports: Any, name: str) -> str:
    """Return the text of `amaranth.back.rtlil.convert_fragment`, without source locations.

    Amaranth creates several objects for each bit of a memory, which takes seconds for an engine.
    This function formats each memory word by word.
    """
    netlist = build_netlist(fragment, ports=ports, name=name)
    checker = rtlil.EmptyModuleChecker(netlist)
    design = rtlil.Design(emit_src=False)
    for index, module in enumerate(netlist.modules):
        if checker.is_empty(index):
            continue
        builder = design.module(".".join(module.name), src_loc=module.src_loc)
        if index == 0:
            builder.attribute("top", 1)
        _Emitter(builder, netlist, module, SignalDict(), empty_checker=checker).emit()
    return str(design)
