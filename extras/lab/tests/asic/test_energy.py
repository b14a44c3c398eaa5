"""The count of energy, and the clock gates that lower it."""

import re
import shutil
from typing import Any

import numpy as np
import pytest
from amaranth import Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import find_asap7, find_cell
from tmesh_hw.asic.netlist import Netlist, StandardCell, map_cells, read, synthesise
from tmesh_hw.asic.operands import workload
from tmesh_hw.asic.simulator import GateSimulator
from tmesh_hw.catalogue import block
from tmesh_hw.export import to_rtlil
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.vendor import Sg13g2, vendor_of
from tmesh_hw.vendor.sg13g2 import SETTLING, SRAM, liberty
from tmesh_lab.asic.equivalence import proven
from tmesh_lab.asic.glitches import TimedSimulator
from tmesh_lab.asic.power import PARTS, count_energy
from tmesh_lab.asic.timing import analyse
from tmesh_sim.payload_rows import ports

pytestmark = pytest.mark.usefixtures("pdk")


def wire_toggler() -> Netlist:
    """Return a register that toggles behind a clock gate, and a macro that stores and reads it."""
    macro = {pin: f"open_{pin}" if it.output else "low" for pin, it in find_cell(SRAM).pins.items()}
    macro |= dict.fromkeys(("A_CLK", "B_CLK"), "clock") | {"A_DIN[0]": "m_axis_tdata"}
    macro |= dict.fromkeys(("A_MEN", "A_WEN", "B_MEN", "B_REN"), "s_axis_tvalid")
    register = {"CLK": "gated", "D": "inverse", "RESET_B": "s_axis_tready", "Q": "m_axis_tdata"}
    cells = {
        "clock_root": ("sg13g2_buf_4", {"A": "aclk", "X": "clock"}),
        "gate": ("sg13g2_lgcp_1", {"CLK": "clock", "GATE": "s_axis_tvalid", "GCLK": "gated"}),
        "register": ("sg13g2_dfrbpq_1", register),
        "inverter": ("sg13g2_inv_1", {"A": "m_axis_tdata", "Y": "inverse"}),
        "high": ("sg13g2_tiehi", {"L_HI": "s_axis_tready"}),
        "low": ("sg13g2_tielo", {"L_LO": "low"}),
        "macro": (SRAM, macro),
    }
    streams = [f"{side}_axis_t{pin}" for side in "sm" for pin in ("data", "valid", "ready")]
    pins = dict.fromkeys(("aclk", "aresetn", *streams), ("inout", 1))
    return Netlist(pins, {name: StandardCell(*cell) for name, cell in cells.items()})


def test_the_count_of_energy_agrees_with_a_hand_calculation() -> None:
    """The gate is open for 100 of 300 cycles, and each net has 100 µm of wire.

    The numbers are fJ and fF from the Liberty files, for the states that this circuit has.
    """
    netlist = wire_toggler()
    simulator, wires = GateSimulator((1, 1), netlist), np.full(len(netlist.nets), 100.0)
    before = count_energy(netlist, wires, simulator)
    simulator.run(np.zeros((100, 1), np.int64), 0, 1)
    simulator.wait(200)
    spent = count_energy(netlist, wires, simulator) - before
    counted = dict(zip(PARTS, spent.sum(axis=0), strict=True))

    squared, wire = 1.2**2, 9.2
    root = 18.9 + 19.4 + (3.7 + wire) * squared
    gate = 7.0 + 8.4 + 4.9 * squared
    # The register's input differs from its output whenever the clock falls: 20.3 or 35.3.
    gated = 8.8 + 5.5 + (20.3 + 35.3) / 2 + (2.8 + wire) * squared
    register = (25.1 + 26.1) / 2 + (1.4 + 1.1) / 2 + 1.4 * squared / 2
    inverter = (1.7 + 1.8) / 2 + 2.9 * squared / 2
    access = 58_918 + 48_267 + (117.5 + 49.1) / 2 + 5.0 * squared / 2
    by_hand = {
        "clock": 300 * (root + gate) + 100 * gated,
        "cells": 100 * (register + inverter) + 20.0 + 26.1 + 2.3 * squared,
        "wires": 100 * 2 * wire * squared / 2,
        "sram": 100 * access + 300 * 2 * 3.8 * squared,
    }
    assert counted == pytest.approx({part: fj / 1e3 for part, fj in by_hand.items()}, rel=0.1)


