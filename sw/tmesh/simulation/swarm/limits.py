"""Size limits of a scenario, checked before a run that would exhaust time or memory."""

import math
from typing import TYPE_CHECKING, Any

from tmesh.simulation.network import Topology
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh.simulation.swarm.scenario import Scenario

#: The most agents. The simulation keeps state for each pair.
MAX_AGENTS = 1 << 14

#: Links of a mesh: all pairs of 4,096 agents. A genesis could not list many more.
MAX_LINKS = 1 << 23

MAX_KILLS, MAX_PARTITIONS, MAX_QUESTIONS = 100_000, 4096, 64

#: The ranges of a simulated flight, for all pairs and seconds. Each takes about 50 bytes.
MAX_RANGES = 1 << 24

#: The shortest step of the simulated clock, in seconds. Agents check for losses at every beat.
MIN_STEP = 1e-6

#: A large geometric mesh with this mean number of isolated agents is never connected.
_HOPELESS_ISOLATED, _LARGE_MESH = 20, 1000


def check_limits(scenario: "Scenario") -> None:
    """Raise `InvalidInput` if a scenario is too large to simulate, naming the exceeded limit."""
    agents = scenario.agents
    check_size("agents", agents, MAX_AGENTS)
    check_size("kills", scenario.kills, MAX_KILLS)
    check_size("partitions", len(scenario.partitions), MAX_PARTITIONS)
    beat = scenario.rules.get("beat", scenario.channel.mean)
    if isinstance(beat, int | float) and 0 < max(beat, scenario.channel.minimum) < MIN_STEP:
        raise InvalidInput(f"channel: its delays and the beat are below the limit of {MIN_STEP} s")
    if scenario.edges is None and scenario.topology.kind != "complete":
        _check_mesh(scenario.topology, agents)


def check_message_limits(scenario: "Scenario") -> None:
    """Raise `InvalidInput` if a fully connected mesh is too big to simulate message by message."""
    if scenario.edges is None and scenario.topology.kind == "complete":
        _check_mesh(scenario.topology, scenario.agents)


def check_question_count(question: Any) -> None:
    """Raise `InvalidInput` if a scenario chains too many questions through `[question.then]`.

    Call it before validation, which recurses once for each question.
    """
    count = 0
    while question is not None:
        count += 1
        is_table = isinstance(question, dict)
        question = question.get("then") if is_table else getattr(question, "then", None)
    check_size("questions", count, MAX_QUESTIONS)


def estimate_links(topology: Topology, agents: int) -> int:
    """Estimate the number of links in a generated mesh. For a grid, the estimate is too high."""
    degree: float = agents - 1
    if topology.kind == "geometric" and (radius := topology.radius) < 1:
        # The chance that two uniform points of the unit square are this close.
        degree *= math.pi * radius**2 - 8 / 3 * radius**3 + radius**4 / 2
    elif topology.kind == "ring":
        degree = min(degree, 2 * topology.hops)
    elif topology.kind in ("torus", "grid"):
        rows = max(size for size in range(1, math.isqrt(agents) + 1) if agents % size == 0)
        hops = topology.hops
        degree = min(degree, 2 * hops * (hops + 1), rows * (2 * hops + 1))
    return round(agents * degree / 2)


def _check_mesh(topology: Topology, agents: int) -> None:
    if topology.kind == "edges":
        return
    links = estimate_links(topology, agents)
    check_size(f"topology: links of this {topology.kind} mesh", links, MAX_LINKS)
    isolated = agents * math.exp(-2 * links / agents)
    # A mesh is drawn 100 times before it is called unconnected, which takes minutes at this size.
    if topology.kind == "geometric" and agents > _LARGE_MESH and isolated > _HOPELESS_ISOLATED:
        raise InvalidInput(
            f"topology: the mesh is not connected with radius {topology.radius:g}: "
            f"about {isolated:,.0f} agents would hear nobody"
        )


def check_size(name: str, size: int, limit: int) -> None:
    """Raise `InvalidInput`, with `name` and both numbers, if `size` is over `limit`."""
    if size > limit:
        raise InvalidInput(f"{name}: {size:,}, over the limit of {limit:,}")
