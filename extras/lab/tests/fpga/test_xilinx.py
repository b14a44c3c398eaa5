"""The cells of the engines for a SoC."""

import pytest
from amaranth import Module, Signal, Value

from tmesh_hw.export import convert
from tmesh_hw.ip.soc import PARTS
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_hw.vendor import Xilinx
from tmesh_lab.fpga import xilinx


@pytest.mark.long
def test_equal_modules_are_synthesised_once_and_counted_each(monkeypatch):
    top, first = Module(), Signal(16, name="first")
    value = first
    for _ in range(3):
        stage, operand, square = Module(), Signal(16), Signal(16, reset_less=True)
        top.submodules += stage
        top.d.comb += operand.eq(~value)
        stage.d.sync += square.eq(operand[:12] * operand[:12])  # a slice makes an unnamed port
        value = square
    scripts, run = [], xilinx.yosys.run
    monkeypatch.setattr(xilinx, "LARGE_LINES", 0)
    monkeypatch.setattr(xilinx.yosys, "run", lambda *script: scripts.append(script) or run(*script))
    cells = xilinx.count_cells(convert(top, ports=[first, value]), "xc7")
    assert (cells["DSP48E1"], len(scripts)) == (3, 2)


@pytest.mark.long
def test_each_engine_leaves_room_for_the_dma_and_the_router():
    for part, used in zip(xilinx.ENGINES.values(), xilinx.report(), strict=True):
        for resource in ("lut", "ff", "dsp", "bram", "uram"):
            assert used[resource] <= 0.85 * getattr(PARTS[part], resource), (used, resource)


@pytest.mark.long
def test_the_state_memory_becomes_block_ram():
    memory = StateMemory(shape=QUAD, depth=8192, in_flight=64)
    values = (Value.cast(value) for *_, value in memory.signature.flatten(memory))
    text = convert(memory, Xilinx("xcup"), ports=[x for x in values if isinstance(x, Signal)])
    assert xilinx.count_cells(text, "xcup")["RAMB36E2"] == 8192 * 72 // (36 * 1024)
