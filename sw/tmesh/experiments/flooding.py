"""*Sections* with flooding instead of subscriptions, to measure how much its relaying saves."""

from tmesh.sections import SectionAgent, SectionEffect
from tmesh.sections.message import Gossip
from tmesh.swarm.section_world import SectionWorld


class FloodingAgent(SectionAgent):
    """Treats every neighbour as subscribed to every author.

    It forwards each item to all neighbours that have not listed it. It expects well-formed
    messages, so it is for experiments alone.
    """

    def receive(self, message: bytes, source: int) -> list[SectionEffect]:
        agents = len(self.genesis.keys)
        gossip = Gossip.decode(message, agents)._replace(subscribed=(1 << agents) - 1, unrouted=0)
        return super().receive(gossip.encode(), source)


class FloodingWorld(SectionWorld):
    """A run whose honest agents flood."""

    agent_class = FloodingAgent
