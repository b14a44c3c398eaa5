"""LiteEth's MAC, ARP, IP, ping and UDP on the RGMII pins of an ECP5."""

import functools
import ipaddress
import re
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

from amaranth import ClockSignal, Const, Instance, Module
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput, NotSupported
from tmesh.support.extras import suggest_install
from tmesh_hw.ethernet.layouts import SOCKET
from tmesh_hw.ethernet.stack import add_stack

#: The name of LiteEth's Verilog module.
MODULE = "liteeth_udp"

#: Pins of the PHY: their bits, and whether the FPGA reads ("i") or drives ("o") them.
PINS = {
    "rst_n": (1, "o"),
    "rx_clk": (1, "i"),
    "rx_ctl": (1, "i"),
    "rx_data": (4, "i"),
    "tx_clk": (1, "o"),
    "tx_ctl": (1, "o"),
    "tx_data": (4, "o"),
}

#: Hertz of RGMII's clocks at 1 Gb/s.
RGMII_CLOCK = 125e6

#: Seconds by which the FPGA delays the pins, as LiteX does on the ECPIX-5. Its PHY already delays
#: the received clock.
TX_DELAY, RX_DELAY = 2e-9, 0.0

#: Seconds for which a board holds its PHY in reset at power-up, as the ECPIX-5's maker does.
PHY_RESET = 20e-3

#: RGMII's code for a link of 1 Gb/s.
_GIGABIT = 0b10


def board_address(text: str) -> ipaddress.IPv4Address:
    """Parse the IPv4 address of a board. Raises `InvalidInput` for one that no host can have."""
    try:
        address = ipaddress.IPv4Address(text)
    except ValueError:
        raise InvalidInput(f"address must be IPv4, such as 10.0.0.2, not {text!r}") from None
    if address.is_multicast or address.is_loopback or address.is_unspecified or address.is_reserved:
        raise InvalidInput(f"address must be that of a host on a network, not {text!r}")
    return address


def mac_address(address: ipaddress.IPv4Address) -> int:
    """Derive a locally administered MAC address, so that boards on one network differ."""
    return 0x0274 << 32 | int(address)


class UdpCore(wiring.Component):
    """An Amaranth wrapper for LiteEth's UDP/IP core, with one socket at port `datagrams.PORT`.

    This only instantiates the core. Add its source, from `generate_verilog`, to the build.

    Parameters
    ----------
    pins: a signal or an I/O port for each pin of the Ethernet PHY, by the names in `PINS`.
    address: the board's IPv4 address.

    Members
    -------
    socket: The streams of received and sent UDP payloads, with the peer's address and port.
    reset: Restarts the core and the PHY. At power-up, hold it for `PHY_RESET` seconds.
    linked: High while the PHY has a link of 1 Gb/s. It changes with the PHY's clock.
    receiving: High in some cycles of each frame that arrives, for whichever host.
    """

    def __init__(self, *, pins: Mapping[str, Any], address: str) -> None:
        self.pins, self.address = pins, board_address(address)
        super().__init__(
            {"socket": In(SOCKET), "reset": In(1), "linked": Out(1), "receiving": Out(1)}
        )

    def elaborate(self, platform: Any) -> Module:
        m, socket = Module(), self.socket
        m.submodules.liteeth = Instance(
            MODULE,
            *((way, name, self.pins[name]) for name, (_, way) in PINS.items()),
            i_sys_clk=ClockSignal(),
            i_sys_rst=self.reset,
            i_own_mac=Const(mac_address(self.address), 48),
            i_own_ip=Const(int(self.address), 32),
            o_linked=self.linked,
            o_receiving=self.receiving,
            o_source_valid=socket.i.valid,
            i_source_ready=socket.i.ready,
            o_source_data=socket.i.payload.data,
            o_source_last=socket.i.payload.last,
            o_source_mac=socket.source.mac,
            o_source_ip_address=socket.source.address,
            o_source_src_port=socket.source.port,
            i_sink_valid=socket.o.valid,
            o_sink_ready=socket.o.ready,
            i_sink_data=socket.o.payload.data,
            i_sink_last=socket.o.payload.last,
            i_sink_mac=socket.destination.mac,
            i_sink_ip_address=socket.destination.address,
            i_sink_dst_port=socket.destination.port,
            i_sink_length=socket.length,
        )
        return m


@functools.cache
def generate_verilog() -> str:
    """Return the Verilog of LiteEth's UDP/IP core.

    LiteEth's stock generator uses one UDP port number for both ends, which would force that port on
    the host. `add_stack` assembles the core from LiteEth's classes instead.

    Raises `NotSupported` if LiteEth is not installed.
    """
    try:
        import migen
        from liteeth.phy.ecp5rgmii import LiteEthPHYRGMII
        from litex.build.lattice import LatticePlatform
        from litex.build.lattice.common import lattice_ecp5_trellis_special_overrides as cells
        from litex.gen.fhdl.verilog import convert
    except ModuleNotFoundError as error:
        raise NotSupported(f"Ethernet needs {error.name}: {suggest_install('ethernet')}") from None

    widths = {name: width for name, (width, _) in PINS.items()} | {"own_mac": 48, "own_ip": 32}
    ports = {name: migen.Signal(width) for name, width in widths.items()}
    top, clocks = migen.Module(), SimpleNamespace(rx=ports["rx_clk"], tx=ports["tx_clk"])
    top.clock_domains.cd_sys = system = migen.ClockDomain("sys")
    top.submodules.phy = phy = LiteEthPHYRGMII(
        clocks, SimpleNamespace(**ports), tx_delay=TX_DELAY, rx_delay=RX_DELAY
    )
    ports |= add_stack(top, phy, ports["own_mac"], ports["own_ip"])
    # Between frames, the PHY reports its link on the data pins.
    status, ports["linked"] = phy.rx.inband_status.fields, migen.Signal()
    top.comb += ports["linked"].eq(status.link_status & (status.clock_speed == _GIGABIT))
    for name, port in ports.items():
        port.name_override = name
    platform = LatticePlatform("LFE5U", [], toolchain="trellis")
    ios = {system.clk, system.rst, *ports.values()}
    text = convert(top.get_fragment(), ios, MODULE, platform, cells, regs_init=True).main_source
    # Comments hold the date, and equal sources must give equal builds.
    return re.sub(r"^//.*\n", "", text, flags=re.MULTILINE)
