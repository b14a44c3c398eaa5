"""Compares the errors of a swarm's answers with those of plain means that trust all evidence."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.simulation.campaigns import Campaign, Store
from tmesh.simulation.studies.cells import encode_cell, open_cell
from tmesh.simulation.swarm import Answer, Scenario, SectionResult, run
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh.simulation.swarm.trials import get_weights
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.solvers import average_ends, solve_least_squares
from tmesh_robots.cli.map_outcome import measure_errors

SECTIONS = "T-MESH, sections"

_UNCHECKED = {
    "map": "unchecked least squares",
    "frames": "unchecked least squares",
    "choice": "unchecked sum",
}


def plan_comparison(scenario: Scenario, seeds: int, store: Store) -> Campaign:
    """Plan one run per seed that compares the swarm's errors with those of plain means.

    Raises `InvalidInput` if the evidence comes from a file, because its true value is unknown.
    """
    assert scenario.question is not None
    if any(question.file for question in scenario.question.chain):
        raise InvalidInput("question: evidence from a file has no truth to compare errors with")
    return Campaign(compare_errors, [encode_cell(scenario)], range(seeds), store)


def compare_errors(cell: Mapping[str, Any], seed: int) -> list[dict[str, Any]]:
    """Simulate the scenario in `cell`, and return two rows for each of its questions.

    One row has the swarm's error. The other has the error of an estimate that trusts all evidence.
    """
    with open_cell(cell) as scenario:
        result, rows = run(scenario.varied(device="model"), seed=seed), []
    for number, answer in enumerate(result.answers, start=1):
        kind = answer.question.kind
        errors = {
            SECTIONS: answer.error if len(answer.decided_at) == len(result.honest) else None,
            _UNCHECKED.get(kind, "unchecked mean"): _measure_unchecked(answer, result),
        }
        for protocol, error in errors.items():
            keys = {"question": f"{number}: {kind}", "protocol": protocol, "unit": answer.unit}
            rows.append({**keys, "seed": seed, "error": error})
    return rows


def _measure_unchecked(answer: Answer, result: SectionResult) -> float | None:
    """Return the error of a naive estimate from the evidence that the swarm fused, lies included.

    Returns None if there is no evidence to estimate from.
    """
    kind, truth = answer.question.kind, answer.truth
    stated = answer.witnessed if answer.reports else answer.stated
    if not stated:
        return None
    if kind == "map":
        errors = measure_errors(answer.least_squares, result, answer)
        return float(np.sqrt(np.mean(errors**2))) if len(errors) else None
    if kind == "frames":
        return _measure_least_squares(stated, result)
    if kind == "choice":
        return float(_find_heaviest_label(stated) != truth)
    if kind == "point":
        mean = np.mean([point.coordinates for point in stated.values()], axis=0)
        return float(np.linalg.norm(mean - truth))
    # The mean gets the true frames, which the swarm has to find.
    to_world = result.bodies[list(stated)].inv() if answer.frames else Rotation.identity()
    if kind == "attitude":
        rotations = to_world * Rotation.concatenate([entry.rotation for entry in stated.values()])
        return float(np.degrees((rotations.mean() * truth.inv()).magnitude()))
    total = to_world.apply([entry.vector for entry in stated.values()]).sum(axis=0)
    return float(np.degrees(np.arctan2(np.linalg.norm(np.cross(total, truth)), total @ truth)))


def _find_heaviest_label(stated: Mapping[int, Any]) -> str:
    totals = defaultdict[str, float](float)
    for choice in stated.values():
        for label, weight in get_weights(choice).items():
            totals[label] += weight
    return max(totals, key=totals.__getitem__)


def _measure_least_squares(stated: Mapping[int, Any], result: SectionResult) -> float | None:
    agents = range(len(result.byzantine))
    links = average_ends([stated[agent].links if agent in stated else {} for agent in agents])
    if not links:
        return None
    part = max(nx.connected_components(nx.Graph(list(links))), key=len)
    frames = solve_least_squares({ends: link for ends, link in links.items() if ends[0] in part})
    errors = frame_errors(frames, result.bodies, result.honest)
    return float(np.sqrt(np.mean(errors**2))) if len(errors) else None
