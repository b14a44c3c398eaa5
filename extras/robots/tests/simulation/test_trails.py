"""Simulated swarms certify their poses from trails, which are judged by the true flight."""

import csv
import json
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image
from scipy.spatial.distance import pdist

import tmesh
from tmesh.cli import main
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh.simulation.swarm.unused import find_unused_settings
from tmesh.support.errors import InvalidInput
from tmesh_robots.simulation.false_ranges import TRAIL_LIES
from tmesh_robots.simulation.flights import draw_flight

SWARM = {"agents": 10, "device": "model", "channel": "wifi", "topology": {"radius": 0.7}}
FILE = 'agents = 7\ndevice = "model"\ntopology.radius = 2\nquestion.kind = "trail"\n'


@pytest.fixture(autouse=True)
def enter_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def run_swarm(question: dict[str, Any], **keys: Any) -> SectionResult:
    result = tmesh.run(Scenario(question={"kind": "trail", **question}, **SWARM | keys))
    assert (result.decided, result.disagreements, result.wrongly_excluded) == (1, 0, ())
    return result


def measure_distortion(result: SectionResult) -> float:
    """Return the largest error of a distance between honest agents, which needs no alignment."""
    [answer] = result.answers
    placed = [agent for agent in result.honest if agent in answer.value.poses]
    assert len(placed) / len(result.honest) == answer.placed >= 0.75
    mapped = [answer.value.positions[agent] for agent in placed]
    return float(np.abs(pdist(mapped) - pdist(answer.truth.truth[placed, -1, :3])).max())


def read_row(printed: str, name: str) -> float:
    [number] = re.findall(rf"^{name}  +(\S+)", printed, re.MULTILINE)
    return float(number)


@pytest.mark.parametrize("question", [{}, {"bias": 0.5}, {"blocked": 0.1}], ids=str)
def test_an_honest_swarm_certifies_its_true_poses(question: dict[str, Any]) -> None:
    result = run_swarm(question)
    [record] = json.loads(result.to_json())["answers"]
    assert measure_distortion(result) / 6 < record["error"] < 0.3
    assert (record["right"], record["backed"], record["value"]["suspects"]) == (True, True, [])


@pytest.mark.parametrize("colluder", ["evidence", "equivocate", *TRAIL_LIES])
def test_no_lie_spoils_the_poses(colluder: str) -> None:
    result = run_swarm({}, byzantine={colluder: 2})
    assert measure_distortion(result) < 0.8
    assert result.answers[0].right


def test_a_majority_of_liars_shows_as_a_wrong_answer() -> None:
    assert run_swarm({}, byzantine={"scatter": 7}).answers[0].right is False


def test_positions_anchor_the_map_although_two_are_spoofed() -> None:
    [answer] = run_swarm({"measures": ["position"]}, byzantine={"spoof": [1, 4]}).answers
    assert (answer.value.anchored, answer.fused.spoofed) == (True, (1, 4))
    for agent, place in answer.value.positions.items():
        assert place == pytest.approx(answer.truth.truth[agent, -1, :3], abs=0.6)
    score = answer.to_dict()["protection"]
    assert (score["poses"], score["broken"]) == (len(answer.value.poses.keys() - {1, 4}), 0)


def test_level_flight_needs_heights() -> None:
    assert run_swarm({"motion": "level"}).answers[0].placed <= 0.2
    assert measure_distortion(run_swarm({"motion": "level", "measures": ["height"]})) < 0.8


@pytest.mark.slow
def test_a_stream_follows_the_flight() -> None:
    """The drones fly 3 m meanwhile, so a map that stood still would err by metres."""
    keys = SWARM | {"hertz": 2, "seconds": 4, "byzantine": {"scatter": 1}}
    result = tmesh.run(Scenario(question={"kind": "trail"}, **keys))
    assert result.backed > 0.8 * result.ticks
    assert result.error < 0.3