def test_a_register_behind_a_shut_gate_takes_energy_when_its_input_toggles() -> None:
    """A second register samples the first one's input, and its own gate is open or shut.

    In the Liberty file, D takes 1.4 or 1.1 fJ while CLK is high, and otherwise 11.7 or 8.7 fJ.
    """
    spent = {}
    for enable in ("s_axis_tvalid", "low"):
        plain = wire_toggler()
        register = {"CLK": "second", "D": "inverse", "RESET_B": "s_axis_tready", "Q": "unread"}
        cells = {
            "second_gate": plain.cells["gate"]._replace(
                pins={"CLK": "clock", "GATE": enable, "GCLK": "second"}
            ),
            "sampler": StandardCell("sg13g2_dfrbpq_1", register),
        }
        netlist = Netlist(plain.ports, {**plain.cells, **cells})
        simulator = GateSimulator((1, 1), netlist)
        simulator.run(np.zeros((2, 1), np.int64), 0, 1)
        before = count_energy(netlist, None, simulator)
        simulator.run(np.zeros((100, 1), np.int64), 0, 1)
        spent[enable] = (count_energy(netlist, None, simulator) - before)[-1, PARTS.index("cells")]

    charge, output = 1.4 * 1.2**2 / 2, (25.1 + 26.1) / 2
    by_hand = {"s_axis_tvalid": (1.4 + 1.1) / 2 + charge + output, "low": (11.7 + 8.7) / 2 + charge}
    assert spent == pytest.approx({key: 100 * fj / 1e3 for key, fj in by_hand.items()}, rel=0.01)


@pytest.mark.parametrize(("inverter_ns", "toggles"), [(0.2, 200), (0.05, 0)])
def test_a_glitch_counts_if_it_outlasts_the_delay_of_its_cell(inverter_ns, toggles) -> None:
    """The XOR of a bit and its inverse falls while the inverter lags."""
    plain = wire_toggler()
    xor = StandardCell("sg13g2_xor2_1", {"A": "m_axis_tdata", "B": "inverse", "X": "hazard"})
    netlist = Netlist(plain.ports, {**plain.cells, "xor": xor})
    simulator = TimedSimulator((1, 1), netlist, {"inverse": inverter_ns, "hazard": 0.1})
    before = simulator.toggles.copy()
    simulator.run(np.zeros((100, 1), np.int64), 0, 1)
    simulator.wait(1)
    counts = (simulator.toggles - before)[[simulator.nets["inverse"], simulator.nets["hazard"]]]
    assert counts.tolist() == [100, toggles]


@pytest.mark.parametrize(
    ("name", "columns"),
    [
        ("complex-multiplier width=18", range(4)),
        ("cordic f=16", range(2)),
        ("registration f=16", range(6)),
        ("tensor-kronecker", range(8)),
        ("tensor-mac", range(33, 65)),
        ("tensor-jacobi", range(16)),
    ],
)
def test_a_workload_has_hardly_any_zero_operand(name, columns) -> None:
    assert np.mean(workload(block(name), 64).rows[:, columns] == 0) < 0.01


def test_a_macro_s_leakage_counts_as_sram() -> None:
    netlist = wire_toggler()
    simulator = GateSimulator((1, 1), netlist)
    leaked = count_energy(netlist, None, simulator, 100) - count_energy(netlist, None, simulator)
    text = liberty(name=SRAM).read_text()
    nanowatt = float(re.findall(r"cell_leakage_power : ([\d.]+)", text)[0])
    assert 'leakage_power_unit : "1nW"' in " ".join(text.split())
    picojoule = nanowatt / 1e3 * simulator.cycles / 100
    assert leaked[-1].tolist() == pytest.approx([picojoule * (part == "sram") for part in PARTS])


