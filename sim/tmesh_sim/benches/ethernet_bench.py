"""A cocotb bench in which a simulated host talks to the board's Ethernet (RGMII) pins.

cocotbext-eth models the PHY, and dpkt builds the ARP, IP and UDP packets. The host runs the real
`DatagramLink`, in a thread beside the simulation.
"""

import itertools
import random
import socket
import warnings
from collections.abc import Container
from typing import Any

import cocotb
import dpkt
import numpy as np
from cocotb.clock import Clock
from cocotb.simtime import get_sim_time
from cocotb.task import bridge, resume
from cocotb.triggers import Timer, with_timeout
from cocotbext.eth import GmiiFrame, RgmiiSink, RgmiiSource

from tmesh.core.isa import datagrams
from tmesh.core.link import DatagramLink
from tmesh_hw.ethernet.udp_core import TX_DELAY
from tmesh_sim.bad_wire import looped_back, packets
from tmesh_sim.benches.ethernet_top import ADDRESS, CONFIG

# cocotbext-eth 0.1.28 makes calls that cocotb 2 renames.
warnings.filterwarnings("ignore", category=DeprecationWarning, module=r"cocotbext\.")

BOARD_IP, HOST_IP = socket.inet_aton(ADDRESS), socket.inet_aton("192.0.2.7")
HOST_MAC, HOST_PORT = bytes.fromhex("020000000007"), 40_123


class Host:
    """A simulated computer on the board's Ethernet cable; a `link.Transport` of datagrams.

    `damaged` holds the serial numbers of the outgoing datagrams to corrupt. One bit of each is
    flipped after its Ethernet checksum has been computed.
    """

    def __init__(self, dut: Any) -> None:
        self.dut, self.board_mac = dut, b"\xff" * 6
        self.damaged: Container[int] = ()
        self._numbers, self.now = itertools.count(), 0.0
        self._source = RgmiiSource(dut.rx_data, dut.rx_ctl, dut.rx_clk)
        self._sink = RgmiiSink(dut.tx_data, dut.tx_ctl, dut.delayed_tx_clk)
        for end in (self._source, self._sink):
            end.log.setLevel("WARNING")

    async def plug_in(self) -> None:
        """Start the clocks, reset the board, and ask for its MAC address."""
        Clock(self.dut.clk, 2 * round(0.5e12 / CONFIG.clock_hz), "ps").start()
        Clock(self.dut.rx_clk, 8, "ns").start()
        cocotb.start_soon(self._delay_tx_clock())
        self.dut.rst.value = 1
        await Timer(100, "ns")
        self.dut.rst.value = 0
        await with_timeout(self.dut.rst_n.rising_edge, 10, "us")
        await Timer(200, "ns")
        self._send(dpkt.arp.ARP(sha=HOST_MAC, spa=HOST_IP, tpa=BOARD_IP))
        answer = await self.receive(5)
        assert (answer.op, answer.spa, answer.tha) == (dpkt.arp.ARP_OP_REPLY, BOARD_IP, HOST_MAC)
        self.board_mac = answer.sha

    async def _delay_tx_clock(self) -> None:
        """Generate a delayed copy of the board's Ethernet transmit clock for the simulated PHY.

        On the FPGA, a delay cell at the pin shifts this clock, but Verilator ignores that delay.
        """
        delay = Timer(round(1e12 * TX_DELAY), "ps")
        while True:
            await self.dut.tx_clk.value_change
            await delay
            self.dut.delayed_tx_clk.value = self.dut.tx_clk.value

    def _send(self, content: Any, damaged: bool = False) -> None:
        is_arp = isinstance(content, dpkt.arp.ARP)
        kind = dpkt.ethernet.ETH_TYPE_ARP if is_arp else dpkt.ethernet.ETH_TYPE_IP
        ethernet = dpkt.ethernet.Ethernet(src=HOST_MAC, dst=self.board_mac, type=kind, data=content)
        frame = GmiiFrame.from_payload(bytes(ethernet))
        frame.data[-20] ^= damaged
        self._source.send_nowait(frame)

    def send_ip(self, content: Any, to: bytes = BOARD_IP, damaged: bool = False) -> None:
        """Send a UDP datagram or an ICMP message."""
        is_udp = isinstance(content, dpkt.udp.UDP)
        protocol = dpkt.ip.IP_PROTO_UDP if is_udp else dpkt.ip.IP_PROTO_ICMP
        self._send(dpkt.ip.IP(src=HOST_IP, dst=to, p=protocol, data=content), damaged)

    async def receive(self, microseconds: float) -> Any:
        """Wait up to `microseconds` for the board's next packet; return None on a timeout.

        For an IP packet, return its payload. For an ARP reply, return the whole packet. If the
        board sends an ARP request instead, answer it and start the wait again.
        """
        await self._sink.wait(round(1000 * microseconds), "ns")
        self.now = get_sim_time("sec")
        if self._sink.empty():
            return None
        frame = self._sink.recv_nowait()
        assert frame.check_fcs()
        assert len(frame.get_payload()) >= 60
        content = dpkt.ethernet.Ethernet(bytes(frame.get_payload())).data
        if isinstance(content, dpkt.ip.IP):
            assert dpkt.in_cksum(content.pack_hdr()) == 0
            assert (content.src, content.dst) == (BOARD_IP, HOST_IP)
            return content.data
        if content.op != dpkt.arp.ARP_OP_REQUEST:
            return content
        reply = {"sha": HOST_MAC, "spa": HOST_IP, "tha": content.sha, "tpa": content.spa}
        self._send(dpkt.arp.ARP(op=dpkt.arp.ARP_OP_REPLY, **reply))
        return await self.receive(microseconds)

    def read(self) -> bytes:
        """Return the board's next datagram, or no bytes after 5 µs of simulated time."""
        if (datagram := resume(self.receive)(5)) is None:
            return b""
        assert (datagram.sport, datagram.dport) == (datagrams.PORT, HOST_PORT)
        assert datagram.ulen == 8 + len(datagram.data)
        return bytes(datagram.data)

    def write(self, data: bytes) -> None:
        """Send one UDP datagram to the board."""
        resume(self._write)(data)

    async def _write(self, data: bytes) -> None:
        udp = dpkt.udp.UDP(sport=HOST_PORT, dport=datagrams.PORT, ulen=8 + len(data), data=data)
        self.send_ip(udp, damaged=next(self._numbers) in self.damaged)

    def close(self) -> None:
        """Do nothing: the simulated cable needs no closing."""

    async def carry(self, count: int) -> float:
        """Send `count` random words to the board, and check that it echoes them.

        Returns the simulated seconds that the exchange took.
        """
        words, last = packets(np.random.default_rng(count), CONFIG.link, count)
        draw = random.Random(count).randrange
        link = DatagramLink("pins", lambda: self, CONFIG.link, 3e-4, 5e-5, lambda: self.now, draw)
        await bridge(link.connect)()
        start = self.now
        replies = await bridge(link.exchange)(words, last, count)
        np.testing.assert_array_equal(replies, looped_back(words, last))
        return self.now - start


