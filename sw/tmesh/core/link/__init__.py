"""The link to a board: frames over a serial port or any other stream of bytes, and over UDP."""

from tmesh.core.link.framing import Decoder, Frame, decode, encode
from tmesh.core.link.link import Link
from tmesh.core.link.serial_port import SerialTransport, Transport
from tmesh.core.link.udp import DatagramLink, UdpTransport
from tmesh.support.errors import LinkError

__all__ = [
    "DatagramLink",
    "Decoder",
    "Frame",
    "Link",
    "LinkError",
    "SerialTransport",
    "Transport",
    "UdpTransport",
    "decode",
    "encode",
]
