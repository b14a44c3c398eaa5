"""The directory of a swarm's nodes, numbered by stations that outlast changes of members."""

from tmesh.errors import InvalidInput
from tmesh.node.members import Swarm


class Directory:
    """The cards and station numbers of the nodes that one node exchanges messages with.

    These are the present members, and former members whose seals may still be needed. `public` is
    this node's public key; `InvalidInput` is raised if it belongs to neither group.

    Stations number the nodes in the order in which they joined. In the protocol *sections*,
    stations and link keys survive a change of members. So a node that missed a change can still be
    told of it.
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
