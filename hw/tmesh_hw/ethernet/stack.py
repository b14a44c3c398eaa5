"""The parts of LiteEth that make a board's network stack, and the Migen logic between them.

The board only answers, so it sends each packet to the MAC address that the request came from. It
needs no ARP table, and never waits for another host. Nothing here stalls the receiver either:
Ethernet cannot pause, so a request that finds no room is dropped whole.

Each function adds its logic to the Migen module `top`, and imports LiteEth, which is optional.
Migen names a signal after its variable, so each needs an assignment of its own.
"""

from types import SimpleNamespace
from typing import Any

from tmesh.core.isa import datagrams
from tmesh_hw.ethernet.layouts import BEAT_BITS

#: The most bytes of data in a ping that the board answers.
LONGEST_PING = 128

#: The most ARP requests, and the most pings, that wait for the transmitter.
BACKLOG = 2

#: The byte that ends a preamble.
_START_OF_FRAME = 0xD5

_BEAT_BYTES = BEAT_BITS // 8

#: LiteEth's mark for a last beat whose bytes are all valid.
_FULL_BEAT = 1 << _BEAT_BYTES - 1


def add_stack(top: Any, phy: Any, own_mac: Any, own_ip: Any) -> dict[str, Any]:
    """Add MAC, ARP, IP, ping and one UDP socket behind `phy`, and return their signals by name."""
    import migen
    from liteeth import common
    from liteeth.core.ip import LiteEthIP
    from liteeth.core.udp import LiteEthUDP
    from liteeth.mac import LiteEthMAC
    from litex.soc.interconnect import stream

    _align_frames(top, phy)
    # With the datapath in the system clock, little logic needs the 125 MHz of the pins.
    top.submodules.mac = mac = LiteEthMAC(
        phy, BEAT_BITS, with_sys_datapath=True, tx_cdc_buffered=True, rx_cdc_buffered=True
    )
    table = SimpleNamespace(
        request=stream.Endpoint(common.arp_table_request_layout),
        response=stream.Endpoint(common.arp_table_response_layout),
    )
    # With broadcasts, LiteEth would take packets for any address.
    top.submodules.ip = ip = LiteEthIP(
        mac, own_mac, own_ip, table, with_broadcast=False, dw=BEAT_BITS
    )
    top.submodules.udp = udp = LiteEthUDP(ip, own_ip, BEAT_BITS)
    socket = udp.crossbar.get_port(datagrams.PORT, dw=BEAT_BITS)
    sender = mac.depacketizer.source.sender_mac
    receiver = migen.Signal(48)
    _answer_arp(top, mac, own_mac, own_ip)
    pinger = _answer_pings(top, ip, own_ip, sender)
    is_ping = ip.tx.buffer.source.protocol == common.icmp_protocol
    top.comb += [
        table.request.ready.eq(1),
        table.response.valid.eq(1),
        table.response.mac_address.eq(migen.Mux(is_ping, pinger, receiver)),
        socket.sink.src_port.eq(datagrams.PORT),
        socket.sink.last_be.eq(migen.Mux(socket.sink.last, _FULL_BEAT, 0)),
    ]
    signals = {"source_mac": sender, "sink_mac": receiver, "receiving": mac.core.source.valid}
    for side, own in (("source", ["src_port"]), ("sink", ["dst_port", "length"])):
        for member in ("valid", "ready", "data", "last", "ip_address", *own):
            signals[f"{side}_{member}"] = getattr(getattr(socket, side), member)
    return signals


def _align_frames(top: Any, phy: Any) -> None:
    """Cut the preamble of each frame that `phy` receives to one beat.

    A sender's PHY may shorten a preamble, and LiteEth finds only one that ends with a beat.
    """
    import migen
    from litex.soc.interconnect import stream

    first = late = phy.source
    for _ in range(_BEAT_BYTES):
        early, late = late, stream.Endpoint(first.description)
        top.sync.eth_rx += early.connect(late, keep={"valid", "data", "last"})
    in_frame = migen.Signal()
    starts = first.valid & (first.data == _START_OF_FRAME)
    top.sync.eth_rx += in_frame.eq(starts | (in_frame & late.valid))
    phy.source = stream.Endpoint(first.description)
    top.comb += [
        late.connect(phy.source, keep={"data", "last"}),
        phy.source.valid.eq(in_frame & late.valid),
    ]


