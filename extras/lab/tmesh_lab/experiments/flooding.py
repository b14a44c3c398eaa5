"""A variant of the protocol *sections* in which agents forward every item to all neighbours.

Normally, an agent forwards an item only to neighbours that subscribed to its author. Comparing the
two variants shows how many bytes the subscriptions save.
"""

from tmesh.consensus.sections import SectionAgent, SectionEffect
from tmesh.consensus.sections.message import Gossip
from tmesh.simulation.swarm.world import SectionWorld


class FloodingAgent(SectionAgent):
    """An agent of *sections* that floods: it forwards each item to all neighbours that lack it.

    It does not handle malformed messages, so it is only for experiments.
    """

    def receive(self, message: bytes, source: int) -> list[SectionEffect]:
        agents = len(self.genesis.keys)
        gossip = Gossip.decode(message, agents)._replace(subscribed=(1 << agents) - 1, unrouted=0)
        return super().receive(gossip.encode(), source)


class FloodingWorld(SectionWorld):
    """A simulated swarm whose honest agents forward every item to all neighbours."""

    agent_class = FloodingAgent
