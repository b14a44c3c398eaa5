"""The service that carries the agent's messages: by unicast, or as frames by multicast."""

from contextlib import AsyncExitStack, closing

from tmesh.consensus.wire.encoding import octets
from tmesh.node.host.runtime import Runtime, log
from tmesh.node.network.broadcaster import AGENT_FRAME_BYTES, Broadcaster
from tmesh.node.network.envelope import Subject
from tmesh.node.network.multicast import Multicast
from tmesh.support.errors import InvalidInput


class GossipTransport:
    """Sends and screens the agent's messages, in the way that the setting `multicast` chooses."""

    broadcaster: Broadcaster | None = None
    #: The most bytes of the agent's frames, if it broadcasts.
    frame_bytes: int | None = None

    def __init__(self, runtime: Runtime, stack: AsyncExitStack) -> None:
        self._runtime, self._directory = runtime, runtime.directory
        #: The members whose setting `multicast` differs from this node's.
        self.misfits = set[int]()
        self._logged_misfits = set[int]()
        if interface := runtime.home.settings.multicast:
            group = Multicast(interface, self._directory.network_id, self._directory.me)
            self._group, self.frame_bytes = stack.enter_context(closing(group)), AGENT_FRAME_BYTES

    def start(self) -> None:
        """Listen to the multicast group, if the node has one."""
        if self.frame_bytes is not None:
            swarm = self._directory, self._runtime.swarm.generation
            self.broadcaster = Broadcaster(self._group, self._runtime.messenger, *swarm)

    def send(self, agent: int | None, message: bytes) -> None:
        """Send a message to an agent, or for None a frame to all neighbours."""
        if agent is not None:  # with multicast, that is a Byzantine agent's frame
            subject = Subject.GOSSIP if self.broadcaster is None else Subject.FRAME
            self._runtime.send(subject, self._directory.stations[agent], message)
        elif self.broadcaster is not None:
            self.broadcaster.send_frame(message)

    def screen(self, station: int, subject: int, body: bytes) -> bool:
        """Tell whether a member's message is for the agent. Raises `InvalidInput` for a bad one."""
        agent = self._directory.agents[station]
        if (subject == Subject.GOSSIP) != (self.broadcaster is None):
            self.misfits.add(agent)
            if agent not in self._logged_misfits:
                self._logged_misfits.add(agent)
                log.warning("multicast: only one of agent %d and this node has set it", agent)
            raise InvalidInput("message: it is of the other way of relaying")
        self.misfits.discard(agent)
        if self.broadcaster is not None and subject == Subject.SENDER_KEY:
            self.broadcaster.accept_keys(station, body)
        elif subject == Subject.FRAME:
            octets("frame", body, most=AGENT_FRAME_BYTES)
        return subject != Subject.SENDER_KEY
