"""The quick writer of memories gives the text of Amaranth's own."""

from typing import Any

import pytest
from amaranth import Module, signed
from amaranth.back import rtlil
from amaranth.lib.memory import Memory

from tmesh_hw.export import TOP, convert


@pytest.mark.parametrize(
    ("shape", "depth", "init"),
    [(8, 9, []), (1, 1, [1]), (70, 5, [1 << 69, 6]), (signed(5), 4, [-16, 15, -1]), (0, 2, [])],
)
def test_a_memory_is_written_as_by_amaranth(shape: Any, depth: int, init: list[int]) -> None:
    m = Module()
    m.submodules.memory = memory = Memory(shape=shape, depth=depth, init=init)
    port = memory.read_port()
    ports = [port.addr, port.data]
    assert convert(m, ports=ports) == rtlil.convert(m, name=TOP, emit_src=False, ports=ports)
