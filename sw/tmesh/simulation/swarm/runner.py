"""`tmesh.run`: simulate one scenario with one seed, and return its result."""

import contextlib
import gc
import itertools
from collections.abc import Callable, Iterator
from typing import Any

from tmesh.core.devices import Device, choose_config, open_device
from tmesh.legacy.rounds.swarm.result import Result
from tmesh.legacy.rounds.swarm.sampler import Sampler
from tmesh.legacy.rounds.swarm.summary import summarise_run
from tmesh.legacy.rounds.swarm.world import RoundsSwarm
from tmesh.simulation.swarm.limits import check_message_limits
from tmesh.simulation.swarm.scenario import Scenario
from tmesh.simulation.swarm.world import SectionWorld
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, NotSupported

#: Allocations between two garbage collections. Statements and votes live as long as their run, so
#: with Python's 700 the collections take long and free little.
COLLECT_AFTER = 20_000


def run(
    scenario: Scenario,
    device: Device | None = None,
    seed: int = 0,
    progress: Callable[[dict[str, float]], object] | None = None,
) -> Any:
    """Simulate `scenario` on `device`, by default the one it names. Equal seeds give equal runs.

    A scenario with a `question` runs the protocol *sections*, and returns a `SectionResult`. Any
    other runs the protocol *rounds*, and returns a `Result`.

    The run ends when all honest agents hold a final certificate for each of their decisions, or
    when the scenario's time limit is reached. `progress` is called with each new row of the
    result's `history`. If it returns true, the run ends there.

    A scenario may list `subsets`: groups of agents that decide among themselves. Raises
    `InvalidInput` if such a group has no honest agent, or if a static mesh does not connect it.

    Raises `NotSupported` if the device computes in floating point. It is also raised if the device
    and the scenario differ in the setting `arithmetic`, the version of the fixed-point algorithms.
    """
    seed = checks.seed("seed", seed)
    if not isinstance(scenario, Scenario):
        raise InvalidInput(f"scenario must be a Scenario, not {type(scenario).__name__}")
    if not isinstance(device, Device | None):
        raise InvalidInput(f"device must be an open device, not {type(device).__name__}")
    check_message_limits(scenario)
    if device is None:
        config = choose_config(scenario.device, scenario.config, scenario.arithmetic)
        with open_device(scenario.device, config) as opened:
            return run(scenario, opened, seed, progress)
    if device.info.arithmetic == "float64":
        raise NotSupported(f"{device.info.device}: agents sign the bits of exact devices")
    with collect_seldom():
        world = World if scenario.question is None else SectionWorld
        return world(scenario, device, seed).run(progress)


@contextlib.contextmanager
def collect_seldom() -> Iterator[None]:
    """Make Python's garbage collector run less often inside a `with` block, for speed."""
    before = gc.get_threshold()
    if before[0]:  # a user may have switched collections off
        gc.set_threshold(max(COLLECT_AFTER, before[0]), *before[1:])
    try:
        yield
    finally:
        gc.set_threshold(*before)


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
