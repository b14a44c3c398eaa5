"""The link to the host over Gigabit Ethernet: datagrams, and LiteEth's UDP core."""

from .link import BoardDatagramLink, DatagramEngine
from .udp_core import UdpCore

__all__ = ["BoardDatagramLink", "DatagramEngine", "UdpCore"]
