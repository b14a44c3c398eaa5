"""The energy of a netlist, from the toggles of its nets and the accesses of its macros."""

import dataclasses
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.asic.operands import Stimulus
from tmesh_hw.asic.placement import CAPACITANCE
from tmesh_hw.asic.simulator import CONTROLS, GateSimulator, tabulate
from tmesh_hw.export import simulation_verilog
from tmesh_hw.vendor.sg13g2 import SRAM
from tmesh_sim.harness import PATIENCE, VerilatedCore
from tmesh_sim.payload_rows import ports

#: What takes energy. The *clock* is its tree, its gates, its wires and the registers' clock pins.
PARTS = "cells", "wires", "clock", "sram"


@dataclasses.dataclass(frozen=True)
class Power:
    """The power that an ASIC block draws at full throughput.

    `dynamic` is its switching energy in pJ per clock cycle, and `leakage` its static power in µW.
    """

    dynamic: float
    leakage: float

    def milliwatts(self, mhz: float) -> float:
        """Return the total power in mW at a clock of `mhz`."""
        return (self.dynamic * mhz + self.leakage) / 1e3


def count_energy(
    netlist: Netlist, lengths: FloatArray | None, simulator: GateSimulator
) -> FloatArray:
    """Return the pJ that each cell has taken since `simulator` began, (cells, `PARTS`).

    A pin's transition takes the energy of its Liberty table, and half of C V² for its capacitance.
    A net's wire counts for its driver; `lengths` has the µm of each.
    """
    toggles = dict(zip(simulator.nets, simulator.toggles.tolist(), strict=True))
    energies, accesses = np.zeros((len(netlist.cells), len(PARTS))), iter(simulator.accesses)
    for row, cell in zip(energies, netlist.cells.values(), strict=True):
        kind = find_cell(cell.kind)
        for name, wire in cell.pins.items():
            pin = kind.pins[name]
            part = "sram" if cell.kind == SRAM else "clock" if wire in netlist.clocks else "cells"
            each = pin.energy + pin.capacitance * kind.supply**2 / 2
            row[PARTS.index(part)] += each * toggles.get(wire, 0)
        if cell.is_clocked and cell.kind != SRAM:
            pin, output = kind.pins["D"], simulator.nets[cell.pins.get("Q") or cell.pins["QN"]]
            row[PARTS.index("cells")] += (pin.unclocked - pin.energy) * simulator.unclocked[output]
        for side in "AB" if cell.kind == SRAM else "":
            counts, controls = next(accesses), tuple(f"{side}_{pin}" for pin in CONTROLS)
            for condition, each in kind.pins[f"{side}_CLK"].accesses.items():
                row[PARTS.index("sram")] += each * counts @ tabulate(condition, controls)[:8]
    supply = find_cell(netlist.cells["clock_root"].kind).supply
    for net, length in [] if lengths is None else zip(netlist.nets, lengths, strict=True):
        column = PARTS.index("clock" if net.name in netlist.clocks else "wires")
        energies[net.cells[0]][column] += CAPACITANCE * length * supply**2 / 2 * toggles[net.name]
    return energies


def measure(component: Any, netlist: Netlist, lengths: FloatArray, work: Stimulus) -> Power:
    """Estimate an ASIC block's power at full throughput, by simulating its gate-level `netlist`.

    `work` has the inputs to apply, and `lengths` the length of each net in µm. `component` is the
    Amaranth design from which the netlist was synthesised. Raises `SimulationError` if the two give
    different outputs.
    """
    # The work runs once and then twice. The difference lacks the setup, and the pipeline's filling.
    energies, cycles, source = [], list[int](), simulation_verilog(component)
    for rows in (work.rows, np.concatenate([work.rows, work.rows[work.setup :]])):
        answers = work.operations * (len(cycles) + 1)
        with VerilatedCore(ports(component), source) as core:
            wanted, _ = core.run(rows, answers)
        simulator = GateSimulator(ports(component), netlist)
        if not np.array_equal(simulator.run(rows, answers, PATIENCE)[0], wanted):
            raise SimulationError("the netlist gives other bits than its source")
        energies.append(count_energy(netlist, lengths, simulator).sum())
        cycles.append(simulator.cycles)
    leakage = sum(find_cell(cell.kind).leakage for cell in netlist.cells.values())
    return Power((energies[1] - energies[0]) / (cycles[1] - cycles[0]), leakage)
