"""The simulated network: its channels, meshes and partitions, and the delivery of messages."""

from tmesh.network.channel import PROFILES, Channel, GilbertElliott, Medium, RadioChannel
from tmesh.network.network import Network, Partition
from tmesh.network.radio_network import RadioNetwork
from tmesh.network.topology import Mesh, Topology

__all__ = [
    "PROFILES",
    "Channel",
    "GilbertElliott",
    "Medium",
    "Mesh",
    "Network",
    "Partition",
    "RadioChannel",
    "RadioNetwork",
    "Topology",
]
