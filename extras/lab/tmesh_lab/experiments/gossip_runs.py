"""`tmesh measure fusion gossip`: the scenario `gossip` over many seeds, beside least squares."""

from collections.abc import Iterator
from typing import Any

import networkx as nx
import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.simulation.studies.variation import vary_scenario
from tmesh.simulation.swarm import Scenario, SectionResult, run
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh_lab.experiments import solvers
from tmesh_lab.experiments.fusion import Row, compute_rms

_LARGE = {"agents": 64, "topology.kind": "geometric", "partitions.0.groups": [list(range(32))]}

#: The changes to the shipped scenario, by the label of their row.
SWARMS: dict[str, dict[str, Any]] = {
    "5 agents, 1 deceive-one": {},
    "5 agents, 1 deceive": {"byzantine": {"deceive": 1}},
    "5 agents, 1 equivocate": {"byzantine": {"equivocate": 1}},
    "64 agents, 9 deceive": {**_LARGE, "byzantine": {"deceive": 9}},
    "64 agents, 9 equivocate": {**_LARGE, "byzantine": {"equivocate": 9}},
}


def measure_gossip(seeds: range) -> Iterator[Row]:
    """Simulate the whole protocol on `model`, and yield a row for each of `SWARMS`.

    A run is off if an honest agent has no certificate, no frame, or an error beyond the tolerance.
    """
    for label, changes in SWARMS.items():
        changes = changes | {"device": "model", "question.stages": False}
        scenario = vary_scenario(Scenario.shipped("gossip"), changes, [])
        ours, least_squares, off, conflicts = [], [], 0, 0
        for seed in seeds:
            result: SectionResult = run(scenario, seed=seed)
            (answer,) = result.answers
            if len(answer.errors):
                ours.append(answer.errors)
                least_squares.append(_fit_honest_links(result))
            off += not (answer.right and result.decided == 1)
            conflicts += result.disagreements > 0
        yield {
            "swarm": label,
            "RMSE, °": compute_rms(np.concatenate(ours)),
            "worst, °": float(np.concatenate(ours).max()),
            "least squares: RMSE, °": compute_rms(np.concatenate(least_squares)),
            "least squares: worst, °": float(np.concatenate(least_squares).max()),
            "runs off": off,
            "runs with two certificates": conflicts,
        }


def _fit_honest_links(result: SectionResult) -> FloatArray:
    """Return the errors of least squares that knows the liars, and drops all their links.

    If that splits the mesh, only the largest part counts.
    """
    (answer,) = result.answers
    reports = [answer.evidence[agent] for agent in range(len(result.byzantine))]
    stated: Any = [getattr(report, "links", {}) for report in reports]
    links = solvers.average_ends(stated)
    part = max(nx.connected_components(nx.Graph(list(links)).subgraph(result.honest)), key=len)
    inside = {ends: rotation for ends, rotation in links.items() if part.issuperset(ends)}
    return frame_errors(solvers.solve_least_squares(inside), answer.truth, result.honest)