@pytest.mark.slow
def test_trails_from_a_file_give_the_distances_of_their_flight(capsys) -> None:
    flight, lines = draw_flight(7, 1), ["time,robot,x,y,z,yaw_rad,target,range"]
    for robot, instant in np.ndindex(7, 30):
        pose = ",".join(map(str, flight.odometry[robot, instant]))
        lines.append(f"{instant},{robot},{pose},,")
        for peer in range(robot):
            lines.append(f"{instant},{robot},,,,,{peer},{flight.ranges[robot, peer, instant]}")
    Path("log.csv").write_text("\n".join(lines))
    Path("swarm.toml").write_text(FILE + 'question.file = "log.csv"\n')
    positions = tmesh.run(Scenario.load("swarm.toml")).answers[0].value.positions
    assert pdist([*positions.values()]) == pytest.approx(pdist(flight.truth[:, -1, :3]), abs=0.6)
    assert main(["run", "swarm.toml", "--picture", "run.svg"]) == 0
    assert "so the error is unknown" in capsys.readouterr().out


@pytest.mark.slow
def test_the_summary_and_the_json_say_why_parked_drones_have_no_pose(capsys) -> None:
    Path("swarm.toml").write_text(FILE + 'question.motion = "parked"\n')
    assert main(["run", "swarm.toml", "--json", "run.json", "--picture", "run.svg"]) == 0
    printed, [record] = capsys.readouterr().out, json.loads(Path("run.json").read_text())["answers"]
    assert (read_row(printed, "placed"), record["placed"], len(record["reasons"])) == (0, 0, 7)
    for reason in set(record["reasons"].values()):
        count = list(record["reasons"].values()).count(reason)
        assert re.search(rf"no pose +{count}  honest: {reason}", printed)


@pytest.mark.slow
def test_the_shipped_drones_beat_least_squares_and_show_it(capsys) -> None:
    outputs = ["--picture", "run.gif", "--report", "run.html"]
    assert main(["run", "trail", "--device", "model", *outputs]) == 0
    printed = capsys.readouterr().out
    assert printed.startswith("All 6 honest agents certified the poses of")
    assert max(map(len, printed.splitlines())) <= 80
    assert read_row(printed, "error") < read_row(printed, "median level")
    assert read_row(printed, "broken") == 0
    assert 2 * read_row(printed, "error") < read_row(printed, "plain least squares")
    assert measure_distortion(tmesh.run(Scenario.shipped("trail").varied(device="model"))) < 0.8
    with Image.open("run.gif") as animation:
        assert animation.n_frames > 30
    assert Path("run.gif").stat().st_size < 600_000
    page = Path("run.html").read_text()
    assert all(title in page for title in ("Scattered", "Relaxed", "Collapsed", "Pruned links"))


@pytest.mark.slow
def test_a_campaign_measures_the_share_of_placed_drones() -> None:
    Path("swarm.toml").write_text(FILE)
    vary = '[vary]\n"question.motion" = ["wander", "formation"]\n'
    Path("motions.toml").write_text(f'seeds = 2\nscenario = "swarm.toml"\n{vary}')
    assert main(["campaign", "motions.toml", "--workers", "1"]) == 0
    runs = list(csv.DictReader(Path("motions.csv").read_text().splitlines()))
    assert [float(run["placed"]) for run in runs] == [1, 1, 0, 0]
    assert all(float(run["error"]) < 0.3 for run in runs[:2])


@pytest.mark.parametrize(
    "keys", [{"motion": "swim"}, {"measures": ["up"]}, {"bias": -1}, {"blocked": 2}], ids=str
)
def test_a_bad_key_of_a_trail_is_named(keys: dict[str, Any]) -> None:
    with pytest.raises(InvalidInput, match=next(iter(keys))):
        Scenario(question={"kind": "trail", **keys})


def test_a_flight_that_would_exhaust_the_memory_is_refused() -> None:
    with pytest.raises(InvalidInput, match=r"seconds of flight: .* over the limit"):
        tmesh.run(Scenario(question={"kind": "trail"}, hertz=1, seconds=1e8, **SWARM))


def test_keys_of_other_kinds_have_no_effect() -> None:
    question = {"kind": "trail", "sensor": "radio", "bias": 1, "then": {"kind": "map", "bias": 1}}
    unused = find_unused_settings(Scenario(question=question))
    assert unused.keys() == {"question.sensor", "question.then.bias"}
