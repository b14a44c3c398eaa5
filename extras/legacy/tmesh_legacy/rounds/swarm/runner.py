"""Runs a simulated swarm of *rounds* to its end."""

import itertools
from collections.abc import Callable

from tmesh_legacy.rounds.swarm.result import Result
from tmesh_legacy.rounds.swarm.sampler import Sampler
from tmesh_legacy.rounds.swarm.summary import summarise_run
from tmesh_legacy.rounds.swarm.world import RoundsSwarm


class World(RoundsSwarm):
    """Runs a simulated swarm of the protocol *rounds* through all decisions of its scenario."""

    def run(self, progress: Callable[[dict[str, float]], object] | None) -> Result:
        """Simulate until all honest agents hold all certificates, or the scenario's time is up.

        The callback `progress` gets each new row of the history, and returns true to stop early.
        """
        simulation, scenario, sampler = self.simulation, self.scenario, Sampler(self)
        cycles_before = self.device.cycles or 0
        unopened = [itertools.compress(self.decisions, mask) for mask in self.roster.members.T]

        def open_decisions(agent: int) -> None:
            for decision in itertools.islice(unopened[agent], 1 if scenario.successive else None):
                simulation.act(agent, simulation.agents[agent].open(decision))

        for agent, machine in enumerate(simulation.agents):
            simulation.act(agent, machine.start())
            open_decisions(agent)
        unhealed = sorted(scenario.partitions, key=lambda partition: partition.end)
        next_sample = 0.0
        while simulation.step(scenario.seconds):
            if scenario.successive:
                for agent, _ in simulation.take_decided():
                    open_decisions(agent)
            while unhealed and self.network.now >= unhealed[0].end:
                sampler.compare_sides(unhealed.pop(0))
            if self.network.now >= next_sample:
                row, next_sample = sampler.take_sample(), self.network.now + self.genesis.rules.beat
                if progress is not None and progress(row):
                    break
            if self.measure_progress() == 1:
                break
        sampler.take_sample()
        cycles = None if self.device.cycles is None else self.device.cycles - cycles_before
        return summarise_run(self, sampler, cycles)
