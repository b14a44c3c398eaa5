"""The frames of a LAN's other hosts, which a board must bear beside its own host's datagrams."""

import random
import socket
from dataclasses import dataclass
from typing import Any

import dpkt
from cocotbext.eth import GmiiFrame

from tmesh.core.isa import datagrams
from tmesh_sim.benches.ethernet_top import ADDRESS

BOARD_IP = socket.inet_aton(ADDRESS)

#: As the board derives it from its IP address.
BOARD_MAC = bytes.fromhex("0274") + BOARD_IP

EVERY_MAC = b"\xff" * 6

#: The kinds in `other_traffic` that the board must answer. It must ignore the rest.
ANSWERED = (
    "ARP for the board",
    "ARP with a trailer",
    "ping",
    "ping with a trailer",
    "ping through a router",
)


@dataclass(frozen=True)
class LanStation:
    """A computer on the LAN, which builds its frames without preamble and checksum."""

    ip: bytes

    @classmethod
    def numbered(cls, number: int) -> "LanStation":
        """Return the station whose address in the board's subnet ends with `number`."""
        return cls(BOARD_IP[:3] + bytes([number]))

    @property
    def mac(self) -> bytes:
        """The MAC address, which is like no other station's."""
        return b"\x02\x00" + self.ip

    def frame(self, kind: int, content: Any, to: bytes = BOARD_MAC) -> bytes:
        """Build a frame with the EtherType `kind`."""
        return to + self.mac + kind.to_bytes(2, "big") + bytes(content)

    def arp(self, wanted: bytes = BOARD_IP, **fields: Any) -> bytes:
        """Build an ARP request for the address `wanted`."""
        request = dpkt.arp.ARP(sha=self.mac, spa=self.ip, tpa=wanted, **fields)
        return self.frame(dpkt.ethernet.ETH_TYPE_ARP, request, EVERY_MAC)

    def packet(self, protocol: int, content: Any, to: bytes = BOARD_MAC, **fields: Any) -> bytes:
        """Build an IPv4 packet, for the board unless `fields` of its header say otherwise."""
        header = {"src": self.ip, "dst": BOARD_IP, "p": protocol} | fields
        return self.frame(dpkt.ethernet.ETH_TYPE_IP, dpkt.ip.IP(data=content, **header), to)

    def ping(self, data: bytes, kind: int = dpkt.icmp.ICMP_ECHO, **fields: Any) -> bytes:
        """Build a ping, or another `kind` of ICMP message."""
        message = dpkt.icmp.ICMP(type=kind, data=dpkt.icmp.ICMP.Echo(data=data))
        return self.packet(dpkt.ip.IP_PROTO_ICMP, message, **fields)

    def udp(self, data: bytes, port: int = datagrams.PORT, sport: int = 9, **fields: Any) -> bytes:
        """Build a UDP datagram for `port`."""
        datagram = dpkt.udp.UDP(sport=sport, dport=port, ulen=8 + len(data), data=data)
        return self.packet(dpkt.ip.IP_PROTO_UDP, datagram, **fields)


def other_traffic(sender: LanStation, rng: random.Random) -> dict[str, GmiiFrame]:
    """Return one frame of each kind by name, with random contents and lengths."""
    short, medium = rng.randbytes(rng.randrange(40)), rng.randbytes(rng.randrange(129, 260))
    neighbour, far = LanStation.numbered(254).ip, socket.inet_aton("198.51.100.1")
    mdns: dict[str, Any] = {
        "to": bytes.fromhex("01005e0000fb"),
        "dst": socket.inet_aton("224.0.0.251"),
    }
    alert: dict[str, Any] = {"hl": 6, "opts": bytes.fromhex("94040000")}
    frames = {
        "ARP for the board": sender.arp(),
        "ARP with a trailer": sender.arp() + medium,
        "ARP for a neighbour": sender.arp(neighbour),
        "gratuitous ARP": sender.arp(sender.ip),
        "ARP reply": sender.arp(op=dpkt.arp.ARP_OP_REPLY),
        "ping": sender.ping(rng.randbytes(rng.randrange(129))),
        "ping with a trailer": sender.ping(short) + medium + medium,
        "ping through a router": sender.ping(short, src=far),
        "ping for a neighbour": sender.ping(short, dst=neighbour),
        "large ping": sender.ping(medium),
        "ping with IP options": sender.ping(short, **alert),
        "ping with a bad IP checksum": sender.ping(short, sum=0xFFFF),
        "port unreachable": sender.ping(short, dpkt.icmp.ICMP_UNREACH),
        "first fragment": sender.ping(bytes(1472), mf=1),
        "last fragment": sender.packet(dpkt.ip.IP_PROTO_UDP, short[:9], offset=185),
        "DHCP": sender.udp(medium, 67, to=EVERY_MAC, src=bytes(4), dst=b"\xff" * 4),
        "multicast DNS": sender.udp(medium, 5353, **mdns),
        "another port": sender.udp(short, 53),
        "empty datagram": sender.udp(b""),
        "foreign datagram": sender.udp(rng.choice([short, medium])),
        "TCP": sender.packet(dpkt.ip.IP_PROTO_TCP, dpkt.tcp.TCP(dport=datagrams.PORT)),
        "IPv6": sender.frame(0x86DD, b"\x60" + medium, bytes.fromhex("333300000001")),
        "LLDP": sender.frame(0x88CC, medium, bytes.fromhex("0180c200000e")),
        "spanning tree": sender.frame(
            38, b"\x42\x42\x03" + bytes(35), bytes.fromhex("0180c2000000")
        ),
        "VLAN": sender.frame(0x8100, b"\x00\x05" + sender.ping(short)[12:]),
        "bad frame checksum": sender.udp(medium),
    }
    sent = {name: GmiiFrame.from_payload(frame) for name, frame in frames.items()}
    sent["bad frame checksum"].data[-1] ^= 1
    return sent
