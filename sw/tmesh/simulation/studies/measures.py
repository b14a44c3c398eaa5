"""Running one parameter set (*cell*) of a campaign with one seed, and extracting its metrics."""

from collections.abc import Mapping
from typing import Any

from tmesh.simulation.studies.cells import open_cell
from tmesh.simulation.swarm import Question, run
from tmesh.simulation.swarm.sections import list_metrics


def play_messages(cell: Mapping[str, Any], seed: int) -> dict[str, Any]:
    """Simulate every message of one run of a campaign, and return its metrics by name.

    `cell` is the encoded scenario for one combination of settings. The run uses the software model
    of the core, whichever device the scenario names.
    """
    with open_cell(cell) as scenario:
        result = run(scenario.varied(device="model"), seed=seed)
    return scenario.protocol.measure(result)


def name_columns(question: Question | None) -> list[str]:
    """Return the names of the campaign columns for a question and its follow-up questions.

    Each follow-up adds the prefix `then.`, as in `error`, `then.error` and `then.then.error`.
    """
    chain = enumerate(question.chain if question else ())
    return ["then." * depth + metric for depth, each in chain for metric in list_metrics(each)]
