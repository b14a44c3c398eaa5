"""Running one parameter set (*cell*) of a campaign with one seed, and extracting its metrics."""

from collections.abc import Mapping
from typing import Any

import networkx as nx
import numpy as np

from tmesh.core.devices import open_device
from tmesh.legacy.rounds.model.course import decide
from tmesh.legacy.rounds.swarm.result import Result
from tmesh.simulation.studies.cells import open_cell
from tmesh.simulation.swarm import Question, SectionResult, run

#: A run of the round model ends after this number of epochs.
EPOCHS = 2

#: The columns that each question adds to the results of a campaign.
QUESTION_METRICS = {
    "error": "distance from the truth, as the root mean square over the honest agents",
    "worst_error": "largest distance from the truth of any honest agent",
    "pruned": "pruned sightings of a map, links of frames, or reports",
    "backed": "the value has enough witnesses for the promise of its kind",
    "contested": "a link was pruned, or an author of a map is a suspect",
    "ambiguous": "a very different value explains the reports nearly as well",
}


def play_rounds(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate one run of a campaign in the round model, and return its metrics by name.

    The round model is a fast simulation of *rounds* without messages. `cell` is the encoded
    scenario for one combination of settings.
    """
    with open_cell(cell) as scenario:
        rules = scenario.swarm_rules(16)
        end = decide(scenario, seed, sum(rules.last(1 + epoch) for epoch in range(EPOCHS)))
    return {
        "decided": end.decided and (end.joined or end.settled == 1),
        "joined": end.joined,
        "split": end.split,
        "wrong": end.outcome not in (-1, end.preferred),
        "followed": end.outcome == end.preferred,
        "stated": end.outcome == end.stated if end.margin >= 0.1 else None,
        "rounds": end.rounds,
        "generations": end.generations,
        "excluded": 0,
        "epochs": end.epochs,
    }


def play_messages(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate one run of a campaign with the protocol *rounds*, and return its metrics by name.

    Every message is simulated. `cell` is the encoded scenario for one combination of settings.
    """
    with open_cell(cell) as scenario, open_device("model", scenario.config) as device:
        end = run(scenario, device, seed)
    outcomes = end.outcomes[0, ~end.byzantine & end.members[0]]
    distinct = set(outcomes[outcomes >= 0].tolist())
    return {
        "decided": end.decided == 1,
        "joined": _are_honest_connected(end),
        "split": len(distinct) > 1,
        "wrong": bool(distinct - {int(end.preferred[0])}),
        "followed": bool(end.outcome == end.preferred[0]),
        "stated": bool(end.outcome == end.stated[0]) if end.margin >= 0.1 else None,
        "rounds": end.rounds,
        "generations": end.generations,
        "excluded": len(end.wrongly_excluded),
        "epochs": end.epochs,
        "delays": end.delays,
        "frames": end.frames,
        "bytes": sum(end.bytes.values()),
        "seconds": end.seconds,
    }


def _are_honest_connected(result: Result) -> bool:
    """Return whether a run's mesh stays connected when its Byzantine agents are removed."""
    honest = np.nonzero(~result.byzantine)[0].tolist()
    if result.genesis.links is None:
        return True
    return bool(nx.is_connected(nx.Graph(result.genesis.links).subgraph(honest)))


def name_columns(question: Question | None) -> list[str]:
    """Return the names of the campaign columns for a question and its follow-up questions.

    Each follow-up adds the prefix `then.`, as in `error`, `then.error` and `then.then.error`.
    """
    depths = range(len(question.chain) if question else 0)
    return ["then." * depth + metric for depth in depths for metric in QUESTION_METRICS]


def play_questions(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate one run of a campaign with the protocol *sections*, and return its metrics by name.

    `cell` is the encoded scenario for one combination of settings. It must have a `[question]`
    table, which says what the swarm decides.
    """
    result = run_questions(cell, seed)
    verdicts = [answer.right for answer in result.answers if answer.right is not None]
    figures = {
        "decided": result.decided == 1,
        "followed": all(verdicts) if verdicts else None,
        "split": result.disagreements > 0,
        "bytes": result.bytes,
        "seconds": result.seconds,
    }
    for depth, answer in enumerate(result.answers):
        record = answer.to_dict() | {"pruned": answer.fused and len(answer.fused.pruned)}
        figures |= {"then." * depth + metric: record[metric] for metric in QUESTION_METRICS}
    return figures


def run_questions(cell: Mapping[str, Any], seed: int) -> SectionResult:
    """Simulate one run of a campaign with the protocol *sections*, and return the full result.

    `cell` is the encoded scenario for one combination of settings. The run uses the software model
    of the core, whichever device the scenario names.
    """
    with open_cell(cell) as scenario:
        result: SectionResult = run(scenario.varied(device="model"), seed=seed)
    return result
