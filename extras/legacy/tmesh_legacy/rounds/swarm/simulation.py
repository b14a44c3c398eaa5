"""Runs agents of the protocol *rounds* in simulated time.

The agents share one device, which computes their opinion updates and audits in batches.
"""

from collections.abc import Callable, Sequence

from tmesh.core.devices import Device
from tmesh.simulation.network import Network
from tmesh.simulation.swarm.event_loop import HEADER_BYTES, EventLoop
from tmesh.simulation.swarm.signatures import CountingKeys
from tmesh_legacy.rounds.agent import Agent, Compute, Decided, Effect, Exposed, Failed, Persist
from tmesh_legacy.rounds.agent.message import parts
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.evaluator import Evaluator, Spent

__all__ = ["HEADER_BYTES", "Simulation"]


class Simulation(EventLoop[Agent]):
    """Simulates agents of the protocol *rounds* on a network, with one shared compute device.

    - statements: the number of statements that each agent made.
    - failed: the agents that found the device's results wrong, each with the reason.
    """

    def __init__(
        self,
        agents: Sequence[Agent],
        network: Network,
        device: Device,
        restore: Callable[[int, list[bytes]], Agent],
        keys: CountingKeys | None = None,
    ) -> None:
        super().__init__(agents, network, restore, keys)
        self._evaluator = Evaluator(device)
        self.statements = [0] * len(agents)
        self.failed: dict[int, str] = {}

    @property
    def spent(self) -> Spent:
        """The number of updates and audits that the device has computed, and their clock cycles."""
        return self._evaluator.spent

    def _handle_effect(self, agent: int, effect: Effect) -> None:
        match effect:
            case Compute():
                self._queue_for_device(agent, effect)
            case Persist(record):
                self.statements[agent] += Record.decode(record).kind == RecordKind.STATEMENT
            case Decided(certificate):
                self._note_decided(agent, certificate.decision.id)
            case Exposed(proof):
                self.exposed.setdefault((agent, proof.author), self.network.now)
            case Failed(reason):
                self.failed[agent] = reason

    def _evaluate(self, effects: Sequence[Compute]) -> list[list[int]]:
        return self._evaluator.results(effects)

    def _deliver(self, agent: Agent, message: bytes, source: int) -> list[Effect]:
        # Without the source, adversaries can replay messages in the name of others.
        return agent.receive(message)

    def _count_parts(self, message: bytes) -> dict[str, int]:
        return parts(message)
