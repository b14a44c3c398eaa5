"""The design that `ethernet_bench` tests: an Ethernet board that echoes the host's words.

It has the Ethernet core LiteEth and the link to the host, but no engine.
"""

from pathlib import Path
from typing import Any

from amaranth import Module, ResetSignal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CONFIGS
from tmesh_hw.ethernet import UdpCore, udp_core
from tmesh_hw.export import pins_verilog
from tmesh_sim.loopback import DatagramLoopback

#: The board's address in the simulation; no datagram leaves the simulator.
ADDRESS = "192.0.2.50"

CONFIG = CONFIGS["ecpix5"]

#: Ports that the bench drives or reads.
PORTS = ["clk", "rst", "delayed_tx_clk", *udp_core.PINS]


class EthernetLoopback(wiring.Component):
    """A test design that receives words from the host over UDP, and echoes them.

    Its ports are the pins to the Ethernet PHY chip, and one input, `delayed_tx_clk`, that exists
    only for the test bench. The bench drives that input with a delayed copy of the transmit clock,
    and samples the output pins at its edges.
    """

    def __init__(self) -> None:
        flows = {"i": In, "o": Out}
        pins = {name: flows[way](bits) for name, (bits, way) in udp_core.PINS.items()}
        super().__init__({**pins, "delayed_tx_clk": In(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pins = {name: getattr(self, name) for name in udp_core.PINS}
        m.submodules.udp = udp = UdpCore(pins=pins, address=ADDRESS)
        m.submodules.loopback = loopback = DatagramLoopback(link=CONFIG.link)
        wiring.connect(m, loopback.socket, udp.socket)
        m.d.comb += udp.reset.eq(ResetSignal())
        return m


def ethernet_verilog() -> str:
    """Return the Verilog of `EthernetLoopback`, with LiteEth and models of the FPGA's I/O cells."""
    cells = Path(__file__).with_name("rgmii_cells.v").read_text(encoding="utf-8")
    liteeth = udp_core.generate_verilog(CONFIG.clock_hz)
    return "\n".join([liteeth, cells, pins_verilog(EthernetLoopback())])