@cocotb.test(timeout_time=1, timeout_unit="ms")
async def the_board_answers_pings_at_its_own_address_only(dut: Any) -> None:
    host = Host(dut)
    await host.plug_in()
    for number, address in enumerate((socket.inet_aton("192.0.2.51"), BOARD_IP)):
        echo = dpkt.icmp.ICMP.Echo(id=1, seq=number, data=bytes(range(56)))
        host.send_ip(dpkt.icmp.ICMP(type=dpkt.icmp.ICMP_ECHO, data=echo), address)
    answer = await host.receive(10)
    assert (answer.type, bytes(answer.data)) == (dpkt.icmp.ICMP_ECHOREPLY, bytes(echo))


@cocotb.test(timeout_time=1, timeout_unit="ms")
async def pings_in_a_row_are_answered_unless_they_are_too_long(dut: Any) -> None:
    host = Host(dut)
    await host.plug_in()
    # One ping first: the host's ARP reply must not wait behind pings that need it.
    for sizes in ((56,), (56, 200, 32, 120)):
        echoes = [dpkt.icmp.ICMP.Echo(seq=size, data=bytes(range(size))) for size in sizes]
        for echo in echoes:
            host.send_ip(dpkt.icmp.ICMP(type=dpkt.icmp.ICMP_ECHO, data=echo))
        for echo in (echo for echo in echoes if len(echo.data) <= 128):
            assert bytes((await host.receive(10)).data) == bytes(echo)


@cocotb.test(timeout_time=2, timeout_unit="ms")
async def full_datagrams_pass_at_the_rate_of_the_wire(dut: Any) -> None:
    """Check that the board echoes ten full datagrams in less time than twelve take on the wire.

    Sending the ten takes ten datagram times, and the last echo takes one more. That leaves less
    than one datagram time for the board's latency.
    """
    host, count = Host(dut), 10
    await host.plug_in()
    seconds = await host.carry(count * datagrams.words_per_datagram(CONFIG.link))
    on_wire = datagrams.PAYLOAD + datagrams.HEADER.itemsize + 4 + datagrams.WIRE_OVERHEAD
    dut._log.info(f"{seconds * datagrams.WIRE_RATE / on_wire:.2f} datagrams' time for {count}")
    assert seconds < (count + 2) * on_wire / datagrams.WIRE_RATE


@cocotb.test(timeout_time=2, timeout_unit="ms")
async def a_damaged_frame_and_foreign_datagrams_change_no_word(dut: Any) -> None:
    host = Host(dut)
    await host.plug_in()
    for size, port in itertools.product((1, 7, 48, 201), (datagrams.PORT, 53)):
        host.send_ip(dpkt.udp.UDP(sport=9, dport=port, ulen=8 + size, data=bytes([1]) * size))
    host.damaged = (2,)
    await host.carry(400)