class Words(wiring.Component):
    """Writes each operand to the next of 64 words, and returns the word that it replaces."""

    i: In(stream.Signature(8, always_ready=True))
    o: Out(stream.Signature(8, always_ready=True))

    def elaborate(self, platform: Any) -> Module:
        m, address = Module(), Signal(6)
        m.submodules.words = words = Memory(shape=8, depth=64, init=[])
        write, old = words.write_port(), words.read_port()
        m.d.comb += [
            write.addr.eq(address),
            write.data.eq(self.i.payload),
            write.en.eq(self.i.valid),
        ]
        m.d.comb += [old.addr.eq(address), self.o.payload.eq(old.data)]
        m.d.sync += [address.eq(address + self.i.valid), self.o.valid.eq(self.i.valid)]
        return m


def test_most_gates_of_a_memory_s_words_get_no_clock_and_lose_no_write() -> None:
    netlist = read(map_cells(synthesise(Words())))
    simulator = GateSimulator(ports(Words()), netlist)
    x = np.random.default_rng(0).integers(0, 256, (256, 1))
    np.testing.assert_array_equal(simulator.run(x, len(x), 10)[0][64:], x[:-64])
    clocks = [cell.pins["CLK"] for cell in netlist.cells.values() if "GCLK" in cell.pins]
    edges = sum(simulator.toggles[simulator.nets[clock]] for clock in clocks) / 2
    assert len(clocks) >= 64
    assert edges / simulator.cycles < 64 / 3


class Squarer(wiring.Component):
    """Squares a number in a pipeline without enables."""

    i: In(stream.Signature(6, always_ready=True))
    o: Out(stream.Signature(12, always_ready=True))

    def elaborate(self, platform: Any) -> Module:
        m, x = Module(), Signal(6, reset_less=True)
        m.d.sync += x.eq(self.i.payload)
        m.d.comb += [
            self.o.payload.eq(add_delays(m, x * x, 4, reset_less=True)[-1]),
            self.o.valid.eq(delay_pulse(m, self.i.valid, 5)[-1]),
        ]
        return m


class SleepingSquarer(Squarer):
    """A `Squarer` whose vendor may stop its clock."""

    def elaborate(self, platform: Any) -> Module:
        m, unit = Module(), Squarer()
        m.submodules.unit = vendor_of(platform).gate_clock(m, "unit", unit, self.i.valid)
        wiring.connect(m, wiring.flipped(self.i), unit.i)
        wiring.connect(m, unit.o, wiring.flipped(self.o))
        return m


def square_and_rest(netlist: Netlist) -> tuple[float, float]:
    """Check the squares before and after a rest. Return the pJ of a busy and an idle cycle."""
    simulator = GateSimulator(ports(Squarer()), netlist)
    x = np.random.default_rng(0).integers(0, 64, (200, 1))

    def read_meter() -> np.ndarray:
        return np.array([count_energy(netlist, None, simulator).sum(), simulator.cycles])

    np.testing.assert_array_equal(simulator.run(x, len(x), 10)[0], x**2)
    simulator.wait(SETTLING + 1)
    asleep = read_meter()
    simulator.wait(100)
    woken = read_meter()
    np.testing.assert_array_equal(simulator.run(x, len(x), 10)[0], x**2)
    return np.divide(*read_meter() - woken), np.divide(*woken - asleep)


def test_comparisons_stop_the_clocks_of_a_resting_pipeline_and_change_no_bit() -> None:
    source, cells = to_rtlil(Squarer(), Sg13g2()), map_cells(synthesise(Squarer(), compares=True))
    busy, idle = square_and_rest(read(cells))
    assert idle < busy / 10
    assert proven(source, cells)
    shut, count = re.subn(r"(connect \\GATE) .*", r"\1 1'0", cells, count=1)
    assert count
    with pytest.raises(SimulationError, match="do not follow their source"):
        proven(source, shut)


def test_a_sleeping_unit_takes_no_clock_and_wakes_in_time_in_both_libraries() -> None:
    logic = synthesise(SleepingSquarer())
    busy, idle = square_and_rest(read(map_cells(logic)))
    assert idle < busy / 5
    if find_asap7() is None:
        pytest.skip("PDK_ROOT has no folder asap7")
    small = read(map_cells(logic, find_asap7()))
    small_busy, small_idle = square_and_rest(small)
    assert busy / 100 < small_busy < busy / 10
    assert small_idle < small_busy / 5
    if shutil.which("sta"):
        assert 1000 < analyse(small, None, cells=find_asap7()).mhz < 10_000
