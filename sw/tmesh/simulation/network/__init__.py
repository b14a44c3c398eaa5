"""The simulated network: its channels, meshes and partitions, and the delivery of messages."""

from tmesh.simulation.network.channel import PROFILES, Channel, GilbertElliott, Medium, RadioChannel
from tmesh.simulation.network.network import Network, Partition
from tmesh.simulation.network.radio_network import RadioNetwork
from tmesh.simulation.network.topology import Mesh, Topology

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
