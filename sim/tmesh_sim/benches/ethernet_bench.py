"""A cocotb bench of LiteEth and the link, driven at the board's Ethernet (RGMII) pins."""

import random
from typing import Any

import cocotb
import dpkt
import numpy as np
from cocotb.task import bridge
from cocotb.triggers import Timer
from cocotbext.eth import GmiiFrame

from tmesh.core.isa import datagrams
from tmesh.core.link import DatagramLink
from tmesh_sim.bad_wire import looped_back, packets
from tmesh_sim.benches.ethernet_host import EthernetHost
from tmesh_sim.benches.ethernet_top import CONFIG
from tmesh_sim.benches.lan_traffic import ANSWERED, LanStation, other_traffic

bench = cocotb.test(timeout_time=2, timeout_unit="ms")

STRANGER = LanStation.numbered(99)


async def plugged_in(dut: Any) -> EthernetHost:
    """Return a host whose board has just started."""
    host = EthernetHost(dut)
    await host.plug_in()
    return host


async def connect_link(host: EthernetHost, seed: int, patience: float = 5e-5) -> DatagramLink:
    """Start a session, in which the host resends after `patience` seconds."""
    draw = random.Random(seed).randrange
    link = DatagramLink("pins", lambda: host, CONFIG.link, 3e-4, patience, lambda: host.now, draw)
    await bridge(link.connect)()
    return link


async def open_window(host: EthernetHost) -> DatagramLink:
    """Start a session, and let its first full datagram prove the MTU."""
    link = await connect_link(host, 0)
    await carry(host, datagrams.words_per_datagram(CONFIG.link), link)
    while await host.receive(5) is not None:
        pass
    return link


async def carry(host: EthernetHost, count: int, link: DatagramLink | None = None) -> float:
    """Send `count` random words to the board, by default in a new session, and check their echo.

    Returns the simulated seconds of the exchange.
    """
    words, last = packets(np.random.default_rng(count), CONFIG.link, count)
    link = link or await connect_link(host, count)
    start = host.now
    replies = await bridge(link.exchange)(words, last, count)
    np.testing.assert_array_equal(replies, looped_back(words, last))
    return host.now - start


async def expect_echo(host: EthernetHost, data: bytes, case: object = None) -> None:
    """Check that the board's next packet for `host` answers a ping with `data`."""
    answer = await host.receive(20)
    assert answer is not None, case
    assert (answer.type, answer.data.data) == (dpkt.icmp.ICMP_ECHOREPLY, data), case
    assert dpkt.in_cksum(bytes(answer)) == 0, case


@bench
async def pings_in_a_row_are_answered_unless_they_are_too_long(dut: Any) -> None:
    host = await plugged_in(dut)
    for sizes in ((56, 200, 32, 120), (0, 1, 2, 3), (17, 18, 19, 20), (126, 127, 128, 129)):
        host.send(*(host.station.ping(bytes(range(size))) for size in sizes))
        for size in (size for size in sizes if size <= 128):
            await expect_echo(host, bytes(range(size)), size)
    assert await host.receive(5) is None


@bench
async def full_datagrams_pass_at_the_rate_of_the_wire(dut: Any) -> None:
    """Check that the board echoes ten full datagrams in less time than twelve take on the wire.

    Sending the ten takes ten datagram times, and the last echo takes one more. That leaves less
    than one datagram time for the board's latency.
    """
    host, count = await plugged_in(dut), 10
    link = await open_window(host)
    seconds = await carry(host, count * datagrams.words_per_datagram(CONFIG.link), link)
    on_wire = datagrams.PAYLOAD + datagrams.HEADER.itemsize + 4 + datagrams.WIRE_OVERHEAD
    dut._log.info(f"{seconds * datagrams.WIRE_RATE / on_wire:.2f} datagrams' time for {count}")
    assert seconds < (count + 2) * on_wire / datagrams.WIRE_RATE


@bench
async def a_damaged_frame_changes_no_word(dut: Any) -> None:
    host = await plugged_in(dut)
    host.damaged = (2,)
    await carry(host, 400)


