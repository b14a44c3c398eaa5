"""Small swarms of *sections*, judged by the truth from which their evidence was drawn."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.simulation.adversaries.colluders import COLLUDERS
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh.support.errors import InvalidInput

#: Twice the noise of one measurement. Lies are 60 away.
MAX_ERROR = 4


def run_swarm(question: dict[str, Any], seed: int = 0, **keys: Any) -> SectionResult:
    swarm = {"agents": 7, "device": "model", "channel": "wifi", "topology": {"kind": "complete"}}
    result = tmesh.run(Scenario(question=question, **swarm | keys), seed=seed)
    assert (result.disagreements, result.wrongly_excluded) == (0, ())
    return result


def assert_aligned(result: SectionResult) -> None:
    """Check that all honest agents mean the same common frame, without the simulator's errors."""
    frames = result.answers[0].value
    to_world = Rotation.concatenate([result.bodies[a].inv() * frames[a] for a in result.honest])
    assert np.degrees((to_world * to_world[0].inv()).magnitude()).max() < MAX_ERROR


@pytest.mark.parametrize(
    ("kind", "measure_distance"),
    [
        ("choice", lambda label, _: 0 if label == "0" else np.inf),
        ("point", lambda point, truth: np.linalg.norm(point - truth)),
        ("direction", lambda vector, truth: np.degrees(np.arccos(vector @ truth))),
        ("attitude", lambda turn, truth: np.degrees((turn * truth.inv()).magnitude())),
    ],
)
def test_the_value_is_near_the_truth_despite_liars(kind: str, measure_distance: Any) -> None:
    result = run_swarm({"kind": kind}, majority=1.0, byzantine={"evidence": 2})
    [answer] = result.answers
    distance = measure_distance(answer.value, answer.truth)
    assert distance < MAX_ERROR
    assert (result.decided, answer.right, answer.error) == (1, True, pytest.approx(distance))
    assert json.loads(result.to_json())["answers"][0]["backed"]


@pytest.mark.slow_cases(colluder=set(COLLUDERS) - {"equivocate", "evidence", "deceive", "turn"})
@pytest.mark.parametrize("colluder", list(COLLUDERS))
def test_no_colluder_spoils_the_frames_or_the_direction_in_them(colluder: str) -> None:
    result = run_swarm({"kind": "frames", "then": {"kind": "direction"}}, byzantine={colluder: 2})
    frames, direction = result.answers
    assert (result.decided, frames.right, direction.right) == (1, True, True)
    assert_aligned(result)
    for agent in result.honest:
        in_world = (result.bodies[agent].inv() * frames.value[agent]).apply(direction.value)
        assert np.degrees(np.arccos(in_world @ direction.truth)) < MAX_ERROR


def test_a_majority_of_liars_shows_as_the_error_of_their_lie() -> None:
    question = {"kind": "frames", "noise": 0, "then": {"kind": "attitude", "noise": 0, "lie": 50}}
    assert run_swarm(question).answers[1].error < 0.2
    [answer] = run_swarm(question["then"], byzantine={"evidence": 4}).answers
    assert (answer.right, answer.error) == (False, pytest.approx(50, abs=0.1))


def test_double_openings_exclude_their_authors() -> None:
    assert run_swarm({"kind": "point"}, byzantine={"equivocate": [2, 5]}).excluded == [2, 5]


@pytest.mark.parametrize("seed", range(3))
def test_killed_agents_answer_all_questions(seed: int) -> None:
    # The mute agent keeps the first slot open while most kills happen.
    question = {"kind": "frames", "then": {"kind": "attitude", "then": {"kind": "point"}}}
    result = run_swarm(question, seed, kills=20, byzantine={"mute": 1})
    assert result.decided == 1
    assert_aligned(result)


def test_a_moving_mesh_decides() -> None:
    topology = {"radius": 0.5, "speed": 0.3, "refresh": 0.1}
    result = run_swarm({"kind": "frames"}, agents=10, topology=topology, channel="uav-mesh")
    assert result.decided == 1
    assert_aligned(result)


def test_a_seed_repeats_its_run() -> None:
    first, again, other = (run_swarm({"kind": "point"}, seed).to_json() for seed in (1, 1, 2))
    assert first == again != other


def test_each_side_of_a_partition_has_a_provisional_value(tmp_path: Path) -> None:
    (tmp_path / "pads.csv").write_text("label\n" + "east\n" * 4 + "west\n" * 3)
    question = {"kind": "choice", "file": str(tmp_path / "pads.csv"), "provisional": [0.5]}
    partition = {"start": 0, "end": 1, "groups": [[0, 1, 2, 3]]}
    [answer] = run_swarm(question, partitions=[partition]).answers
    sides = {(e.agents, e.verdict.result, e.witnesses, e.stood) for e in answer.provisional}
    assert sides == {((0, 1, 2, 3), "east", 4, True), ((4, 5, 6), "west", 3, False)}
    assert answer.value == "east"
    assert min(answer.decided_at.values()) > 1


def test_a_file_gives_a_value_but_no_error(tmp_path: Path) -> None:
    question = {"kind": "point", "file": str(tmp_path / "fixes.csv")}
    (tmp_path / "fixes.csv").write_text("agent,x,y\na,1,30\nb,2,10\nc,3,20\nd,,\n")
    [answer] = run_swarm(question, agents=4).answers
    assert (answer.value.tolist(), answer.error, answer.right) == ([2, 20], None, None)
    with pytest.raises(InvalidInput, match="has 4 agents, not 7: set agents = 4"):
        run_swarm(question)


@pytest.mark.parametrize(
    ("question", "keys", "reason"),
    [
        ({"kind": "pose"}, {}, "kind: .*not 'pose'"),
        ({"nois": 1}, {}, "nois"),
        ({"then": {"kind": "point", "noise": -1}}, {}, "then.*noise"),
        ({"tolerance_degrees": float("nan")}, {}, "tolerance_degrees"),
        ({"where": {"item": 1}}, {}, "where: .*no `file`"),
        ({"file": "links.csv", "then": {"kind": "direction"}}, {}, "direction needs a file"),
        ({"file": "absent.csv"}, {}, "absent.csv"),
        ({}, {"rules": {"kappa": 4}}, "rules: kappa"),
        ({}, {"rules": {"witnesses": 8}}, "more than the 7 agents"),
        ({}, {"byzantine": {"sacrifice": 1}}, "sacrifice"),
        ({}, {"decisions": 2}, "decisions"),
        ({}, {"evidence": "beliefs.csv"}, "would not be read"),
    ],
)
def test_a_bad_key_is_named(question: dict[str, Any], keys: dict[str, Any], reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        run_swarm({"kind": "frames"} | question, **keys)


@pytest.mark.parametrize("kind", ["point", "frames"])
def test_a_design_for_robots_decides_the_other_kinds_too(kind: str) -> None:
    assert run_swarm({"kind": kind}, config="ulx3s-25f-trail").decided == 1
