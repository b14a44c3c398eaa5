"""Simulated swarms certify a map, which is judged by the site from which it was drawn."""

import json
from typing import Any

import numpy as np
import pytest
from scipy.spatial.distance import pdist
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh.support.errors import InvalidInput
from tmesh_robots.simulation.false_worlds import MAP_LIES


def run_swarm(question: dict[str, Any], **keys: Any) -> SectionResult:
    swarm = {"agents": 16, "device": "model", "channel": "wifi", "topology": {"radius": 0.6}}
    result = tmesh.run(Scenario(question={"kind": "map", **question}, **swarm | keys))
    assert (result.decided, result.disagreements, result.wrongly_excluded) == (1, 0, ())
    return result


def measure_distortion(result: SectionResult) -> float:
    """Return the largest error of a distance between honest agents and the pad, in metres.

    Distances need no alignment, so this shares no code with the simulator's errors.
    """
    [answer] = result.answers
    placed = [agent for agent in result.honest if agent in answer.value.poses]
    assert len(placed) >= 0.9 * len(result.honest)
    mapped = [*(answer.value.positions[agent] for agent in placed), answer.value.landmarks["pad"]]
    true = [*answer.truth.poses.translation[placed], answer.truth.landmarks["pad"]]
    return float(np.abs(pdist(mapped) - pdist(true)).max())


@pytest.mark.parametrize("sensor", ["round", "camera", "radio"])
def test_an_honest_swarm_certifies_the_true_map(sensor: str) -> None:
    result = run_swarm({"sensor": sensor})
    [record] = json.loads(result.to_json())["answers"]
    assert measure_distortion(result) < 1
    assert [record[key] for key in ("right", "backed", "ambiguous")] == [True, True, False]
    assert record["value"]["suspects"] == []


#: The colluders that change their sightings. The others act alike in every kind of question.
LIARS = ["evidence", "equivocate", *MAP_LIES]


@pytest.mark.slow_cases(colluder=["landmarks", "bend", "slide", "fold-quietly"])
@pytest.mark.parametrize("colluder", LIARS)
def test_no_lie_spoils_the_map(colluder: str) -> None:
    result = run_swarm({"measures": ["up", "orientations"]}, byzantine={colluder: 2})
    assert measure_distortion(result) < 1
    assert result.answers[0].right
    assert set(result.answers[0].value.suspects).isdisjoint(result.honest)


def test_a_majority_of_liars_shows_as_a_wrong_map() -> None:
    result = run_swarm({}, byzantine={"evidence": 13})
    assert result.answers[0].right is False


def test_the_map_is_the_true_shape_that_best_fits_the_stated_positions() -> None:
    [answer] = run_swarm({"measures": ["position"]}).answers
    assert answer.value.anchored
    stated = np.array([answer.stated[agent].position for agent in range(16)])
    true = answer.truth.poses.translation - answer.truth.poses.translation.mean(axis=0)
    turn, _ = Rotation.align_vectors(stated - stated.mean(axis=0), true)
    mapped = np.array([answer.value.positions[agent] for agent in range(16)])
    assert mapped == pytest.approx(turn.apply(true) + stated.mean(axis=0), abs=0.5)


def test_a_map_is_fused_on_the_model_beside_an_open_core_of_another_design() -> None:
    scenario = Scenario(agents=7, question={"kind": "map"}, topology={"radius": 1})
    beside, alone = (
        tmesh.run(scenario, tmesh.open_core("model", config)).certificates[0].verdict
        for config in ("ecpix5-tensor", "ecpix5-map")
    )
    assert beside == alone


@pytest.mark.parametrize(
    "keys", [{"sensor": "sonar"}, {"measures": ["down"]}, {"wrong_identities": 1.5}], ids=str
)
def test_a_bad_key_of_a_map_is_named(keys: dict[str, Any]) -> None:
    with pytest.raises(InvalidInput, match=next(iter(keys))):
        Scenario(question={"kind": "map", **keys})


@pytest.mark.long
def test_the_shipped_drones_find_the_pad_soon_after_their_partition_heals() -> None:
    result = tmesh.run(Scenario.shipped("map").varied(device="model"))
    [answer], [(_, healed)] = result.answers, result.partitions
    assert (result.decided, result.byzantine.sum(), answer.right) == (1, 9, True)
    # The agents wait a whole window for the mute one, and then vote twice across the mesh.
    deadline = healed + result.rules.window + 4 * result.rules.delta
    assert healed < min(answer.decided_at.values()) <= result.seconds < deadline
    assert answer.certificate.epoch == 1
    assert measure_distortion(result) < 1
    assert not answer.certificate.verdict.backed  # each drone sees fewer than f = 21 others
    assert set(answer.value.suspects).isdisjoint(result.honest)