@bench
async def each_kind_of_traffic_is_answered_or_ignored_and_costs_no_frame(dut: Any) -> None:
    host = await plugged_in(dut)
    for kind, frame in other_traffic(STRANGER, host.rng).items():
        host.overheard.clear()
        host.send(frame, host.station.ping(kind.encode()))
        await expect_echo(host, kind.encode(), kind)
        assert [frame.dst for frame in host.overheard] == [STRANGER.mac] * (kind in ANSWERED), kind


@bench
async def traffic_in_any_order_costs_no_datagram(dut: Any) -> None:
    """The host's patience is longer than its timeout, so it cannot make up for a loss."""
    host = await plugged_in(dut)
    host.crowd = 12
    host.send_other_traffic(30)
    await carry(host, 1000, await connect_link(host, 1000, patience=1.0))
    assert host.overheard


@bench
async def requests_wait_while_the_board_sends(dut: Any) -> None:
    """The board has room for two requests of each kind. The others must leave no trace."""
    host = await plugged_in(dut)
    askers = [LanStation.numbered(number) for number in range(100, 104)]
    link = await open_window(host)
    exchange = cocotb.start_soon(carry(host, datagrams.words_per_datagram(CONFIG.link), link))
    while host.source.current_frame is None or len(host.source.current_frame) < datagrams.PAYLOAD:
        await Timer(1, "us")
    await dut.tx_ctl.rising_edge  # the echo of the full datagram
    for asker in askers:
        host.send(asker.arp(), asker.ping(asker.ip * 32))
    await exchange
    while await host.receive(10) is not None:
        pass
    arps = [(f.dst, f.arp.tpa) for f in host.overheard if hasattr(f, "arp")]
    pings = [(f.dst, f.ip.dst, f.ip.icmp.data.data) for f in host.overheard if hasattr(f, "ip")]
    assert arps == [(asker.mac, asker.ip) for asker in askers[:2]]
    assert pings == [(asker.mac, asker.ip, asker.ip * 32) for asker in askers[:2]]


@bench
async def a_second_host_takes_the_board_over(dut: Any) -> None:
    host = await plugged_in(dut)
    for number in (7, 8, 9, 8):
        host.station = LanStation.numbered(number)
        await carry(host, number)


@bench
async def a_short_preamble_costs_no_frame(dut: Any) -> None:
    host = await plugged_in(dut)
    for lost in range(1, 5):
        host.send(GmiiFrame(GmiiFrame.from_payload(host.station.ping(b"\xd5" * lost)).data[lost:]))
        await expect_echo(host, b"\xd5" * lost, lost)


@bench
async def the_board_recovers_from_frames_that_break_off(dut: Any) -> None:
    """A cable is pulled at every byte of the headers. That may cost the next frame of each kind."""
    host = await plugged_in(dut)
    whole = [STRANGER.arp(), STRANGER.udp(bytes(20)), STRANGER.ping(bytes(20))]
    cut = [GmiiFrame.from_payload(frame).data[:size] for frame in whole for size in range(1, 72)]
    host.rng.shuffle(cut)
    for start in range(0, len(cut), 30):
        host.send(*map(GmiiFrame, cut[start : start + 30]), *whole, *whole)
        await host.source.wait()
        await Timer(3, "us")
        host.sink.clear()  # the answers to broken requests may be broken too
        host.send(host.station.ping(b"again"))
        await expect_echo(host, b"again", start)
    await carry(host, 10)


@bench
async def the_link_counts_as_up_only_at_a_gigabit(dut: Any) -> None:
    """Between frames, RGMII's data pins hold: full duplex, two bits of speed, link up."""
    host = await plugged_in(dut)
    for status, linked in ((0b1101, 1), (0b1100, 0), (0b1011, 0), (0b1001, 0)):
        dut.rx_data.value = status
        await Timer(100, "ns")
        assert (dut.linked.value, dut.receiving.value) == (linked, 0), bin(status)
    host.send(STRANGER.arp(STRANGER.ip))
    await dut.receiving.rising_edge
