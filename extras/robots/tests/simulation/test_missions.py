"""Missions have the stated paths, lies and mishaps, and a simulated stream keeps track of them."""

import dataclasses
import itertools
import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from scipy.spatial.distance import pdist

import tmesh
from tmesh.cli import main
from tmesh.simulation.swarm import Scenario
from tmesh.simulation.swarm.unused import find_unused_settings
from tmesh.support.errors import InvalidInput
from tmesh_robots.simulation.false_ranges import TRAIL_LIES, falsify
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.mishaps import cut_radio, reboot
from tmesh_robots.simulation.missions import MISSIONS

STREAM = 'agents = 5\ndevice = "model"\ntopology.radius = 2\nquestion.kind = "trail"\nhertz = 1\n'


@pytest.mark.parametrize("mission", MISSIONS)
def test_a_mission_leaves_the_free_flight_within_half_of_gravity(mission: str) -> None:
    truth = draw_flight(8, 1, mission=mission, speed=10, seconds=150).truth
    np.testing.assert_allclose(truth[:, :30], draw_flight(8, 1).truth)
    assert np.linalg.norm(np.diff(truth[..., :3], 2, axis=1), axis=2).max() < 4.9


@pytest.mark.parametrize("mission", ["formation", "ring", "file"])
def test_a_formation_is_rigid_and_keeps_its_speed(mission: str) -> None:
    steps = np.diff(draw_flight(8, 2, mission=mission, seconds=150).truth[:, 45:, :3], axis=1)
    assert np.ptp(steps, axis=0) == pytest.approx(0, abs=1e-6)
    assert np.linalg.norm(steps, axis=2) == pytest.approx(2, rel=0.01)


def test_level_flight_keeps_the_heights_and_a_winding_file_its_gaps() -> None:
    level = draw_flight(8, 3, mission="level", seconds=90).truth[:, 45:]
    assert np.ptp(level[..., 2], axis=1).max() < 1e-9 < np.ptp(level[..., 0], axis=1).min()
    file = draw_flight(8, 3, mission="winding-file", seconds=90).truth[:, -1]
    assert np.sort(pdist(file[:, :3]))[:7] == pytest.approx(5, rel=0.01)
    assert np.ptp(file[:, 3]) > 0.2


@pytest.mark.parametrize("lie", TRAIL_LIES)
def test_a_late_lie_changes_nothing_before_its_start(lie: str) -> None:
    true = draw_flight(7, 4)
    false = falsify(true, [0, 1], lie, 4, start=10)
    np.testing.assert_array_equal(false.ranges[..., :10], true.ranges[..., :10])
    np.testing.assert_allclose(false.odometry[:, :11], true.odometry[:, :11])


@pytest.mark.parametrize(("lie", "metres"), [("slow-shrink", 0.2), ("fast-shrink", 1)])
def test_a_lone_liars_ranges_shrink_at_the_stated_speed(lie: str, metres: float) -> None:
    true = draw_flight(7, 5, spacing=20)
    false = falsify(true, [0], lie, 5, start=10)
    assert (true.ranges - false.ranges)[0, 1:, 20] == pytest.approx(metres)


def test_spinning_odometry_circles_the_centre_by_the_stated_angle() -> None:
    true = draw_flight(7, 6, motion="parked", seconds=101)
    false = falsify(dataclasses.replace(true, odometry=true.truth), [0], "spin", 6)
    first, last = (false.odometry[0] - true.truth.mean(axis=0))[[0, -1]] @ [1, 1j, 0, 0]
    assert last / first == pytest.approx(np.exp(1j * np.radians(40)))


def test_a_cut_radio_keeps_the_ranges_within_each_group() -> None:
    heard = np.isfinite(cut_radio(draw_flight(5, 7), [0, 1], 10, 12).ranges)
    assert heard.sum(axis=(0, 1))[9:13].tolist() == [20, 2 + 6, 2 + 6, 20]


def test_a_rebooted_drone_abstains_and_then_starts_a_trail_at_zero() -> None:
    flight = reboot(draw_flight(4, 8), 0, 10, 15)
    reports = [trails[0] and trails[0].to_report() for trails in flight.replay()]
    assert [second for second, report in enumerate(reports) if not report] == [*range(10, 15)]
    assert (reports[-1].times[0], reports[-1].points[0].tolist()) == (15_000, [0, 0, 0])


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 5])
def test_creeping_liars_make_no_honest_drone_a_suspect(seed: int) -> None:
    result = tmesh.run(Scenario.shipped("mission").varied(device="model"), seed=seed)
    assert {*itertools.chain(*result.logbook.suspects.values())} <= {6, 7}


