"""A default costs no right pose, and a log that contradicts its reading gets a word on that."""

import dataclasses
import json
from pathlib import Path

import numpy as np
import pytest

from tests.compat.beside.losses import list_errors, measure_errors, score_levels
from tests.compat.beside.missions import draw_mission, draw_traits
from tests.compat.beside.programs import run_program, write_tables
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_trails

PLAIN = {
    **{"robots": 4, "spacing": 8, "pace": 1, "noise": 0.03, "offset": 0, "scale": 1, "liars": 0},
    **dict.fromkeys(["flies", "heights", "anchors", "sightings", "pauses"], False),
    **{"command": True, "frame": "odom", "aside": 0, "early": False, "jitter": 0},
}


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def draw(seed=0, **traits):
    return draw_mission(seed, **PLAIN | traits)


def measure_share(mission):
    """Return the share of the honest poses that are right, from 30 s on."""
    output = run_program(mission)
    errors = measure_errors(mission, output)
    right = sum(error < 1 for (time, _), error in errors.items() if float(time) >= 30)
    ticks = (mission.times[-1] - 30) // (10 if mission.traits["command"] else 5) + 1
    return right / ticks / len(mission.honest)


def fuse(mission, *options):
    assert main(["fuse", *write_tables(mission), *options, "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())


MISSIONS = {
    "close rovers": {"command": False, "spacing": 2.5},
    "close drones": {"command": False, "spacing": 3, "flies": True, "heights": True},
    "a large offset among close robots": {"offset": 1.7, "spacing": 3.5, "robots": 5},
    "liars with short odometry": {"robots": 7, "liars": 2, "lie": "short odometry"},
    "rovers whose z jitters": {"robots": 3, "jitter": 0.003},
    "a rover among anchors whose z jitters": {"robots": 1, "anchors": True, "jitter": 0.02},
    "a pause": {"pauses": True},
    "converted rovers": {"frame": "odom_ned"},
    "converted drones": {"frame": "odom_ned", "flies": True, "heights": True},
    "converted drones among anchors": {"frame": "odom_ned", "flies": True, "anchors": True},
}


@pytest.mark.slow_cases(seed=[1, 2])
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", MISSIONS)
def test_default_settings_give_the_right_poses(name, seed):
    assert measure_share(draw(seed, **MISSIONS[name])) >= 0.85


def test_the_allowance_for_an_offset_withholds_no_vague_height():
    traits = PLAIN | draw_traits(np.random.default_rng(142))
    assert measure_share(draw_mission(142, **traits)) >= 0.85


@pytest.mark.parametrize(("z", "options"), [(0.2, []), (0.2, ["--no-flat"]), (2, [])])
def test_only_low_robots_are_put_on_a_plane_and_a_note_says_so(z, options):
    mission = draw(robots=3, jitter=0.003)
    mission.odometry[:, 1, 2] += z
    notes = " ".join(fuse(mission, *options)["notes"])
    assert ("a plane gives more poses" in notes) == (z < 1 and not options)


def test_drones_that_hold_different_heights_are_not_put_on_a_plane():
    mission = draw(spacing=4, jitter=0.01)
    for _, robot, target, numbers in mission.measurements:
        numbers[0] = np.hypot(numbers[0], robot - target)
    assert "a plane gives more poses" not in " ".join(fuse(mission)["notes"])


@pytest.mark.parametrize("heights", [(0.9, 3.2), (1.9, 0.3, 1.9, 0.6)])
def test_the_levels_of_a_guessed_plane_cover_heights_that_the_ranges_hide(heights):
    mission = draw(robots=len(heights), spacing=20, jitter=0.01)
    mission.truth[..., 2] += heights
    for _, robot, target, numbers in mission.measurements:
        numbers[0] = np.hypot(numbers[0], heights[robot] - heights[target])
    assert "a plane gives more poses" in " ".join(fuse(mission)["notes"])
    output = run_program(mission)
    assert max(score_levels(mission, output).values()) < 1
    for (_, robot), tick, error in list_errors(mission, output, aligned=False):
        assert error[2] < 3 * tick["sigmas"][robot][2]


def write_sightings(mission, sighted):
    """Let robots sight each other or a tag, at the heights that `sighted` has for each pair."""
    rng = np.random.default_rng(0)
    lines = ["time,agent,target,x,y,z"]
    for time, poses in zip(mission.times, mission.truth, strict=True):
        for (robot, target), height in sighted.items():
            place = [3, 3] if target == "tag" else poses[int(target[1]), :2]
            seen = (place - poses[robot, :2]) @ [1, 1j] / np.exp(1j * poses[robot, 3])
            x, y, z = rng.normal([seen.real, seen.imag, height], 0.03)
            lines.append(f"{time},r{robot},{target},{x},{y},{z}")
    Path("sightings.csv").write_text("\n".join(lines) + "\n", "utf-8")


@pytest.mark.parametrize("sighted", [{(1, "r0"): 0.4}, {(0, "tag"): 1.5, (1, "tag"): 1.1}])
def test_a_sighted_height_stays_and_costs_no_other_robot_its_pose(sighted):
    mission = draw(robots=3, jitter=0.003)
    write_sightings(mission, sighted)
    guessed, spatial, flat = (
        fuse(mission, "sightings.csv", "--frame", "r0", "--every", "10", *options)["results"][-4:]
        for options in (["--tum", "tum"], ["--no-flat"], ["--flat"])
    )
    assert any(tick["planar"] for tick in guessed)
    for tick, in_space, in_plane in zip(guessed, spatial, flat, strict=True):
        poses = tick["value"]["agents"]
        assert poses["r1"][2] == in_space["value"]["agents"]["r1"][2]
        assert tick["backed"] >= in_plane["backed"]
        assert abs(poses["r1"][2]) == pytest.approx(0.4, abs=0.1)
        assert poses["r2"][:2] == pytest.approx(in_plane["value"]["agents"]["r2"][:2], abs=0.2)
        assert all(tick["deviations"][name][2] > 0.2 for name in tick["planar"])
    assert all(path.stat().st_size for path in Path("tum").iterdir())


@pytest.mark.parametrize(
    ("sighted", "is_plane"),
    [
        ({(1, "r0"): 0}, True),
        ({(1, "r0"): 0.4}, False),
        ({(1, "r0"): 0.2, (0, "r1"): 0.2}, True),
        ({(0, "tag"): 1.5, (1, "tag"): 1.5}, True),
        ({(0, "tag"): 1.5, (1, "tag"): 1.1}, False),
    ],
)
def test_a_guessed_plane_contradicts_no_sighted_height(sighted, is_plane):
    mission = draw(robots=5, jitter=0.003)
    write_sightings(mission, sighted)
    document = fuse(mission, "sightings.csv")
    assert ("a plane gives more poses" in " ".join(document["notes"])) == is_plane
    if is_plane and (0, "tag") in sighted:
        assert document["results"][0]["value"]["landmarks"]["tag"][2] == pytest.approx(1.5, abs=0.1)


@pytest.mark.slow
@pytest.mark.parametrize("stated", [[], ["--flat"]])
def test_a_calibration_advises_no_plane_that_was_only_guessed(stated):
    document = fuse(draw(robots=3, jitter=0.003), "--calibrate", *stated)
    assert stated or "a plane gives more poses" in " ".join(document["notes"])
    for form in "options", "python":
        assert ("flat" in document["calibration"][form]) == bool(stated)


def test_one_radio_with_an_implausible_offset_gets_no_pose():
    mission = draw(command=False, robots=7)
    for _, robot, target, numbers in mission.measurements:
        numbers[0] += 2.5 * (6 in (robot, target))
    assert [*run_program(mission)["ticks"]["60.0"]["poses"]] == [*"012345"]


@pytest.mark.slow
@pytest.mark.parametrize(("start", "metres"), [(0, 2.5), (37, 3)])
def test_a_robot_whose_ranges_are_grossly_long_stays_a_suspect(start, metres):
    mission = draw(robots=7)
    for time, robot, target, numbers in mission.measurements:
        numbers[0] += metres * (6 in (robot, target) and time >= start)
    assert fuse(mission)["results"][-1]["value"]["suspects"] == ["r6"]


@pytest.mark.slow
def test_a_calibration_that_costs_poses_is_not_kept(monkeypatch):
    mission = draw(scale=1.2)
    assert fuse(mission)["calibration"]["drift"]["known_scale"] == pytest.approx(1.2, abs=0.03)

    def blur(log, calibration):
        sensor = dataclasses.replace(calibration.sensor, metres=5)
        return dataclasses.replace(log, sensor=sensor)

    monkeypatch.setattr("tmesh_robots.cli.fuse_calibration.apply_settings", blur)
    document = fuse(mission)
    assert "calibration" not in document
    assert document["results"][-1]["deviations"]


@pytest.mark.slow
def test_an_advised_calibration_that_withholds_the_poses_is_only_printed(monkeypatch):
    def blur(log, calibration):
        return dataclasses.replace(log, sensor=dataclasses.replace(calibration.sensor, metres=5))

    monkeypatch.setattr("tmesh_robots.cli.fuse_trails.apply_settings", blur)
    document = fuse(draw(), "--calibrate")
    assert document["calibration"]
    assert document["results"] == fuse(draw())["results"]
    assert "would withhold most poses" in " ".join(document["notes"])


# North-east-down by the name of a frame


def turn_down(poses):
    return poses[..., [1, 0, 2, 3]] * [1, 1, -1, -1] + [0, 0, 0, np.pi / 2]


@pytest.mark.parametrize("sign", ["heights", "anchors", "a climb", "an unmarked peer"])
def test_a_frames_name_converts_the_odometry_if_the_log_confirms_it(sign):
    traits = {"flies": True, "heights": sign == "heights", "anchors": sign == "anchors"}
    mission = draw(frame="odom_ned", robots=10, noise=0.1, **traits)
    if sign == "a climb":
        mission.odometry[..., 2] += np.minimum(mission.times, 4)[:, None]
    upright, marked = mission.odometry.copy(), slice(1 if sign == "an unmarked peer" else 10)
    mission.odometry[:, marked] = turn_down(upright[:, marked])
    words = [*write_tables(mission)]
    if sign == "an unmarked peer":
        text = Path("odometry.csv").read_text()
        Path("odometry.csv").write_text(text.replace("_ned", "").replace("r0,odom", "r0,odom_ned"))
    options = ReadOptions(anchors=words.pop()) if sign == "anchors" else None
    log = read_trails([word for word in words if word != "--anchors"], options)
    points = np.stack([poses.translation for _, poses in log.collect_odometry()], axis=1)
    assert points == pytest.approx(upright[..., :3], abs=1e-3)


def test_one_robots_depth_converts_no_other_odometry():
    mission = draw(frame="odom_ned")
    mission.odometry[20:, 3, 2] = -1.2
    points = read_trails([*write_tables(mission)]).collect_tracks()["r0"].points
    assert points == pytest.approx(mission.odometry[:, 0, :3], abs=1e-3)


def test_titles_force_a_conversion_that_nothing_confirms():
    mission = draw(frame="odom_ned", sightings=True)
    upright, mission.odometry = mission.odometry, turn_down(mission.odometry)
    options = ReadOptions(
        rename={"odometry.csv:x": "north", "odometry.csv:y": "east", "odometry.csv:z": "down"}
    )
    log = read_trails([*write_tables(mission)], options)
    assert log.collect_tracks()["r1"].points == pytest.approx(upright[:, 1, :3], abs=1e-3)


@pytest.mark.parametrize("frame", ["odom", "odom_ned"])
@pytest.mark.parametrize("axes", ["enu", "ned"])
@pytest.mark.parametrize("climb", [-1, 0, 1])
def test_stated_axes_hold_whatever_the_frame_is_called(frame, axes, climb):
    mission = draw(frame=frame)
    mission.odometry[..., 2] += climb * np.minimum(mission.times, 4)[:, None]
    upright = mission.odometry
    mission.odometry = turn_down(upright) if axes == "ned" else upright
    log = read_trails([*write_tables(mission)], ReadOptions(axes=axes))
    assert log.collect_tracks()["r1"].points == pytest.approx(upright[:, 1, :3], abs=1e-3)


def test_the_note_on_a_frames_name_leads_to_the_option():
    mission = draw(frame="odom_ned")
    upright, mission.odometry = mission.odometry, turn_down(mission.odometry)
    assert "--axes ned" in " ".join(fuse(mission)["notes"])
    pose = fuse(mission, "--axes", "ned")["results"][-1]["value"]["agents"]["r0"]
    assert pose[:3] == pytest.approx(upright[-1, 0, :3], abs=2e-3)
    assert main(["fuse", *write_tables(mission), "--axes", "up"]) == 2


# Logs that contradict their reading


def test_yaws_that_slip_far_beyond_the_drift_are_named():
    mission = draw(sightings=True)
    assert "drift" not in " ".join(fuse(mission)["notes"])
    for time in 35, 43, 51:
        poses = mission.odometry[time:, 2]
        level = (poses[:, :2] - poses[0, :2]) @ [1, 1j] * np.exp(0.15j)
        poses[:, :2] = poses[0, :2] + np.column_stack([level.real, level.imag])
        poses[:, 3] += 0.15
    notes = " ".join(fuse(mission)["notes"])
    assert "the odometry of 'r2' exceeds the stated drift" in notes
    assert "--calibrate" in notes


def scale_times(mission, factor):
    rows = [(time * factor, *rest) for time, *rest in mission.measurements]
    return dataclasses.replace(mission, times=mission.times * factor, measurements=rows)


@pytest.mark.slow
def test_times_in_milliseconds_are_refused_with_the_way_out(capsys):
    mission = scale_times(draw(), 1000)
    assert main(["fuse", *write_tables(mission), "--tum", "poses"]) == 2
    refusal = capsys.readouterr().err.splitlines()[-1]
    assert "the odometry comes only every 1,000 s" in refusal
    document = fuse(mission, *refusal.partition("give ")[2].split())
    assert len(document["results"][-1]["deviations"]) == 4


@pytest.mark.slow
def test_sparse_odometry_is_named():
    assert "only every 10 s" in fuse(scale_times(draw(), 10))["doubts"][0]


@pytest.mark.parametrize("field", ["yaw", "z", "height", "range", "bearing"])
def test_a_field_that_the_driver_never_fills_is_named(field):
    mission = draw(flies=True, heights=True, sightings=True)
    mission.odometry[:, 1, 3] *= field != "yaw"
    mission.odometry[:, 1, 2] *= field != "z"
    for _, robot, target, numbers in mission.measurements:
        sort = "height" if target is None else "range" if len(numbers) == 1 else "bearing"
        if (robot, sort) == (1, field):
            numbers[:] = [np.linalg.norm(numbers), 0, 0] if field == "bearing" else [1.0]
    notes = [note for note in fuse(mission)["notes"] if "never" in note]
    assert [note.split(" never")[0] for note in notes] == [f"a {field} of 'r1'"]
