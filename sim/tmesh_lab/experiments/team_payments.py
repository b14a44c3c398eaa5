"""Ledgers on one shared radio channel: their cost as the swarm grows, and a split in halves."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import networkx as nx
import numpy as np

from tmesh.core.devices import Device
from tmesh.simulation.payments.result import PaymentResult
from tmesh.simulation.swarm import Scenario, run
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.radio import compute_radius
from tmesh_lab.experiments.team_radio import CONFIG
from tmesh_lab.experiments.wide_meshes import DEGREE

#: The payments a second in each team, and the simulated seconds for which they come.
LOAD = 4.0
DURATION = 2.0

#: The simulated seconds of a split, and the payments a second in each team meanwhile.
SPLIT_SECONDS = 8.0
SPLIT_LOAD = 1.0

#: A run stops this many simulated seconds after its load, even if payments still wait.
_PATIENCE = 12.0

_OWN, _ALL, _FLAT = "teams, follow own", "teams, follow all", "flat"

#: Larger swarms only follow their own teams, since the other variants take too long to simulate.
_MAX_COMPARED = 256

_THROUGHPUT, _LATENCY, _TRAFFIC = "payments a second", "median time, s", "sent by an agent, kB"


class _Cost(NamedTuple):
    teams: int
    committed: float  #: the percentage of the payments that were due
    throughput: float
    latency: float
    kilobytes: float


def build_scenario(agents: int, teams: dict[str, Any] | None, **payments: Any) -> Scenario:
    """Return a scenario of payments on 802.11 with aggregate votes, and without liars."""
    payments = {"load": LOAD, "duration": DURATION, "crossing": 0.1, "coins": 2} | payments
    keys: dict[str, Any] = {
        "channel": "802.11",
        "topology": {"radius": compute_radius(agents, DEGREE)},
        "rules": {"aggregate": True, "hashed_proposals": True},
        "teams": teams,
        "payments": payments,
        "seconds": payments["duration"] + _PATIENCE,
    }
    return Scenario(agents=agents, device="model", config=CONFIG, stand_in=True, **keys)


def measure_payments(agents: int, seeds: Sequence[int], device: Device) -> Iterator[Row]:
    """Yield a row for each variant. The flat swarm gets the load of all teams together."""
    own = [_measure_run(build_scenario(agents, {}, follow="own"), seed, device) for seed in seeds]
    yield _summarise_costs(agents, _OWN, own)
    if agents > _MAX_COMPARED:
        return
    variants = {
        _ALL: [build_scenario(agents, {}, follow="all") for _ in seeds],
        _FLAT: [build_scenario(agents, None, load=LOAD * cost.teams) for cost in own],
    }
    for name, scenarios in variants.items():
        runs = zip(scenarios, seeds, strict=True)
        yield _summarise_costs(agents, name, [_measure_run(*each, device) for each in runs])


def _measure_run(scenario: Scenario, seed: int, device: Device) -> _Cost:
    result: PaymentResult = run(scenario, device, seed)
    figures = result.measure_payments()
    return _Cost(
        teams=len(result.roster.teams),
        committed=100 * figures["committed"] / (figures["payments"] + result.skipped),
        throughput=figures["throughput"],
        latency=figures["latency"] or np.inf,
        kilobytes=result.bytes / result.agents / 1e3,
    )


def _summarise_costs(agents: int, name: str, costs: Sequence[_Cost]) -> Row:
    teams, committed, throughput, latency, kilobytes = np.mean(costs, axis=0).tolist()
    return {
        "agents": agents,
        "variant": name,
        "ledgers": round(teams),
        "committed, %": round(committed),
        _THROUGHPUT: throughput,
        _LATENCY: latency,
        _TRAFFIC: kilobytes,
    }


def measure_split_payments(agents: int, seeds: Sequence[int], device: Device) -> Iterator[Row]:
    """Yield a row for each run whose mesh is split in halves for as long as the load lasts."""
    teams = {"split_seconds": SPLIT_SECONDS}
    scenario = build_scenario(agents, teams, load=SPLIT_LOAD, duration=SPLIT_SECONDS, follow="own")
    for seed in seeds:
        result: PaymentResult = run(scenario, device, seed)
        quorate = _list_quorate(result)
        late = {
            request.transfer.team
            for request in result.requests
            if SPLIT_SECONDS / 2 <= (request.committed_at or 0) < SPLIT_SECONDS
        }
        figures = result.measure_payments()
        yield {
            "run": f"{agents:,} agents, seed {seed}",
            "teams": len(result.roster.teams),
            "with a quorum": len(quorate),
            "of these, committing in the second half": len(late.intersection(quorate)),
            "payments": figures["payments"] + result.skipped,
            "committed in the split": sum(result.count_commits(0, SPLIT_SECONDS).values()),
            "in the end": figures["committed"],
        }


def _list_quorate(result: PaymentResult) -> list[str]:
    """List the teams in which enough members to decide stay connected during the split."""
    [[side]] = (split.groups for split in result.partitions)
    mesh = nx.empty_graph(result.agents)
    mesh.add_edges_from((a, b) for a, b in result.links if (a in side) == (b in side))
    return [
        team.prefix
        for team in result.roster.genesis.teams
        if max(map(len, nx.connected_components(mesh.subgraph(team.agents))))
        >= team.deciders.needed
    ]


def draw_payments(rows: Sequence[Row], path: Path) -> None:
    """Plot the figures of `measure_payments` against the number of agents."""
    from matplotlib.figure import Figure

    from tmesh.cli.report.run_picture import apply_style
    from tmesh.cli.report.symbols import BLUE, GREEN, GREY
    from tmesh.support.figures import write

    titles = {
        _THROUGHPUT: "the swarm's payments a second",
        _LATENCY: "a payment's median seconds",
        _TRAFFIC: "kB that an agent sends",
    }
    sizes = sorted({int(row["agents"]) for row in rows})
    with apply_style():
        figure = Figure((9, 3.2), layout="constrained")
        for axes, (column, title) in zip(figure.subplots(1, 3), titles.items(), strict=True):
            for name, colour in (_FLAT, GREY), (_ALL, GREEN), (_OWN, BLUE):
                own = [row for row in rows if row["variant"] == name]
                points = [row["agents"] for row in own], [row[column] for row in own]
                axes.plot(*points, "o-", color=colour, label=name)
            axes.set(title=title, xlabel="agents", xscale="log", ylim=(0, None))
            axes.set_xticks(sizes, [f"{size:,}" for size in sizes])
            axes.minorticks_off()
        figure.axes[0].legend(reverse=True)
        write(figure, path)