@pytest.mark.slow
@pytest.mark.parametrize("lie", ["scatter", "fast-shrink"])
def test_a_mission_names_plain_liars_and_no_other_drone(lie: str) -> None:
    changes = {"device": "model", "byzantine": {lie: [6, 7]}, "partitions": [], "reboots": []}
    result = tmesh.run(Scenario.shipped("mission").varied(**changes))
    assert {*itertools.chain(*result.logbook.suspects.values())} == {6, 7}


def test_the_shipped_mission_keeps_track_through_all_its_events() -> None:
    scenario = Scenario.shipped("mission").varied(device="model")
    result, [cut], [off] = tmesh.run(scenario), scenario.partitions, scenario.reboots
    times, published = result.logbook.times, result.logbook.published
    assert not published[(times >= cut.start) & (times < cut.end)].any()
    assert not published[(times >= off.start) & (times < off.end), off.agent].any()
    for end in cut.end, off.end:
        assert published[(times >= end) & (times <= end + 15), off.agent].any()
    figures = result.to_dict()["logbook"]
    assert (result.disagreements, figures["published"] > 0.9) == (0, True)
    assert figures["rmse"] < 0.2
    assert {*itertools.chain(*result.logbook.suspects.values())} <= {6, 7}
    assert 1.5 * figures["rmse"] < figures["ekf_rmse"] < figures["odometry_rmse"]
    assert (figures["protection"]["share"] > 0.9, figures["protection"]["broken"]) == (True, 0)
    levels = result.logbook.levels[..., 0]
    assert np.nanmean(levels[times > 80]) > 1.3 * np.nanmean(levels[times < cut.start])


@pytest.mark.parametrize(
    ("keys", "has_poses"),
    [
        ("seconds = 3\nreboots = [{agent = 1, start = 1, end = 99}]", True),
        ('seconds = 2\nquestion.motion = "parked"', False),
        ("seconds = 0.001\nbyzantine.mute = 3", False),
    ],
)
def test_a_stream_of_trails_has_a_picture(keys: str, has_poses: bool, tmp_path: Path, capsys):
    (tmp_path / "a.toml").write_text(STREAM + keys)
    options = ["--picture", f"{tmp_path}/a.svg", "--json", f"{tmp_path}/a.json"]
    assert main(["run", f"{tmp_path}/a.toml", *options]) == 0
    assert "odometry alone" in (tmp_path / "a.svg").read_text(encoding="utf-8")
    printed = capsys.readouterr().out
    assert ("odometry alone" in printed) == ("with levels" in printed) == has_poses
    assert bool(json.loads((tmp_path / "a.json").read_text())["logbook"]["rmse"]) == has_poses


@pytest.mark.slow
def test_a_short_streams_animation_has_a_frame_for_each_second(tmp_path: Path) -> None:
    (tmp_path / "a.toml").write_text(STREAM + "seconds = 2")
    assert main(["run", f"{tmp_path}/a.toml", "--picture", f"{tmp_path}/a.gif"]) == 0
    with Image.open(tmp_path / "a.gif") as animation:
        assert animation.n_frames == 1 + 30 + 2


@pytest.mark.parametrize(
    ("hertz", "reboots", "message"),
    [
        (None, [(0, 1, 2)], "only a stream"),
        (1, [(5, 1, 2)], "no agent 5"),
        (1, [(0, 2, 2)], "at least 1 s after"),
        (1, [(0, 3, 6), (0, 1, 4)], "between two"),
    ],
)
def test_an_impossible_reboot_is_refused(hertz, reboots, message: str) -> None:
    tables = [dict(zip(("agent", "start", "end"), row, strict=True)) for row in reboots]
    with pytest.raises(InvalidInput, match=message):
        Scenario(agents=5, question={"kind": "trail"}, hertz=hertz, reboots=tables)


def test_a_mission_has_no_effect_without_a_stream() -> None:
    scenario = Scenario(question={"kind": "trail", "mission": "ring", "lie_start": 5})
    assert find_unused_settings(scenario).keys() == {"question.mission", "question.lie_start"}
