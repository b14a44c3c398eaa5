"""Builds a simulated swarm that runs the protocol *rounds*, from a scenario."""

import random

import numpy as np

from tmesh.consensus.genesis import Genesis
from tmesh.core.devices import Device
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.simulation.network import Mesh, Network
from tmesh.simulation.network.topology import links_of
from tmesh.simulation.swarm.event_loop import KILLING
from tmesh.simulation.swarm.scenario import Scenario
from tmesh.simulation.swarm.signatures import CountingKeys
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.adversaries import Plot, kind
from tmesh_legacy.rounds.agent import Agent, Memo
from tmesh_legacy.rounds.agent.deliberation import Deliberation
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.swarm.outcomes import preferred, rival
from tmesh_legacy.rounds.swarm.roster import Roster
from tmesh_legacy.rounds.swarm.simulation import Simulation


class RoundsSwarm:
    """A simulated swarm that runs the protocol *rounds*.

    `seed` determines the random choice of the Byzantine agents, the mesh and the evidence.

    A scenario may name subsets of agents that decide among themselves. The constructor raises
    `InvalidInput` if a subset has no honest agent, or if a static mesh does not connect its agents.
    """

    def __init__(self, scenario: Scenario, device: Device, seed: int) -> None:
        self.scenario, self.device, self.seed = scenario, device, seed
        rng, size = np.random.default_rng(seed), scenario.agents
        self.kinds = scenario.kinds(rng)
        self.byzantine = np.isin(np.arange(size), list(self.kinds))
        self.honest: list[int] = np.flatnonzero(~self.byzantine).tolist()
        mesh = Mesh(scenario.topology, size, rng, scenario.edges_given())
        self.positions = mesh.positions
        self.network = Network(scenario.channel, mesh, rng, scenario.partitions)
        self.roster = Roster.of(scenario)
        _check_subsets(self.roster, self.byzantine, mesh)
        keys, self.signers = CountingKeys.simulated(size, seed)
        rules = scenario.swarm_rules(device.config.f)
        self.genesis = Genesis(keys, scenario.declared, links_of(mesh), rules)
        self.decisions = self.roster.decisions
        self._places = {decision.id: place for place, decision in enumerate(self.decisions)}
        #: By decision: the probabilities (agents, outcomes), and the mask of its honest agents.
        self.beliefs = [scenario.beliefs(rng, self.byzantine, mask) for mask in self.roster.members]
        self.honest_members = self.roster.members & ~self.byzantine
        self.preferred = np.array(list(map(preferred, self.beliefs, self.honest_members)))
        rivals = map(rival, self.beliefs, self.honest_members)
        wanted = dict(zip(self._places, rivals, strict=True))
        self.plot = Plot(sum(1 << agent for agent in self.kinds), wanted, random.Random(seed))
        self.memo = Memo(sent={})
        agents = [self._make_agent(agent, []) for agent in range(size)]
        assert isinstance(self.genesis.keys, CountingKeys)
        self.simulation = Simulation(
            agents, self.network, device, self._make_agent, self.genesis.keys
        )
        for agent in rng.choice(self.honest, scenario.kills).tolist():
            self.simulation.kill(agent, KILLING * rng.random())

    def find_deliberation(self, agent: int, place: int) -> Deliberation | None:
        """Return an agent's protocol state for the decision with index `place` in this run.

        Returns None if the agent has not started that decision yet.
        """
        return self.simulation.agents[agent].deliberations.get(self.decisions[place].id)

    def read_opinions(self, place: int) -> FloatArray:
        """Return each agent's current opinion in the decision with index `place` in this run.

        An opinion lies in [−1, 1], and its sign picks an outcome. With more than two outcomes, this
        is the opinion at the root of the binary tree of outcomes. Agents that are not members of
        the decision get NaN.
        """
        opinions = np.full(self.scenario.agents, np.nan)
        for agent in np.flatnonzero(self.roster.members[place]).tolist():
            state = self.find_deliberation(agent, place)
            opinions[agent] = 0 if state is None else state.opinions.z[0]
        return opinions / self.genesis.rules.one

    def measure_progress(self) -> float:
        """Return the share of (honest member, decision) pairs that have a certificate so far."""
        held = sum(not self.byzantine[agent] for agent, _ in self.simulation.decided)
        return held / int(np.count_nonzero(self.honest_members))

    def _make_agent(self, agent: int, records: list[bytes]) -> Agent:
        def find_evidence(decision: Decision) -> list[float]:
            return self.beliefs[self._places[decision.id]][agent].tolist()

        signer = self.signers[agent]
        if agent in self.kinds:
            return kind(self.kinds[agent])(self.genesis, signer, self.plot, find_evidence)
        return Agent(self.genesis, signer, find_evidence, memo=self.memo, records=records)


def _check_subsets(roster: Roster, byzantine: BoolArray, mesh: Mesh) -> None:
    for group in roster.groups:
        if np.all(byzantine[group.there]):
            raise InvalidInput(f"byzantine: nobody in subset {group.name!r} is honest")
        if group.name and not (mesh.topology.speed or mesh.joins(group.there)):
            raise InvalidInput(f"subsets: the mesh does not join the agents of {group.name!r}")
