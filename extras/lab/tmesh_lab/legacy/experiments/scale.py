"""`tmesh measure scale`: time and memory of simulating *rounds* as swarms grow.

It uses the round model, which simulates whole rounds instead of single messages.
"""

import dataclasses
import time
from collections.abc import Iterator, Sequence
from typing import Any

from tmesh.cli.report.watch import peak_memory
from tmesh.simulation.network import Topology
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import SimulationError
from tmesh_legacy.rounds.model.course import decide

#: Agents of a swarm. In ascending order: the peak of memory is that of the largest so far.
AGENTS = (250, 1_000, 4_000)


@dataclasses.dataclass(frozen=True)
class ScalePoint:
    """The cost of simulating a swarm of one size: processor seconds, and peak memory in bytes."""

    agents: int
    rounds: int
    seconds: float
    memory: int


def points(agents: Sequence[int], rounds: int, seed: int) -> Iterator[ScalePoint]:
    """Yield the time and memory to simulate `rounds` rounds, for each swarm size in `agents`.

    The agents start without any preference. None of them then settles on an outcome and stops
    early, so every round has the full load.
    """
    for count in agents:
        scenario = Scenario(
            agents=count,
            rules={"k": 20},
            confidence=0.0,
            noise=0.0,
            topology=Topology(kind="complete"),
        )
        start = time.process_time()
        end = decide(scenario, seed, rounds)
        seconds = time.process_time() - start
        if end.settled or end.rounds != rounds:
            raise SimulationError("agents settled, so not all of them took part in all rounds")
        yield ScalePoint(count, rounds, seconds, peak_memory())


def report(agents: Sequence[int], rounds: int, seed: int) -> list[dict[str, Any]]:
    """Measure the simulator's time and memory for each swarm size; print and return the rows."""
    print("| agents | rounds | processor seconds | µs per agent and round | peak, MB |")
    print("|--:|--:|--:|--:|--:|")
    rows = []
    for p in points(agents, rounds, seed):
        rows.append(dataclasses.asdict(p))
        each = p.seconds / p.agents / p.rounds * 1e6
        figures = f"{p.seconds:,.1f} | {each:.0f} | {p.memory / 1e6:,.0f}"
        print(f"| {p.agents:,} | {p.rounds} | {figures} |", flush=True)
    return rows
