"""The round model's estimate of bytes, against agents that send messages."""

import pytest

import tmesh
from tmesh_legacy.rounds.model.course import decide
from tmesh_legacy.rounds.model.traffic import Traffic


@pytest.mark.long_cases(level=["sampled"])
@pytest.mark.long_cases(byzantine=[{"stubborn": 6}, {"mute": 6}])
@pytest.mark.parametrize("level", ["closure", "sampled"])
@pytest.mark.parametrize("byzantine", [{}, {"stubborn": 6}, {"mute": 6}], ids=str)
def test_messages_take_a_bounded_multiple_of_the_estimate(
    level: str, byzantine: dict[str, int]
) -> None:
    scenario = tmesh.Scenario(
        agents=32,
        majority=0.8,
        topology={"kind": "complete"},
        channel="ideal",
        device="model",
        byzantine=byzantine,
        rules={"level": level, "k": 6},
    )
    estimate, result = Traffic(0), tmesh.run(scenario)
    decide(scenario, watch=estimate.add)
    # With Byzantine agents, honest ones repeat proofs and requests, which the estimate leaves out.
    assert 1 < sum(result.bytes.values()) / 32 / estimate.bytes < (2.5 if byzantine else 1.25)
    assert result.checked / 32 == pytest.approx(estimate.checked, rel=0.1)
