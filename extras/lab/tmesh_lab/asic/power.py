"""The energy of a netlist, from the toggles of its nets and the accesses of its macros."""

import math
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import SimulationError
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.asic.operands import Stimulus
from tmesh_hw.asic.simulator import CONTROLS, GateSimulator, tabulate
from tmesh_hw.export import simulation_verilog
from tmesh_hw.vendor.sg13g2 import SRAM
from tmesh_lab.asic.glitches import TimedSimulator, list_delays
from tmesh_lab.asic.placement import CAPACITANCE
from tmesh_sim.harness import PATIENCE, VerilatedCore
from tmesh_sim.payload_rows import ports

#: What takes energy. The *clock* is its tree, its gates, its wires and the registers' clock pins.
PARTS = "cells", "wires", "clock", "sram"
_CELLS, _WIRES, _CLOCK, _SRAM = range(len(PARTS))


def count_energy(
    netlist: Netlist, lengths: FloatArray | None, simulator: GateSimulator, mhz: float = math.inf
) -> FloatArray:
    """Return the pJ that each cell has taken since `simulator` began, (cells, `PARTS`).

    A pin's transition takes the energy of its Liberty table, and half of C V² for its capacitance.
    A net's wire counts for its driver; `lengths` has the µm of each. Leakage counts if the clock
    rate `mhz` is given.
    """
    toggles = dict(zip(simulator.nets, simulator.toggles.tolist(), strict=True))
    wires = (
        {} if lengths is None else {n.name: x for n, x in zip(netlist.nets, lengths, strict=True)}
    )
    energies, accesses = np.zeros((len(netlist.cells), len(PARTS))), iter(simulator.accesses)
    for row, cell in zip(energies, netlist.cells.values(), strict=True):
        kind, own = find_cell(cell.kind), _SRAM if cell.kind == SRAM else _CELLS
        row[own] += kind.leakage * simulator.cycles / mhz
        for name, net in cell.pins.items():
            pin, count, is_clock = kind.pins[name], toggles.get(net, 0), net in netlist.clocks
            swings = count * kind.supply**2 / 2
            part = _CLOCK if is_clock and own == _CELLS else own
            row[part] += pin.energy * count + pin.capacitance * swings
            if pin.output:
                row[_CLOCK if is_clock else _WIRES] += CAPACITANCE * wires.get(net, 0) * swings
            if pin.output and cell.is_clocked and own == _CELLS:
                extra = kind.pins["D"].unclocked - kind.pins["D"].energy
                row[own] += extra * simulator.unclocked[simulator.nets[net]]
        for side in "AB" if cell.kind == SRAM else "":
            counts, controls = next(accesses), tuple(f"{side}_{pin}" for pin in CONTROLS)
            for condition, each in kind.pins[f"{side}_CLK"].accesses.items():
                row[own] += each * counts @ tabulate(condition, controls)[:8]
    return energies


def measure(
    component: Any, netlist: Netlist, lengths: FloatArray, work: Stimulus, glitches: bool = False
) -> float:
    """Return a block's pJ per cycle at full throughput, without leakage, by simulating `netlist`.

    `work` has the inputs to apply, and `lengths` the length of each net in µm. `component` is the
    Amaranth design from which the netlist was synthesised. Raises `SimulationError` if the two give
    different outputs. With `glitches`, the cells have delays.
    """
    # The work runs once and then twice. The difference lacks the setup, and the pipeline's filling.
    energies, cycles, source = [], list[int](), simulation_verilog(component)
    for rows in (work.rows, np.concatenate([work.rows, work.rows[work.setup :]])):
        answers = work.operations * (len(cycles) + 1)
        with VerilatedCore(ports(component), source) as core:
            wanted, _ = core.run(rows, answers)
        simulator = (
            TimedSimulator(ports(component), netlist, list_delays(netlist, lengths))
            if glitches
            else GateSimulator(ports(component), netlist)
        )
        if not np.array_equal(simulator.run(rows, answers, PATIENCE)[0], wanted):
            raise SimulationError("the netlist gives other bits than its source")
        energies.append(count_energy(netlist, lengths, simulator).sum())
        cycles.append(simulator.cycles)
    return float(energies[1] - energies[0]) / (cycles[1] - cycles[0])
