"""`tmesh swarms`: 64 agents on four meshes against the strongest kinds of Byzantine agents.

50 runs a cell are in the round model. Those on the first mesh are simulated message by message,
too, on the device `model`, over the channel `wifi`. `RUNS` keeps finished runs, so the same command
continues.
"""

import dataclasses
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tmesh.campaigns import Store
from tmesh.experiments.arena import Arena, Row, scenarios, table
from tmesh.network import PROFILES, Topology
from tmesh.report.watch import counted
from tmesh.swarm import Scenario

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
    """Each mesh with each start and kind; the first mesh without audits, too, where no lie can be
    proven."""
    base = Scenario(channel=PROFILES["wifi"], seconds=SECONDS)
    for mesh in MESHES:
        for majority, count in STARTS.items():
            yield from scenarios(base.varied(topology=mesh), [majority], [0, count], KINDS)
    off = base.varied(topology=MESHES[0], rules={"level": "off"})
    for majority, count in STARTS.items():
        yield from scenarios(off, [majority], [0, count], KINDS[:1])


def report(seeds: int) -> list[dict[str, Any]]:
    """Measure `seeds` runs a cell message by message, and print the table; its rows."""
    some = list(cells())
    rows = list[Row]()
    RUNS.parent.mkdir(exist_ok=True)
    with Store(RUNS) as store:
        near = [one for one in some if one.topology == MESHES[0]]
        for arena in (Arena(some, [], SEEDS, 0, store), Arena(near, ["wifi"], seeds, 0, store)):
            with counted(arena.missing) as step:
                arena.measure(step)
            rows += [one for one in arena.rows() if one.channel or one.seeds == SEEDS]
    print("\n".join(table(rows)))
    return [dataclasses.asdict(row) for row in rows]
