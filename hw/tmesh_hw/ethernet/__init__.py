"""The link to the host over Gigabit Ethernet: datagrams, and LiteEth's UDP core."""

from .link import BoardDatagramLink, EthernetEngine
from .udp_core import UdpCore

__all__ = ["BoardDatagramLink", "EthernetEngine", "UdpCore"]