def _answer_arp(top: Any, mac: Any, own_mac: Any, own_ip: Any) -> None:
    """Answer the ARP requests for the address `own_ip`."""
    from liteeth.common import ethernet_type_arp
    from liteeth.core import arp
    from litex.soc.interconnect import stream

    port = mac.crossbar.get_port(ethernet_type_arp, dw=BEAT_BITS)
    top.submodules.arp_rx = rx = arp.LiteEthARPRX(own_mac, own_ip, BEAT_BITS)
    top.submodules.arp_tx = tx = arp.LiteEthARPTX(own_mac, own_ip, BEAT_BITS)
    top.submodules.askers = askers = stream.SyncFIFO(rx.source.description, BACKLOG)
    top.comb += [
        port.source.connect(rx.sink),
        rx.source.connect(askers.sink, keep={"ip_address", "mac_address"}),
        askers.sink.valid.eq(rx.source.valid & rx.source.request),
        askers.sink.reply.eq(1),
        askers.source.connect(tx.sink),
        tx.source.connect(port.sink),
    ]


def _answer_pings(top: Any, ip: Any, own_ip: Any, sender: Any) -> Any:
    """Answer pings, and return the MAC address for the answer that is due.

    `sender` is the MAC address of the frame that is arriving.
    """
    import migen
    from liteeth.common import icmp_protocol
    from liteeth.core import icmp
    from litex.soc.interconnect import stream

    port = ip.crossbar.get_port(icmp_protocol, BEAT_BITS)
    # Without this register, a ready signal runs through all receive logic, and limits the clock.
    top.submodules.ping_buffer = register = stream.Buffer(port.source.description, pipe_ready=True)
    top.submodules.ping_rx = rx = icmp.LiteEthICMPRX(own_ip, BEAT_BITS)
    top.submodules.ping_echo = echo = icmp.LiteEthICMPEcho(BEAT_BITS, BACKLOG * LONGEST_PING)
    top.submodules.ping_tx = tx = icmp.LiteEthICMPTX(own_ip, BEAT_BITS)
    top.submodules.pingers = pingers = stream.SyncFIFO([("mac", 48)], BACKLOG)
    top.submodules += stream.Pipeline(port.source, register, rx)
    top.submodules += stream.Pipeline(echo, tx, port.sink)

    # LiteEth's echo hangs for good once its queue overflows. So a ping enters only if it has a
    # place among the `pingers`, and is cut off where a frame is longer than its header says.
    ping, most = rx.source, LONGEST_PING // _BEAT_BYTES
    in_ping = migen.Signal()
    copying = migen.Signal()
    beats = migen.Signal(max=most)
    top.comb += [
        ping.ready.eq(1),
        pingers.sink.valid.eq(ping.valid & ~in_ping & (ping.length <= LONGEST_PING)),
        pingers.sink.mac.eq(sender),
        pingers.source.ready.eq(echo.source.valid & echo.source.ready & echo.source.last),
        ping.connect(echo.sink, omit={"valid", "ready", "last", "last_be"}),
        echo.sink.valid.eq((pingers.sink.valid & pingers.sink.ready) | (ping.valid & copying)),
        echo.sink.last.eq(ping.last | (beats == most - 1)),
        echo.sink.last_be.eq(migen.Mux(echo.sink.last, _FULL_BEAT, 0)),
    ]
    top.sync += migen.If(
        ping.valid,
        in_ping.eq(~ping.last),
        copying.eq(echo.sink.valid & ~echo.sink.last),
        beats.eq(migen.Mux(ping.last, 0, beats + 1)),
    )
    return pingers.source.mac
