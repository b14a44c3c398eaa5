"""The link to a board: frames over a serial port or any other stream of bytes, and over UDP."""

from tmesh.errors import LinkError
from tmesh.link.framing import Decoder, Frame, decode, encode
from tmesh.link.link import Link
from tmesh.link.serial_port import SerialTransport, Transport
from tmesh.link.udp import DatagramLink, UdpTransport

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
