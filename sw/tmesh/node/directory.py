"""The directory of a swarm's nodes, numbered by stations that outlast changes of members."""

from tmesh.errors import InvalidInput
from tmesh.node.members import Swarm


class Directory:
    """The nodes that the owner of the key `public` talks to: members, and leavers with seals.

    A node's *station* is its place in the order in which keys joined. Stations and link keys stay
    the same across geneses of *sections*, so a node that missed a change can still be told of it.
    Raises `InvalidInput` if the key is neither a member's nor a leaver's.
    """

    def __init__(self, swarm: Swarm, public: bytes) -> None:
        earlier = swarm.earlier[swarm.root_generation :]
        keys = [key for old in earlier for key in old.keys] + [card.key for card in swarm.members]
        stations = {key: station for station, key in enumerate(dict.fromkeys(keys))}
        # The whole swarm needs its seals to change again, but a team may still lack older ones.
        cards = [
            old.members[agent]
            for old in earlier
            for team in (old.sections.teams if old.sections else ())
            for agent in team.agents
        ]
        cards += (*earlier[-1].members, *swarm.members) if earlier else swarm.members
        #: The id that the keys of all links depend on.
        self.network_id = swarm.geneses[swarm.root_generation].id
        #: The cards by station.
        self.cards = {stations[card.key]: card for card in cards}
        #: The station of each agent number; `agents` maps stations back to agent numbers.
        self.stations = [stations[card.key] for card in swarm.members]
        self.agents = {station: agent for agent, station in enumerate(self.stations)}
        self.me = stations.get(public.hex(), -1)
        if self.me not in self.cards:
            raise InvalidInput(f"swarm: none of its {len(swarm.members)} members has this key")
