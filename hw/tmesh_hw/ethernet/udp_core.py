"""LiteEth's MAC, ARP, IP, ping and UDP on the RGMII pins of an ECP5."""

import functools
import ipaddress
import re
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

from amaranth import ClockSignal, Const, Instance, Module
from amaranth.lib import wiring
from amaranth.lib.wiring import In

from tmesh.core.isa import datagrams
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh.support.extras import suggest_install
from tmesh_hw.ethernet.layouts import BEAT_BITS, SOCKET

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
    reset: Restarts the core and the PHY.
    """

    def __init__(self, *, pins: Mapping[str, Any], address: str) -> None:
        self.pins, self.address = pins, board_address(address)
        super().__init__({"socket": In(SOCKET), "reset": In(1)})

    def elaborate(self, platform: Any) -> Module:
        m, socket = Module(), self.socket
        m.submodules.liteeth = Instance(
            MODULE,
            *((way, name, self.pins[name]) for name, (_, way) in PINS.items()),
            i_sys_clk=ClockSignal(),
            i_sys_rst=self.reset,
            i_own_mac=Const(mac_address(self.address), 48),
            i_own_ip=Const(int(self.address), 32),
            o_source_valid=socket.i.valid,
            i_source_ready=socket.i.ready,
            o_source_data=socket.i.payload.data,
            o_source_last=socket.i.payload.last,
            o_source_ip_address=socket.source.address,
            o_source_src_port=socket.source.port,
            i_sink_valid=socket.o.valid,
            o_sink_ready=socket.o.ready,
            i_sink_data=socket.o.payload.data,
            i_sink_last=socket.o.payload.last,
            i_sink_ip_address=socket.destination.address,
            i_sink_dst_port=socket.destination.port,
            i_sink_length=socket.length,
        )
        return m


@functools.cache
def generate_verilog(hertz: float) -> str:
    """Return the Verilog of LiteEth's UDP/IP core, for a system clock of `hertz`.

    LiteEth's stock generator uses one UDP port number for both ends, which would force that port on
    the host. This function assembles the core from LiteEth's classes instead.

    Raises `NotSupported` if LiteEth is not installed.
    """
    try:
        import migen
        from liteeth.core import LiteEthUDPIPCore
        from liteeth.phy.ecp5rgmii import LiteEthPHYRGMII
        from litex.build.lattice import LatticePlatform
        from litex.build.lattice.common import lattice_ecp5_trellis_special_overrides as cells
        from litex.gen.fhdl.verilog import convert
    except ModuleNotFoundError as error:
        raise NotSupported(f"Ethernet needs {error.name}: {suggest_install('ethernet')}") from None

    widths = {name: width for name, (width, _) in PINS.items()} | {"own_mac": 48, "own_ip": 32}
    ports = {name: migen.Signal(width, name_override=name) for name, width in widths.items()}
    top, clocks = migen.Module(), SimpleNamespace(rx=ports["rx_clk"], tx=ports["tx_clk"])
    top.clock_domains.cd_sys = system = migen.ClockDomain("sys")
    top.submodules.phy = phy = LiteEthPHYRGMII(
        clocks, SimpleNamespace(**ports), tx_delay=TX_DELAY, rx_delay=RX_DELAY
    )
    top.submodules.core = core = LiteEthUDPIPCore(
        phy,
        mac_address=ports["own_mac"],
        ip_address=ports["own_ip"],
        clk_freq=int(hertz),
        dw=BEAT_BITS,
        with_icmp=False,  # see `_add_ping`
        with_ip_broadcast=False,  # else it takes datagrams for any address
        with_sys_datapath=True,  # so that little logic needs the 125 MHz of the pins
    )
    _add_ping(top, core.ip, ports["own_ip"])
    socket = core.udp.crossbar.get_port(datagrams.PORT, dw=BEAT_BITS)
    top.comb += [
        socket.sink.src_port.eq(datagrams.PORT),
        socket.sink.last_be.eq(socket.sink.last << BEAT_BITS // 8 - 1),
    ]
    for side, own in (("source", ["src_port"]), ("sink", ["dst_port", "length"])):
        for member in ("valid", "ready", "data", "last", "ip_address", *own):
            name = f"{side}_{member}"
            ports[name] = getattr(getattr(socket, side), member)
            ports[name].name_override = name
    platform = LatticePlatform("LFE5U", [], toolchain="trellis")
    ios = {system.clk, system.rst, *ports.values()}
    text = convert(top.get_fragment(), ios, MODULE, platform, cells, regs_init=True).main_source
    # Comments hold the date, and equal sources must give equal builds.
    return re.sub(r"^//.*\n", "", text, flags=re.MULTILINE)


def _add_ping(top: Any, ip: Any, address: Any) -> None:
    """Make the board answer pings: add LiteEth's ICMP responder to the Migen module `top`.

    A pipeline register precedes the responder. Without it, the responder's ready signal would run
    combinationally back through all the receive logic, and limit the clock rate.
    """
    from liteeth.common import icmp_protocol
    from liteeth.core import icmp
    from litex.soc.interconnect import stream

    port = ip.crossbar.get_port(icmp_protocol, BEAT_BITS)
    stages = {
        "ping_buffer": stream.Buffer(port.source.description, pipe_ready=True),
        "ping_rx": icmp.LiteEthICMPRX(address, BEAT_BITS),
        "ping_echo": icmp.LiteEthICMPEcho(BEAT_BITS),
        "ping_tx": icmp.LiteEthICMPTX(address, BEAT_BITS),
    }
    for name, stage in stages.items():
        setattr(top.submodules, name, stage)
    top.submodules += stream.Pipeline(port.source, *stages.values(), port.sink)
