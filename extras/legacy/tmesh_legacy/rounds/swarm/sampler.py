"""Records metrics and snapshots during a simulation of the protocol *rounds*."""

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.simulation.network import Partition
from tmesh_legacy.rounds.swarm import metrics
from tmesh_legacy.rounds.swarm.result import Snapshot
from tmesh_legacy.rounds.swarm.world import RoundsSwarm


class Sampler:
    """Records the course of a simulation of the protocol *rounds*, for the run's `Result`.

    Each sample adds the honest agents' metrics to `history`, and all agents' states to `snapshots`.
    Both cover only the run's first decision. `glued` gets an entry when a network partition ends:
    the numbers of decisions on which its sides agree, conflict, or are still undecided.
    """

    def __init__(self, swarm: RoundsSwarm) -> None:
        self._swarm = swarm
        self._drawn: dict[int, tuple[int, ...]] = {}
        self.history: list[dict[str, float]] = []
        self.snapshots: list[Snapshot] = []
        self.glued: list[dict[str, int]] = []

    def take_sample(self) -> dict[str, float]:
        """Record the swarm's present state, and return its metrics, as appended to `history`."""
        swarm, simulation = self._swarm, self._swarm.simulation
        opinions, first = swarm.read_opinions(0), swarm.decisions[0].id
        decided = [agent for agent, decision in simulation.decided if decision == first]
        proven = [author for agent, author in simulation.exposed if not swarm.byzantine[agent]]
        masks = (np.isin(np.arange(len(opinions)), agents) for agents in (decided, proven))
        self.snapshots.append(Snapshot(swarm.network.now, opinions, *masks))
        self.history.append(self._measure_row(opinions))
        return self.history[-1]

    def compare_sides(self, partition: Partition) -> None:
        """Record whether the sides of a network partition settled on the same outcomes.

        Each decision counts as agreed, conflicting or still open, judging by honest agents only.
        The three counts are appended to the list `glued`.
        """
        swarm, counts = self._swarm, {"agreed": 0, "conflicting": 0, "open": 0}
        sides = [set(group) for group in partition.groups]
        sides.append(set(range(swarm.scenario.agents)).difference(*sides))
        for place in range(len(swarm.decisions)):
            outcomes_by_side = []
            for side in sides:
                states = (swarm.find_deliberation(a, place) for a in side & set(swarm.honest))
                if outcomes := {state.outcome for state in states if state is not None}:
                    outcomes_by_side.append(outcomes - {None})
            if len(set().union(*outcomes_by_side)) > 1:
                counts["conflicting"] += 1
            else:
                counts["agreed" if outcomes_by_side and all(outcomes_by_side) else "open"] += 1
        self.glued.append(counts)

    def read_links(self) -> dict[tuple[int, int], float]:
        """Return, for each link (i, j), the opinion that agent i last heard from agent j.

        The links are those in use between honest agents, with i < j. The opinion is the one at the
        root branching of the run's first decision.

        Agent i may hold no statement of j: none has arrived yet, or i discarded them after getting
        its certificate. The current opinion of j is then returned instead.
        """
        swarm, heard = self._swarm, dict[tuple[int, int], float]()
        opinions, unit = swarm.read_opinions(0), swarm.genesis.rules.one
        for agent in swarm.honest:
            state = swarm.find_deliberation(agent, 0)
            if state is None:
                continue
            if state.starts:  # an agent that restarts with its certificate draws no links
                self._drawn[agent] = state.neighbours
            for other in self._drawn.get(agent, ()):
                if agent < other and not swarm.byzantine[other]:
                    last = state.stage.history.last(other) if state.stage else None
                    z = last.statement.opinions.z[0] / unit if last else opinions[other]
                    heard[agent, other] = z
        return heard

    def _measure_row(self, opinions: FloatArray) -> dict[str, float]:
        swarm, rules, heard = self._swarm, self._swarm.genesis.rules, self.read_links()
        honest = opinions[swarm.honest_members[0]]
        units = (honest * rules.one).astype(np.int64)
        states = [s for a in swarm.honest if (s := swarm.find_deliberation(a, 0)) is not None]
        excluded = (swarm.simulation.agents[agent].excluded for agent in swarm.honest)
        settled = float(np.mean([state.settled for state in states])) if states else 0.0
        return {
            "time": swarm.network.now,
            "rounds": float(np.mean(swarm.simulation.statements, where=swarm.honest_members[0])),
            "entropy": float(metrics.entropies(units, rules.f).mean()),
            "agreement": metrics.agreement(honest),
            "consistency_radius": metrics.consistency_radius(opinions, list(heard)),
            "obstruction": metrics.obstruction(opinions, np.array([*heard.values()]), list(heard)),
            "settled": settled,
            "collapsed": settled,  # its name in the first release
            "decided": swarm.measure_progress(),
            "epoch": float(max((state.epoch for state in states), default=1)),
            "generation": float(max(mask.bit_count() for mask in excluded)),
        }
