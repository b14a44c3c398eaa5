"""The heartbeats from which simulated agents on a radio learn their links, as nodes do."""

import dataclasses
import random
from collections.abc import Iterator, Mapping, Sequence

from tmesh.consensus.sections import SectionAgent, SectionEffect
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.node.network.exchange import SILENCE
from tmesh.node.network.link_meter import PROBE_WINDOW, LinkMeter
from tmesh.simulation.network import RadioNetwork


@dataclasses.dataclass
class _View:
    """One agent's knowledge of the mesh."""

    meter: LinkMeter = dataclasses.field(default_factory=LinkMeter)
    #: The last list that arrived from each neighbour, and the last time of contact.
    lists: dict[int, int] = dataclasses.field(default_factory=dict)
    contacts: dict[int, float] = dataclasses.field(default_factory=dict)
    #: The bitmasks of all neighbours, and of the good ones, as of the agent's last heartbeat.
    neighbours: int = 0
    good: int = 0


class Heartbeats:
    """Lets each agent broadcast a probe and its list of good neighbours, once a second.

    A link loses heartbeats like frames, but they take no airtime, and ignore partitions. They
    start `PROBE_WINDOW` seconds before the run, and continue only if the mesh can change.
    `false_lists` has the bitmask that each liar sends instead of its list.
    """

    def __init__(self, network: RadioNetwork, false_lists: Mapping[int, int], seed: int) -> None:
        self._network = network
        self._false_lists = false_lists
        self._rng = random.Random(f"heartbeats {seed}")
        agents = network.mesh.agents
        self._views = [_View() for _ in range(agents)]
        self._senders = self._rng.sample(range(agents), agents)
        self._sent = -PROBE_WINDOW * agents
        while self._sent < 0:
            self._send_next()

    def introduce(self, agent: SectionAgent) -> list[SectionEffect]:
        """Tell an agent its neighbours and their lists, and return its effects."""
        self._pass_lists(agent)
        return agent.connect(self._views[agent.me].neighbours)

    def forget_probes(self, agent: int) -> None:
        """Drop the measurements of an agent that restarts. Its neighbours resend their lists."""
        view = self._views[agent]
        view.meter = LinkMeter()
        view.good = view.neighbours

    def advance(self, agents: Sequence[SectionAgent]) -> Iterator[tuple[int, list[SectionEffect]]]:
        """Send the due heartbeats. Yield each agent whose neighbours changed, with its effects."""
        while self._network.mesh.can_change and self._sent < self._network.now * len(agents):
            sender, has_changed = self._send_next()
            if has_changed:
                yield sender, self.introduce(agents[sender])
            else:
                self._pass_lists(agents[sender])

    def _pass_lists(self, agent: SectionAgent) -> None:
        view = self._views[agent.me]
        for author, listed in (view.lists | {agent.me: view.good}).items():
            agent.note_neighbours(author, listed)

    def _send_next(self) -> tuple[int, bool]:
        """Send one heartbeat. Return its sender, and whether that one's neighbours have changed."""
        now = self._sent / len(self._senders)
        sender = self._senders[self._sent % len(self._senders)]
        self._sent += 1

        own = self._views[sender]
        earlier = own.neighbours
        own.contacts = {agent: at for agent, at in own.contacts.items() if now - at <= SILENCE}
        own.neighbours = bitmap(own.contacts)
        own.good = own.meter.select_good(own.neighbours, now)

        for receiver in self._network.mesh.neighbours[sender].tolist():
            view = self._views[receiver]
            if self._rng.random() < self._network.find_delivery(sender, receiver):
                view.meter.note_probe(sender, now)
                view.lists[sender] = self._false_lists.get(sender, own.good)
                view.contacts[sender] = now
            elif sender in view.contacts:  # a node's repeated hellos keep a weak link alive
                view.contacts[sender] = now
        return sender, own.neighbours != earlier
