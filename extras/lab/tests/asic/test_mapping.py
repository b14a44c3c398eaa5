"""Synthesis gives timing analysis and other people's flows a netlist that they read rightly."""

import shutil
from unittest import mock

import pytest
from amaranth import Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from extras.lab.tests.asic.test_asic import Extension
from tmesh_hw.asic.library import find_asap7
from tmesh_hw.asic.netlist import Netlist, StandardCell, gates, map_cells, read, synthesise
from tmesh_hw.blocks import BlockQueue, Queue
from tmesh_lab.asic.report import layouts
from tmesh_lab.asic.timing import analyse

pytestmark = [pytest.mark.usefixtures("pdk"), pytest.mark.slow]
needs_timer = pytest.mark.skipif(not shutil.which("sta"), reason="OpenSTA is missing")


@pytest.fixture
def asap7():
    return find_asap7() or pytest.skip("PDK_ROOT has no folder asap7")


class Broadcast(wiring.Component):
    """One register decides whether each of 400 others toggles."""

    i: In(stream.Signature(1, always_ready=True))
    o: Out(stream.Signature(400, always_ready=True))

    def elaborate(self, platform):
        m, toggles, bits = Module(), Signal(reset_less=True), Signal(400, reset_less=True)
        m.d.sync += toggles.eq(self.i.payload)
        m.d.sync += bits.eq(bits.rotate_left(1) ^ toggles.replicate(400))
        m.d.comb += self.o.payload.eq(bits)
        return m


def test_a_register_with_many_loads_gets_buffers_in_asap7(asap7):
    netlist = read(map_cells(synthesise(Broadcast()), asap7))
    assert max(len(net.cells) for net in netlist.nets if net.name not in netlist.clocks) <= 11


def wire_gated_loop(gates_in_series):
    """Return two registers in a loop, both behind the same clock gates."""
    cells = {}
    for number in range(gates_in_series):
        source = f"gated{number - 1}" if number else "aclk"
        pins = {"CLK": source, "ENA": "runs", "SE": "runs", "GCLK": f"gated{number}"}
        cells[f"gate{number}"] = StandardCell("ICGx1_ASAP7_75t_R", pins)
    clock = f"gated{gates_in_series - 1}" if gates_in_series else "aclk"
    for name, source in ("a", "b"), ("b", "a"):
        pins = {"CLK": clock, "D": f"{source}_q", "QN": f"{name}_q"}
        cells[name] = StandardCell("DFFHQNx1_ASAP7_75t_R", pins)
    return Netlist({"aclk": ("input", 1), "runs": ("input", 1)}, cells)


@needs_timer
def test_gates_in_an_ideal_clock_make_no_path_faster(asap7):
    plain, gated = (analyse(wire_gated_loop(count), None, cells=asap7).mhz for count in (0, 2))
    assert gated == pytest.approx(plain, rel=0.01)


@pytest.mark.parametrize("is_asap7", [False, True])
def test_a_queue_that_always_writes_gets_no_open_gate(asap7, is_asap7):
    netlist = read(map_cells(synthesise(Queue(8, depth=8)), asap7 if is_asap7 else None))
    pins = [cell.pins for cell in netlist.cells.values()]
    ties = {each[pin] for each in pins for pin in each.keys() & {"H", "L_HI"}}
    enables = [each.get("ENA") or each["GATE"] for each in pins if "GCLK" in each]
    assert len(enables) >= 8
    assert ties.isdisjoint(enables)


@pytest.mark.usefixtures("placer")
def test_the_netlist_for_librelane_has_no_assignment(tmp_path):
    queue = BlockQueue(4, depth=1024)  # its port has four spare bits, which share one net
    assert "assign" in read(gates(queue)).verilog
    with mock.patch("tmesh_lab.asic.report._find_design", return_value=queue):
        (job,) = layouts(["queue"], tmp_path)
    assert "assign" not in (job / "tmesh_queue.v").read_text()


def test_each_copy_of_a_port_s_bit_gets_its_own_buffer():
    netlist = read(gates(Extension()))
    buffered = netlist.buffer_copies("sg13g2_buf_1", "X")
    sources = {cell.pins.get("X"): cell.pins.get("A") for cell in buffered.cells.values()}
    assert {sources[f"m_axis_tdata[{bit}]"] for bit in range(4, 8)} == {"m_axis_tdata[3]"}
