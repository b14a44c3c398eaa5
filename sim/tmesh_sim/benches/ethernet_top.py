"""The design that the benches of the Ethernet pins test: LiteEth, and a link to the host."""

from pathlib import Path
from typing import Any

from amaranth import Module, ResetSignal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh_hw.ethernet import EthernetEngine, UdpCore, udp_core
from tmesh_hw.export import pins_verilog
from tmesh_sim.loopback import DatagramLoopback

#: The board's address in the simulation; no datagram leaves the simulator.
ADDRESS = "192.0.2.50"

CONFIG = CONFIGS["ecpix5-tensor"]

#: Ports that the bench drives or reads.
PORTS = ["clk", "engine_clock", "rst", "delayed_tx_clk", "linked", "receiving", *udp_core.PINS]


class EthernetTop(wiring.Component):
    """A test design that hands the host's words to `user`: an engine, or a loop that echoes them.

    Its ports are the pins to the Ethernet PHY chip, the `UdpCore`'s outputs for LEDs, the
    `engine_clock`, and `delayed_tx_clk`, an input only for the test bench. The bench drives it with
    a delayed copy of the transmit clock, and samples the output pins at its edges.
    """

    def __init__(self, user: EthernetEngine | DatagramLoopback) -> None:
        self.user, flows = user, {"i": In, "o": Out}
        pins = {name: flows[way](bits) for name, (bits, way) in udp_core.PINS.items()}
        clocks = {"engine_clock": In(1), "delayed_tx_clk": In(1)}
        super().__init__({**pins, **clocks, "linked": Out(1), "receiving": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pins = {name: getattr(self, name) for name in udp_core.PINS}
        m.submodules.udp = udp = UdpCore(pins=pins, address=ADDRESS)
        m.submodules.user = self.user
        wiring.connect(m, self.user.socket, udp.socket)
        m.d.comb += [
            udp.reset.eq(ResetSignal()),
            self.linked.eq(udp.linked),
            self.receiving.eq(udp.receiving),
        ]
        if isinstance(self.user, EthernetEngine):
            m.d.comb += self.user.reset.eq(ResetSignal())
            m.d.comb += self.user.engine_clock.eq(self.engine_clock)
        return m


def ethernet_verilog(config: CoreConfig | None = None) -> str:
    """Return the Verilog of `EthernetTop`, with LiteEth and models of the FPGA's I/O cells.

    It has the engine of `config`, or else a loop.
    """
    user = (
        EthernetEngine(config=config, two_clocks=True)
        if config
        else DatagramLoopback(link=CONFIG.link)
    )
    cells = Path(__file__).with_name("rgmii_cells.v").read_text(encoding="utf-8")
    return "\n".join([udp_core.generate_verilog(), cells, pins_verilog(EthernetTop(user))])
