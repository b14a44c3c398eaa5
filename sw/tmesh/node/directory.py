"""The directory of a swarm's nodes, numbered by stations that outlast changes of members."""

from tmesh.node.members import Swarm
from tmesh.support.errors import InvalidInput


class Directory:
    """A node's address book: the cards and station numbers of all nodes that it talks to.

    These are the present members, and former members whose seals may still be needed. `public` is
    this node's public key; `InvalidInput` is raised if it belongs to neither group.

    Station numbers follow the order in which nodes joined. These numbers and the links' encryption
    keys stay the same when members change. A node that missed a change can therefore still be
    reached and told of it.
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
