"""*Rounds* behind the simulator's interface: its limits, and its model for campaigns."""

import pytest

from tmesh.simulation.studies.variation import vary_scenario
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.model.course import decide

SMALL = Scenario(agents=4, device="model", topology={"kind": "complete"}, seconds=0.03)

TOO_LARGE = {
    "agents × decisions: 4,096,000": {"agents": 1000, "decisions": 4096},
    "agents × decisions × outcomes: 268,435,456": {"decisions": 4096, "outcomes": 1024},
}


@pytest.mark.parametrize(("reason", "values"), TOO_LARGE.items(), ids=TOO_LARGE)
def test_too_many_decisions_are_refused_with_their_number(reason, values):
    with pytest.raises(InvalidInput, match=reason):
        Scenario(**values)


def test_decisions_at_the_limit_are_accepted():
    scenario = Scenario(agents=256, decisions=4096)
    assert Scenario.model_validate_json(scenario.model_dump_json()) == scenario


def test_the_round_model_ignores_the_keys_that_it_is_said_to():
    values = {"channel": "lora", "config": "icebreaker", "seconds": 1e-3, "rules.early": True}
    values |= {f"rules.{key}": 1 for key in ("beat", "grace", "patience", "epoch_beats")}
    assert values.keys() == SMALL.protocol.get_round_model().unused_keys.keys()
    assert decide(vary_scenario(SMALL, values, [])) == decide(SMALL)
