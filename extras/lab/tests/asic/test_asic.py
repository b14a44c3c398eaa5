"""Blocks in standard cells of SG13G2. The files of the process are needed: see `liberty`."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from amaranth import Module, Signal, signed
from amaranth.lib import stream, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput, NotSupported, SimulationError
from tmesh_hw import yosys
from tmesh_hw.asic.netlist import Netlist, StandardCell, gates, read
from tmesh_hw.asic.operands import workload
from tmesh_hw.asic.simulator import GateSimulator
from tmesh_hw.blocks import Cordic
from tmesh_hw.catalogue import block as named_block
from tmesh_hw.export import simulation_verilog, to_rtlil
from tmesh_hw.synthesis.netlist import netlist
from tmesh_hw.vendor import Sg13g2
from tmesh_hw.vendor.sg13g2 import liberty
from tmesh_lab.asic.equivalence import proven
from tmesh_lab.asic.fan_out import MOST, buffered
from tmesh_lab.asic.placement import ROW, lengths, place
from tmesh_lab.asic.power import measure
from tmesh_lab.asic.report import OPERATIONS, layouts
from tmesh_lab.asic.timing import analyse
from tmesh_sim.cells import with_models
from tmesh_sim.harness import Source, VerilatedCore
from tmesh_sim.payload_rows import ports

pytestmark = pytest.mark.usefixtures("pdk")


@pytest.fixture(scope="module")
def block(pdk: None) -> Netlist:
    return read(gates(Cordic(f=4, iterative=True)))


@pytest.mark.long
def test_the_cells_compute_the_bits_of_the_source() -> None:
    """Cells as the process describes them, against the integer model."""
    dut = Cordic(f=6)
    text = netlist(dut, Sg13g2())
    assert "sg13g2_dfrbpq" in text
    rng = np.random.default_rng(3)
    low, top = -(1 << dut.format.width - 3), 1 << dut.format.angle
    x, y = rng.integers(low, -low, (2, 300))
    z, vectoring = rng.integers(-top, top, 300), rng.integers(0, 2, 300)
    with VerilatedCore(ports(dut), with_models(Source(lambda: text, text), Sg13g2())) as core:
        found, _ = core.run(np.column_stack([x, y, z, vectoring]))
    for mode in (0, 1):
        some = vectoring == mode
        wanted = np.column_stack(dut.model(x[some], y[some], z[some], bool(mode)))
        np.testing.assert_array_equal(found[some], wanted)


@pytest.mark.slow
@pytest.mark.usefixtures("placer")
def test_placed_cells_do_not_overlap(block: Netlist) -> None:
    places = place(block)
    widths = block.areas / ROW
    for row in np.unique(places[:, 1]):
        there = np.nonzero(places[:, 1] == row)[0]
        there = there[np.argsort(places[there, 0])]
        gaps = np.diff(places[there, 0]) - (widths[there][1:] + widths[there][:-1]) / 2
        assert gaps.min(initial=0) > -0.01
    assert 1 < np.median(lengths(block, places)) < 100


@pytest.mark.slow
@pytest.mark.usefixtures("placer")
def test_trees_of_buffers_serve_all_loads_nearby(block: Netlist) -> None:
    places = place(block)
    tree, at = buffered(block, places)
    before, after = (max(len(net.cells) for net in one.nets) for one in (block, tree))
    assert after <= 1 + MOST < before
    sources = {net.name: net.pins[0].partition(":")[0] for net in tree.nets}
    for name, cell in block.cells.items():
        for pin, net in cell.pins.items():
            found = tree.cells[name].pins[pin]
            while found != net:  # through buffers, back to the driver
                found = tree.cells[sources[found]].pins["A"]
    assert len(at) == len(tree.cells)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("sta"), reason="OpenSTA is missing")
def test_long_wires_and_heat_slow_a_block(block: Netlist) -> None:
    near, far = (np.full(len(block.nets), length) for length in (0.0, 200.0))
    assert analyse(block, near).mhz > 1.3 * analyse(block, far).mhz
    assert analyse(block, near).mhz > 1.3 * analyse(block, near, "slow").mhz > 50


@pytest.mark.slow
def test_the_cells_are_proven_to_follow_their_source() -> None:
    """And a cell of another kind is found."""
    block = Cordic(f=4, iterative=True)
    source, cells = to_rtlil(block, Sg13g2()), gates(block)
    assert proven(source, cells) == 50 + len(re.findall(r"cell \\sg13g2_dfr", cells))
    wrong = cells.replace("cell \\sg13g2_nand2_1", "cell \\sg13g2_nor2_1", 1)
    assert wrong != cells
    with pytest.raises(SimulationError, match="do not follow their source"):
        proven(source, wrong)


class FiveSquares(wiring.Component):
    """A table whose three address bits reach beyond its five words."""

    i: In(stream.Signature(3))
    o: Out(stream.Signature(5))

    def elaborate(self, platform):
        m = Module()
        m.submodules.table = table = Memory(shape=5, depth=5, init=[0, 1, 4, 9, 16])
        port = table.read_port()
        m.d.comb += [port.addr.eq(self.i.payload), self.o.payload.eq(port.data), self.i.ready.eq(1)]
        m.d.sync += self.o.valid.eq(self.i.valid)
        return m


def test_a_memory_of_any_depth_is_proven() -> None:
    assert proven(to_rtlil(FiveSquares(), Sg13g2()), gates(FiveSquares()))


class Extension(wiring.Component):
    """Subtracts each operand from a signed sum, whose sign five output bits share."""

    i: In(stream.Signature(4))
    o: Out(stream.Signature(8))
    interval = latency = 1

    def elaborate(self, platform):
        m, count = Module(), Signal(signed(4))
        m.d.comb += [self.o.payload.eq(count), self.i.ready.eq(1)]
        m.d.sync += self.o.valid.eq(self.i.valid)
        with m.If(self.i.valid):
            m.d.sync += count.eq(count - self.i.payload)
        return m


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("sta"), reason="OpenSTA is missing")
def test_output_bits_that_share_a_net_are_all_driven() -> None:
    dut = Extension()
    cells = read(gates(dut))
    wires = np.zeros(len(cells.nets))
    assert measure(dut, cells, wires, workload(dut, 128)) > 0
    assert analyse(cells, wires).mhz > 100


@pytest.mark.slow
def test_energy_follows_the_wires_and_the_work(block: Netlist) -> None:
    """Each toggle of a wire takes half of C V², and zeros take less than random numbers."""
    dut = Cordic(f=4, iterative=True)
    near, far = (np.full(len(block.nets), length) for length in (0.0, 200.0))
    busy = workload(dut, 8)
    energy = measure(dut, block, near, busy)
    assert 2 < energy < 50  # pJ a cycle, of 230 registers
    simulator = GateSimulator(ports(dut), block)
    simulator.run(busy.rows, 8, 100)
    before = simulator.toggles.copy()
    _, cycles = simulator.run(busy.rows, 8, 100)
    toggles = (simulator.toggles - before)[[simulator.nets[net.name] for net in block.nets]].sum()
    wires = toggles / cycles * 200 * 9.2e-5 * 1.2**2 / 2
    assert measure(dut, block, far, busy) - energy == pytest.approx(wires, rel=0.05)
    assert wires > energy / 5
    assert measure(dut, block, near, busy._replace(rows=np.zeros_like(busy.rows))) < 0.9 * energy


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sg13g2_nand2_1", "sg13g2_xnor2_1"])
def test_the_work_of_a_measurement_exposes_a_wrong_cell(block: Netlist, kind: str) -> None:
    dut = Cordic(f=4, iterative=True)
    name, cell = next((name, cell) for name, cell in block.cells.items() if cell.kind == kind)
    broken = Netlist(block.ports, {**block.cells, name: StandardCell("sg13g2_nor2_1", cell.pins)})
    with pytest.raises(SimulationError, match="other bits than its source"):
        measure(dut, broken, np.zeros(len(block.nets)), workload(dut, OPERATIONS))


@pytest.mark.long
@pytest.mark.parametrize("text", ["registration f=8", "gossip f=8 agents=4 links=4"])
def test_the_blocks_for_maps_are_measured_on_valid_work(text: str) -> None:
    """No operation is refused or saturates, even if the operands repeat as in `measure`."""
    dut = named_block(text)
    work = workload(dut, 64)
    with VerilatedCore(ports(dut), simulation_verilog(dut)) as core:
        results, cycles = core.run(work.rows, work.operations)
        repeated, _ = core.run(work.rows[work.setup :], work.operations)
    # The flags are the last members. With 8 bits, every registration has the flag `uncertain`.
    members = list(dut.o.payload.shape().members)
    flags = [members.index(flag) - len(members) for flag in ("saturated", "refused")]
    assert not np.concatenate([results, repeated])[:, flags].any()
    cells = read(gates(dut))
    assert measure(dut, cells, np.zeros(len(cells.nets)), work) > 0
    assert len(np.unique(results, axis=0)) >= 8
    assert cycles == pytest.approx(work.latency + 63 * work.interval, abs=2 * work.interval)


@pytest.mark.long
def test_relax_is_measured_on_a_problem_that_keeps_its_lane_busy() -> None:
    """No command is refused or saturates, and the bodies move without flying apart."""
    dut = named_block("relax lanes=1 bodies=4 links=4 rows=16")
    work = workload(dut, 64)
    with VerilatedCore(ports(dut), simulation_verilog(dut)) as core:
        results, _ = core.run(work.rows, work.operations)
    assert not results[:, -3:].any()
    assert 16 < np.abs(results[-4:, :3] - results[:4, :3]).max() < 16 * 100
    assert 0.75 < work.steps / work.interval < 1


def test_a_layout_defines_every_module_that_it_instantiates(tmp_path: Path) -> None:
    (folder,) = layouts(["cordic f=4"], tmp_path)
    (source,) = folder.glob("*.v")
    yosys.run("", f"read_verilog {source}", "hierarchy -check -auto-top", "write_rtlil {out}")


def test_the_layout_script_names_the_local_process(tmp_path: Path) -> None:
    (folder,) = layouts(["square-root width=4"], tmp_path)
    tool = tmp_path / "librelane"
    tool.write_text('#!/bin/sh\nls config.json && echo "$@"\n')
    tool.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "PDK_ROOT": "/pdk"}
    said = subprocess.check_output(["sh", folder / "layout.sh"], env=environment, text=True)
    assert "--manual-pdk --pdk-root /pdk --pdk ihp-sg13g2 config.json" in said


def test_without_the_process_one_line_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PDK_ROOT")
    with pytest.raises(NotSupported, match="set PDK_ROOT to a checkout of IHP-Open-PDK"):
        liberty()


def test_an_unknown_design_is_refused_before_any_is_laid_out(tmp_path: Path) -> None:
    with pytest.raises(InvalidInput, match="block must be"):
        list(layouts(["square-root width=4", "ulx3s-25f-trail"], tmp_path / "jobs"))
    assert not (tmp_path / "jobs").exists()
