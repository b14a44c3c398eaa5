"""The round model as the `model` of a campaign."""

from collections.abc import Mapping
from typing import Any

from tmesh.simulation.studies.cells import open_cell
from tmesh.simulation.swarm import Scenario
from tmesh.simulation.swarm.protocols import CampaignModel
from tmesh_legacy.rounds.model.course import check_round_model, decide

#: A run of the round model ends after this number of epochs.
EPOCHS = 2

#: The keys that the round model ignores.
UNUSED_IN_ROUND_MODEL = {
    "channel": "the round model has no channel",
    "config": "the round model has no core",
    "rules.early": "the round model has no votes",
    **dict.fromkeys(
        ("seconds", "rules.beat", "rules.grace", "rules.patience", "rules.epoch_beats"),
        "the round model has no time",
    ),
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


def _list_notes(scenario: Scenario) -> list[str]:
    edges = scenario.edges_given()
    has_times = edges is not None and edges.shape[1] == 3
    return [f"{scenario.edges}: in the round model, all links always hold"] if has_times else []


ROUND_MODEL = CampaignModel(
    play_rounds, check_round_model, _list_notes, UNUSED_IN_ROUND_MODEL, ("bytes", "seconds")
)
