"""A faster way for Amaranth to write the initial contents of memories, with the same text."""

import contextlib
from collections.abc import Iterator
from typing import Any

from amaranth.back import rtlil
from amaranth.back.rtlil import ModuleEmitter


class _Emitter(ModuleEmitter):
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


@contextlib.contextmanager
def write_memories_by_word() -> Iterator[None]:
    """Let Amaranth format each memory word by word inside a ``with`` block.

    By itself, it creates several objects for each bit, which takes seconds for an engine.
    """
    rtlil.ModuleEmitter = _Emitter
    try:
        yield
    finally:
        rtlil.ModuleEmitter = ModuleEmitter
