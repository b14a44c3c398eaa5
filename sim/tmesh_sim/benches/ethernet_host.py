"""A simulated host at the board's Ethernet (RGMII) pins, for cocotb benches.

cocotbext-eth models the PHY, and dpkt builds and parses the packets. The host's real code runs in a
thread beside the simulation.
"""

import itertools
import random
import warnings
from collections.abc import Container
from typing import Any

import cocotb
import dpkt
from cocotb.clock import Clock
from cocotb.simtime import get_sim_time
from cocotb.task import resume
from cocotb.triggers import Timer, with_timeout
from cocotbext.eth import GmiiFrame, RgmiiSink, RgmiiSource

from tmesh.core.config import CoreConfig
from tmesh.core.isa import datagrams
from tmesh.core.isa.datagrams import count_engine_cycles
from tmesh_hw.ethernet.udp_core import TX_DELAY
from tmesh_sim.benches.ethernet_top import CONFIG
from tmesh_sim.benches.lan_traffic import BOARD_IP, BOARD_MAC, LanStation, other_traffic

# cocotbext-eth 0.1.28 makes calls that cocotb 2 renames.
warnings.filterwarnings("ignore", category=DeprecationWarning, module=r"cocotbext\.")

HOST_PORT = 40_123


class EthernetHost:
    """A simulated computer on the board's Ethernet cable; a `link.Transport` of datagrams.

    - station: the computer's addresses.
    - damaged: the serial numbers of the outgoing datagrams to corrupt. One bit of each is flipped
      after its Ethernet checksum has been computed.
    - crowd: how many random frames of other stations follow each outgoing datagram.
    - overheard: the frames that the board has sent to other stations.
    """

    def __init__(self, dut: Any) -> None:
        self.dut, self.station = dut, LanStation.numbered(7)
        self.damaged: Container[int] = ()
        self.crowd, self.overheard = 0, list[Any]()
        self.rng, self._numbers, self.now = random.Random(0), itertools.count(), 0.0
        self.source = RgmiiSource(dut.rx_data, dut.rx_ctl, dut.rx_clk)
        self.sink = RgmiiSink(dut.tx_data, dut.tx_ctl, dut.delayed_tx_clk)
        for end in (self.source, self.sink):
            end.log.setLevel("WARNING")

    async def plug_in(self, config: CoreConfig = CONFIG) -> None:
        """Start the clocks, reset the board, and ask for its MAC address."""
        hertz = config.clock_hz / count_engine_cycles(config.clock_hz)
        Clock(self.dut.clk, 2 * round(0.5e12 / hertz), "ps").start()
        Clock(self.dut.rx_clk, 8, "ns").start()
        cocotb.start_soon(self._delay_tx_clock())
        self.dut.rst.value = 1
        await Timer(100, "ns")
        assert not self.dut.rst_n.value
        self.dut.rst.value = 0
        await with_timeout(self.dut.rst_n.rising_edge, 10, "us")
        await Timer(200, "ns")
        self.send(self.station.arp())
        answer = await self.receive(5)
        assert (answer.op, answer.spa, answer.sha) == (dpkt.arp.ARP_OP_REPLY, BOARD_IP, BOARD_MAC)

    async def _delay_tx_clock(self) -> None:
        """Generate a delayed copy of the board's Ethernet transmit clock for the simulated PHY.

        On the FPGA, a delay cell at the pin shifts this clock, but Verilator ignores that delay.
        """
        delay = Timer(round(1e12 * TX_DELAY), "ps")
        while True:
            await self.dut.tx_clk.value_change
            await delay
            self.dut.delayed_tx_clk.value = self.dut.tx_clk.value

    def send(self, *frames: bytes | GmiiFrame) -> None:
        """Queue `frames` for the wire. Bytes get their preamble, padding and checksum."""
        for frame in frames:
            is_bare = isinstance(frame, bytes)
            self.source.send_nowait(GmiiFrame.from_payload(frame) if is_bare else frame)

    def send_other_traffic(self, count: int) -> None:
        """Queue `count` frames of random kinds from random other stations."""
        for _ in range(count):
            kinds = other_traffic(LanStation.numbered(self.rng.randrange(100, 200)), self.rng)
            self.send(self.rng.choice(list(kinds.values())))

    async def receive(self, microseconds: float) -> Any:
        """Return the board's next packet for this host, or None after `microseconds` of silence.

        For an IP packet, return its payload. For an ARP reply, return the whole packet.
        """
        while True:
            await self.sink.wait(round(1000 * microseconds), "ns")
            self.now = get_sim_time("sec")
            if self.sink.empty():
                return None
            received = self.sink.recv_nowait()
            assert received.check_fcs()
            assert len(received.get_payload()) >= 60
            frame = dpkt.ethernet.Ethernet(bytes(received.get_payload()))
            if frame.dst == self.station.mac:
                break
            self.overheard.append(frame)
        packet = frame.data
        if isinstance(packet, dpkt.arp.ARP):
            assert (packet.tha, packet.tpa) == (self.station.mac, self.station.ip)
            return packet
        assert dpkt.in_cksum(packet.pack_hdr()) == 0
        assert (packet.src, packet.dst) == (BOARD_IP, self.station.ip)
        return packet.data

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
        frame = GmiiFrame.from_payload(self.station.udp(data, sport=HOST_PORT))
        frame.data[-20] ^= next(self._numbers) in self.damaged
        self.send(frame)
        self.send_other_traffic(self.crowd)

    def close(self) -> None:
        """Do nothing: the simulated cable needs no closing."""
