"""The gate simulator, on netlists that are small enough to follow by hand."""

import numpy as np
import pytest

from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import CellType, Pin
from tmesh_hw.asic.netlist import Netlist, StandardCell
from tmesh_hw.asic.simulator import GateSimulator

pytestmark = pytest.mark.slow

IN = Pin(False, "")
LIBRARY = {
    "inv": CellType(0, {"A": IN, "Y": Pin(True, "!A")}),
    "tie": CellType(0, {"Y": Pin(True, "1")}),
    "gate": CellType(0, {"CLK": IN, "GATE": IN, "GCLK": Pin(True, "")}),
    "register": CellType(0, {"CLK": IN, "D": IN, "Q": Pin(True, "IQ")}),
}
PORTS = {"clk": ("input", 1), "i": ("input", 1), "runs": ("input", 1), "o": ("output", 1)}
BITS = np.random.default_rng(0).integers(2, size=50)


def simulate(*cells, seed=0):
    named = {f"c{n}": StandardCell(kind, pins) for n, (kind, pins) in enumerate(cells)}
    return GateSimulator(Netlist(PORTS, named), LIBRARY, "clk", seed)


def test_a_register_behind_a_clock_gate_sees_no_race_and_keeps_its_bit_while_that_is_shut():
    chip = simulate(
        ("register", {"CLK": "clk", "D": "i", "Q": "first"}),
        ("inv", {"A": "first", "Y": "inverse"}),
        ("gate", {"CLK": "clk", "GATE": "runs", "GCLK": "gated"}),
        ("register", {"CLK": "gated", "D": "inverse", "Q": "o"}),
    )
    chip.drive("runs", 1)
    np.testing.assert_array_equal(chip.run("i", BITS, "o")[1:], 1 - BITS[:-1])
    chip.drive("runs", 0)
    assert set(chip.run("i", BITS, "o")) == {1 - BITS[-2]}


def test_a_register_starts_with_the_bit_of_the_seed():
    cell = "register", {"CLK": "clk", "D": "o", "Q": "o"}
    assert {simulate(cell, seed=seed).read("o") for seed in range(8)} == {0, 1}


def test_an_sram_gives_the_word_of_an_earlier_write_but_a_collision_spoils_it():
    def build_sram(read_enable):
        writer = {"A_CLK": "clk", "A_MEN": "runs", "A_WEN": "one", "A_BM[0]": "one"}
        reader = {"B_CLK": "clk", "B_MEN": read_enable, "B_REN": "one", "B_DOUT[0]": "o"}
        return simulate(
            ("tie", {"Y": "one"}),
            ("inv", {"A": "runs", "Y": "rests"}),
            ("RM_IHPSG13_2P_64x22_c2_bm_bist", writer | {"A_DIN[0]": "i"} | reader),
        )

    for chip, is_spoiled in (build_sram("rests"), 0), (build_sram("one"), 1):
        for bit in 0, 1, 0:
            chip.drive("runs", 1)
            chip.run("i", [bit], "o")
            chip.drive("runs", 0)
            assert chip.run("i", [1 - bit], "o")[0] == bit ^ is_spoiled


@pytest.mark.parametrize(("source", "reason"), [("nowhere", "no driver"), ("o", "loop of logic")])
def test_a_floating_input_or_a_loop_is_refused(source, reason):
    with pytest.raises(SimulationError, match=reason):
        simulate(("inv", {"A": source, "Y": "o"}))
