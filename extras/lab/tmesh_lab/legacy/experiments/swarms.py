"""`tmesh measure swarms`: 64 agents on four meshes against the strongest attacks.

Each scenario runs 50 times in the round model, which simulates no messages. Scenarios on the random
geometric mesh are also simulated message by message, over a lossy Wi-Fi channel. These use the
software model of the core. Finished runs are saved in a file, so an interrupted command resumes.
"""

import dataclasses
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tmesh.cli.report.watch import counted
from tmesh.simulation.campaigns import Store
from tmesh.simulation.network import PROFILES, Topology
from tmesh.simulation.swarm import Scenario
from tmesh_lab.legacy.experiments.arena import Arena, ArenaRow, scenarios, table

#: The agents of each mesh have about 14, 8, 12 and 63 neighbours, and draw about 8 of them.
MESHES = (
    Topology(),
    Topology(kind="ring", hops=4),
    Topology(kind="grid", hops=2),
    Topology(kind="complete"),
)

#: Shares of agents that prefer outcome 0, and the numbers of Byzantine agents.
STARTS = {0.6: 6, 0.8: 12, 1.0: 20}

#: Simulated seconds of a run. It decides within 15, or never, if Byzantine agents separate honest
#: ones.
SECONDS = 60.0

#: The file of finished runs.
RUNS = Path("build/swarms.jsonl")

#: Runs of a cell in the round model.
SEEDS = 50

KINDS = ("stubborn", "evidence", "deaf", "mute", "slow", "sacrifice")


def cells() -> Iterator[Scenario]:
    """Yield the scenarios to measure: each mesh and initial majority, with each attack or none.

    The initial majority is the share of agents that prefer outcome 0. Each majority is also run
    without audits on the random geometric mesh, with the attack ``stubborn`` and with no attack.
    """
    base = Scenario(channel=PROFILES["wifi"], seconds=SECONDS)
    for mesh in MESHES:
        for majority, count in STARTS.items():
            yield from scenarios(base.varied(topology=mesh), [majority], [0, count], KINDS)
    off = base.varied(topology=MESHES[0], rules={"level": "off"})
    for majority, count in STARTS.items():
        yield from scenarios(off, [majority], [0, count], KINDS[:1])


def report(seeds: int) -> list[dict[str, Any]]:
    """Measure how reliably and fast 64 agents decide under attack; print and return the table.

    Every scenario runs 50 times in the round model, which simulates no messages. Those on the
    random geometric mesh also run `seeds` times message by message, over simulated Wi-Fi.
    """
    variants = list(cells())
    rows = list[ArenaRow]()
    RUNS.parent.mkdir(exist_ok=True)
    with Store(RUNS) as store:
        near = [variant for variant in variants if variant.topology == MESHES[0]]
        for arena in (Arena(variants, [], SEEDS, 0, store), Arena(near, ["wifi"], seeds, 0, store)):
            with counted(arena.missing) as step:
                arena.measure(step)
            rows += [row for row in arena.rows() if row.channel or row.seeds == SEEDS]
    print("\n".join(table(rows)))
    return [dataclasses.asdict(row) for row in rows]
