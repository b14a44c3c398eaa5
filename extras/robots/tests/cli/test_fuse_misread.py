"""A spoilt log gives right poses, or its cause is named. A right log raises no doubt."""

import dataclasses
import json
import re
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from extras.robots.tests.poses.logs.surveyed_logs import (
    Site,
    change_unit,
    make_site,
    permute_ids,
    swap_axes,
    write_table,
)
from tests.public_data import find_data
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_trails

NED = Rotation.from_matrix([[0, 1, 0], [1, 0, 0], [0, 0, -1]])


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def fuse(capsys):
    def run(*arguments: str) -> tuple[dict, str]:
        """Return the JSON of `tmesh fuse`, and its last line of errors if it refuses."""
        capsys.readouterr()
        if main(["fuse", *arguments, "--json", "out.json"]):
            return {"results": [], "doubts": []}, capsys.readouterr().err.splitlines()[-1]
        return json.loads(Path("out.json").read_bytes()), ""

    return run


def check_poses(site: Site, document: dict) -> None:
    errors = site.measure_errors(document)
    assert len(errors) >= len(site.truth)
    assert (errors < (0.5, 10)).all()


def draw_site(seed: int) -> tuple[Site, np.random.Generator]:
    rng = np.random.default_rng(seed)
    robots, anchors = rng.choice([1, 1, 2, 4]), rng.choice([4, 5, 6, 8])
    return make_site(seed, robots, anchors, rng.random() < 0.5, rng.choice([0.03, 0.1])), rng


SEEDS = [1000, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1001, 1016))]


@pytest.mark.slow
@pytest.mark.long_cases(seed=range(1004, 1016))
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("spoil", [permute_ids, swap_axes, change_unit])
def test_a_spoilt_log_gives_right_poses_or_names_the_cause(spoil, seed: int, fuse) -> None:
    site, rng = draw_site(seed)
    spoilt, cause = spoil(site, rng)
    document, refusal = fuse(*spoilt.write())
    if not re.search(cause, " ".join([refusal, *document["doubts"]])):
        check_poses(site, document)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_right_log_raises_no_doubt_and_loses_nothing(seed: int) -> None:
    site, _ = draw_site(seed)
    log = read_trails(site.write()[:2], ReadOptions(anchors="anchors.csv"))
    assert (log.doubts, log.anchors.keys()) == ([], site.anchors.keys())
    assert len(log.entries) == len(site.times) * (len(site.truth) + len(site.ranges))


@pytest.mark.slow
@pytest.mark.long_cases(name=["labyrinth", "plaza-2"])
@pytest.mark.parametrize("name", ["labyrinth", "miluv-1", "miluv-3", "plaza-2"])
def test_a_real_recording_is_doubted_only_with_a_spoilt_survey(name: str) -> None:
    folder = find_data(f"uwb-robots/{name}")
    header, *rows = (line.split(",") for line in (folder / "anchors.csv").read_text().split())

    def doubt(titles: list[str], rows: list[list[str]]) -> str:
        options = ReadOptions(anchors=write_table("anchors.csv", ",".join(titles), rows))
        log = read_trails([folder / "odometry.csv", folder / "ranges.csv"], options)
        return " ".join(log.doubts)

    assert doubt(header, rows) == ""
    assert "mirrored" in doubt(["id", "y", "x", "z"], rows)
    swapped = [[rows[1][0], *rows[0][1:]], [rows[0][0], *rows[1][1:]], *rows[2:]]
    assert " ids " in doubt(header, swapped)


# The survey


def test_a_survey_that_counts_from_one_is_not_used(fuse) -> None:
    site = make_site(1)
    ranges = {(robot, anchor[1:]): metres for (robot, anchor), metres in site.ranges.items()}
    anchors = {str(int(name[1:]) + 1): point for name, point in site.anchors.items()}
    document, _ = fuse(*dataclasses.replace(site, ranges=ranges, anchors=anchors).write())
    unmatched, refuted = document["doubts"]
    assert re.search("anchors '4'.* targets '0'", unmatched)
    assert "'0=1', '1=2', '2=3', '3=4'" in refuted
    assert document["results"][-1]["frame"] == "r0"


@pytest.mark.slow
def test_two_swapped_ids_leave_the_other_anchors_in_use(fuse) -> None:
    site = make_site(2, anchors=8)
    swapped = site.anchors | {"A1": site.anchors["A5"], "A5": site.anchors["A1"]}
    document, _ = fuse(*dataclasses.replace(site, anchors=swapped).write())
    assert document["doubts"][0].startswith("the anchors 'A1', 'A5' are not used")
    assert document["results"][-1]["frame"] is None
    check_poses(site, document)


@pytest.mark.slow
def test_calibration_publishes_no_mirror_image(fuse, capsys) -> None:
    site = make_site(3)
    mirrored = {name: point[[1, 0, 2]] for name, point in site.anchors.items()}
    document, _ = fuse(*dataclasses.replace(site, anchors=mirrored).write(), "--calibrate")
    assert document["calibration"]["drift"]["degrees"] < 5
    assert re.search(r"\n\nwarning: .*mirrored", capsys.readouterr().out)
    check_poses(site, document)


@pytest.mark.slow
def test_anchors_that_only_one_robot_measures_cost_no_pose_and_get_their_cure(fuse) -> None:
    site = make_site(4, robots=4)
    site.ranges = {ends: m for ends, m in site.ranges.items() if ends[0] == "r0" or ends[1] > "B"}
    document, _ = fuse(*site.write())
    check_poses(site, document)
    [cure] = re.findall(r"--faults \d+", " ".join(document["doubts"]))
    document, _ = fuse(*site.write(), *cure.split())
    assert (document["doubts"], document["results"][-1]["frame"]) == ([], None)
    check_poses(site, document)


@pytest.mark.parametrize(
    ("logged", "surveyed"),
    [
        ("1A2B 1234 0C31 4001", "0x1A2B 0x1234 0x0C31 0x4001"),
        ("1A2B 1234 0C31 4001", "6699 4660 3121 16385"),
        ("6699 4660 3121 16385", "1A2B 1234 0C31 4001"),
        ("0x1A2B 4660 0C31 0x4001", "1a2b 0x1234 3121 4001"),
    ],
)
def test_ids_match_in_either_base(logged: str, surveyed: str, fuse) -> None:
    site = make_site(5)
    ranges = dict(zip((("r0", id) for id in logged.split()), site.ranges.values(), strict=True))
    anchors = dict(zip(surveyed.split(), site.anchors.values(), strict=True))
    document, _ = fuse(*dataclasses.replace(site, ranges=ranges, anchors=anchors).write())
    assert document["results"][-1]["value"]["landmarks"].keys() == anchors.keys()
    check_poses(site, document)


@pytest.mark.parametrize(
    "titles", ["addr{0},dist{0}", "nodes{0}.node_id,nodes{0}.distance", "who_{0},range_{0}"]
)
def test_columns_of_known_ids_beat_the_index_of_a_range(titles: str, fuse) -> None:
    site, rng = make_site(6), np.random.default_rng(0)
    series, site.anchors = [*site.ranges.values()], dict(enumerate(site.anchors.values()))
    rows = (
        [time, *(cell for n in rng.permutation(4) for cell in (n, series[n][k]))]
        for k, time in enumerate(site.times)
    )
    table = write_table("uwb.csv", ",".join(["time", *map(titles.format, range(4))]), rows)
    check_poses(site, fuse(site.write_odometry(), table, "--anchors", site.write_anchors())[0])


def test_flags_beside_the_ranges_name_no_peers(fuse) -> None:
    site, rng = make_site(6), np.random.default_rng(0)
    site.anchors = dict(enumerate(site.anchors.values()))
    rows = np.column_stack([site.times, *site.ranges.values(), *rng.integers(3, size=(4, 121))])
    table = write_table("uwb.csv", "time,d0,d1,d2,d3,nlos0,nlos1,nlos2,nlos3", rows)
    check_poses(site, fuse(site.write_odometry(), table, "--anchors", site.write_anchors())[0])


# Axes


def write_ned(site: Site, header: str) -> str:
    """Write a lone robot's odometry with z down, in its world and in its body."""
    poses = site.odometry[0]
    turns = NED * Rotation.from_euler("z", poses[:, 3:]) * Rotation.from_euler("x", np.pi)
    angles = turns.as_quat(scalar_first=True) if "q[0]" in header else turns.as_euler("ZYX")[:, :1]
    times = (site.times * 1e6).astype(int) if "timestamp" in header else site.times
    more = {"frame_id": ["odom_ned"], "xy_valid": [1], "pose_frame": [1]}
    rows = (
        [time, *NED.apply(pose[:3].copy()), *turn, *more.get(header.split(",")[-1], [])]
        for time, pose, turn in zip(times, poses, angles, strict=True)
    )
    return write_table("r0.csv", header, rows)


@pytest.mark.parametrize(
    "header",
    [
        "time,x,y,z,yaw,frame_id",
        "time,north,east,down,yaw",
        "time,x_ned,y_ned,z_ned,yaw",
        "time,ned.x,ned.y,ned.z,yaw_rad",
        "timestamp_us,position[0],position[1],position[2],q[0],q[1],q[2],q[3],pose_frame",
        "timestamp_us,x,y,z,heading,xy_valid",
    ],
)
def test_odometry_that_is_marked_north_east_down_is_turned_up(header: str, fuse) -> None:
    site = make_site(7, anchors=6, flies=True)
    document, _ = fuse(write_ned(site, header), *site.write()[1:])
    assert (document["doubts"], document["results"][-1]["frame"]) == ([], None)
    check_poses(site, document)


def test_results_stay_north_east_down_if_the_survey_is(fuse) -> None:
    site = make_site(7, anchors=6, flies=True)
    path = write_ned(site, "time,x,y,z,yaw,frame_id")
    site.anchors = {name: NED.apply(point) for name, point in site.anchors.items()}
    site.truth = np.c_[NED.apply(site.truth[0, :, :3]), np.pi / 2 - site.truth[0, :, 3]][None]
    document, _ = fuse(path, *site.write()[1:])
    assert (document["doubts"], document["results"][-1]["frame"]) == ([], None)
    check_poses(site, document)


def read_doubts(*paths: str) -> str:
    return " ".join(read_trails(paths).doubts)


def test_a_compass_heading_and_an_unmarked_depth_are_doubted() -> None:
    site = make_site(8, anchors=6, flies=True)
    site.odometry *= [1, 1, -1, -1]
    heights = write_table(
        "r0.csv", "time,height", zip(site.times, site.truth[0, :, 2], strict=True)
    )
    doubts = read_doubts(site.write_odometry(), heights)
    assert re.search("the yaw of 'r0' .* clockwise.* the heights of 'r0' .*north-east-down", doubts)


def test_one_robots_unit_is_named_but_left_to_the_tracker(fuse) -> None:
    site = make_site(9, robots=5, anchors=0)
    site.odometry[4, :, :3] /= 0.3048
    document, _ = fuse(*site.write())
    assert re.match("unless 'r4' is faulty.* its coordinates are in ft", document["doubts"][0])
    assert document["results"][-1]["reasons"].keys() == {"r4"}


def test_positions_with_northing_first_are_not_used(fuse) -> None:
    site = make_site(10, robots=3, anchors=0)
    rows = [
        (time, f"r{n}", y + 6e6, x + 5e5)
        for n, poses in enumerate(site.truth)
        for time, (x, y, *_) in zip(site.times, poses, strict=True)
    ]
    document, _ = fuse(
        *site.write(), write_table("gps.csv", "time,agent,position_x,position_y", rows)
    )
    assert re.match("the positions are not used: .* mirrored", document["doubts"][0])
    check_poses(site, document)


def test_sightings_in_the_frame_of_a_camera_are_not_used(fuse) -> None:
    site = make_site(11, robots=2, anchors=0)
    x, y, _, yaw = site.truth[0].T
    seen = (3 + 9j - x - 1j * y) * np.exp(-1j * yaw)
    rows = ((t, "r0", "tag", -s.imag, 0, s.real) for t, s in zip(site.times, seen, strict=True))
    document, _ = fuse(*site.write(), write_table("tags.csv", "time,agent,target,x,y,z", rows))
    assert re.match("the sightings are not used: .* camera", document["doubts"][0])


# Readings


def count_entries(site: Site, *more: str) -> int:
    return sum(
        entry.sort != "odometry" for entry in read_trails([*site.write()[:2], *more]).entries
    )


@pytest.mark.slow_cases(noise=[0.1])
@pytest.mark.parametrize(("noise", "end"), [(0.03, 100), (0, 100), (0.1, 121)])
def test_a_repeated_range_is_skipped(noise: float, end: int, fuse) -> None:
    site = make_site(12, noise=noise)
    for metres in site.ranges.values():
        metres[60:end] = metres[60]
    assert count_entries(site) == 4 * (121 - (end - 61))
    document, _ = fuse(*site.write(), "--every", "10")
    assert "repeat to the digit" in " ".join(document["notes"])
    assert site.measure_errors(document)[:, 0].max() < 0.5 + 5 * noise


def test_coarse_radios_and_formations_keep_their_equal_ranges() -> None:
    site = make_site(13, noise=0.02)
    site.ranges = {ends: metres.round(1) for ends, metres in site.ranges.items()}
    assert count_entries(site) == 4 * 121
    pair = make_site(13, robots=2, anchors=0, noise=0)
    pair.truth[1, 60:] = pair.truth[0, 60:] + pair.truth[1, 60] - pair.truth[0, 60]
    pair.odometry = pair.truth
    pair.ranges["r1", "r0"] = np.linalg.norm((pair.truth[0] - pair.truth[1])[:, :3], axis=1)
    assert count_entries(pair) == 121


def test_a_height_at_its_bound_is_skipped() -> None:
    site = make_site(14, anchors=6, flies=True)
    heights = np.random.default_rng(0).normal(site.truth[0, :, 2], 0.02).round(3).clip(max=2.2)
    path = write_table("r0.csv", "time,height", zip(site.times, heights, strict=True))
    log = read_trails([*site.write()[:2], path])
    kept = {entry.time: entry.numbers[0] for entry in log.entries if entry.sort == "height"}
    true = dict(zip(site.times, site.truth[0, :, 2], strict=True))
    assert max(abs(metres - true[time]) for time, metres in kept.items()) < 0.3
    assert kept.keys() >= {*site.times[heights < 2.2]}


# Advice


def test_a_constant_z_gets_the_advice_that_works_first(fuse, capsys) -> None:
    site = make_site(15, robots=4, anchors=0)
    site.odometry[..., 2] = 0.0085
    check_poses(site, fuse(*site.write())[0])
    document, _ = fuse(*site.write(), "--no-flat")
    assert document["results"][-1]["reasons"]
    first = capsys.readouterr().out.split("\n\n")[-1].splitlines()[0]
    check_poses(site, fuse(*site.write(), *re.findall(r"--\w+", first))[0])


@pytest.mark.slow
@pytest.mark.parametrize("factor", [1e3, 1e6, 1e9])
def test_times_in_another_unit_get_the_advice_that_works(factor: float, fuse) -> None:
    site = make_site(16)
    arguments = dataclasses.replace(site, times=site.times * factor).write()
    document, refusal = fuse(*arguments)
    cure = re.search(r"--rename time=\w+", " ".join([refusal, *document["doubts"]]))[0]
    check_poses(site, fuse(*arguments, *cure.split())[0])


def test_a_crazyflies_log_is_read_and_a_second_pose_needs_a_choice(fuse) -> None:
    site = make_site(17)
    site.anchors = dict(enumerate(site.anchors.values(), 1))
    poses = site.odometry[0] * [1, 1, 1, 180 / np.pi]
    rows = np.column_stack([site.times, poses, *site.ranges.values(), poses])
    titles = ["time", *(f"stateEstimate.{part}" for part in "xyz"), "stabilizer.yaw"]
    titles += [f"ranging.distance{k}" for k in site.anchors]
    anchors = "--anchors", site.write_anchors()
    check_poses(site, fuse(write_table("r0.csv", ",".join(titles), rows[:, :9]), *anchors)[0])
    titles += [f"ctrltarget.{part}" for part in ("x", "y", "z", "yaw")]
    for options in anchors, ():
        _, refusal = fuse(write_table("r0.csv", ",".join(titles), rows), *options)
        assert re.search("stateEstimate.x.*--rename", refusal)


def test_a_pose_with_a_prefix_does_not_displace_plain_odometry(fuse) -> None:
    site = make_site(18)
    Path("run").mkdir()
    for name in site.write()[:2]:
        Path(name).rename(Path("run", name))
    write_table("run/mocap.csv", "time,gt.x,gt.y,gt.yaw", np.c_[site.times, site.truth[0, :, 1:]])
    check_poses(site, fuse("run", "--anchors", "anchors.csv")[0])


def test_the_command_tabulates_what_it_understood(capsys) -> None:
    site = make_site(19, robots=2, anchors=3)
    site.anchors["spare"] = np.zeros(3)
    site.ranges = {(a, {"r0": "7"}.get(b, b)): 1000 * m for (a, b), m in site.ranges.items()}
    arguments = [*site.write(), "--radios", "7=r0", "--rename", "range=range_mm,z=battery"]
    assert main(["fuse", *arguments]) == 0
    lines = [line for line in capsys.readouterr().err.splitlines() if line.startswith("  ")]
    assert dict(re.split(" {2,}", line.strip()) for line in lines) == {
        "robots": "2 (r0, r1), in one plane",
        "radios on robots": "1 (7 on r0)",
        "surveyed anchors": "3 (A0, A1, A2)",
        "time": "60.0 s, from 0 s on",
        "poses of odometry": "242, at 2 Hz for each robot",
        "ranges": "847, at 2 Hz for each robot and target",
        "units": "coordinates in m, angles in rad, ranges in mm",
        "unused anchors": "1 (spare)",
        "unused columns": "1 (battery)",
    }


# Logs that 0.4.0 read


@pytest.mark.slow_cases(form=["r0{}"])
@pytest.mark.parametrize("form", ["dock/r{}", "r0{}"])
def test_fixed_radios_that_are_named_like_robots_stay_apart(form: str, fuse) -> None:
    site = make_site(20, robots=4, anchors=3)
    names = {name: form.format(name[1:]) for name in site.anchors}
    site.ranges = {(a, names.get(b, b)): metres for (a, b), metres in site.ranges.items()}
    document, _ = fuse(*site.write()[:2])
    assert document["results"][-1]["value"]["landmarks"].keys() == {*names.values()}
    check_poses(site, document)


@pytest.mark.parametrize("names", [("a", "A"), ("a", "R0")])
def test_different_radios_whose_names_differ_only_in_case_are_refused(names, fuse) -> None:
    site = make_site(21, anchors=2)
    site.ranges = dict(zip([("r0", name) for name in names], site.ranges.values(), strict=True))
    assert "differ only in case" in fuse(*site.write()[:2])[1]


@pytest.mark.parametrize("name", ["r{}", "{}"])
def test_spare_columns_that_look_like_ranges_are_not_used(name: str) -> None:
    site, rng = make_site(22, robots=4, anchors=0), np.random.default_rng(0)
    rows = (
        (time, name.format(n), *pose, 1, rng.integers(300, 700) / 100)
        for n, poses in enumerate(site.odometry)
        for time, pose in zip(site.times, poses, strict=True)
    )
    path = write_table("odometry.csv", "time,agent,x,y,z,yaw,d1,d2", rows)
    site.ranges = {tuple(name.format(e[1:]) for e in ends): m for ends, m in site.ranges.items()}
    log = read_trails([path, site.write_ranges()])
    assert {entry.path.name for entry in log.entries if entry.target} == {"ranges.csv"}
    assert log.unused == ["d1", "d2"]


def test_true_ranges_beside_the_odometry_stay_in_use() -> None:
    site = make_site(23, robots=3, anchors=2, noise=0.1)
    rows = (
        (time, f"r{n}", *poses[k], *(site.ranges[f"r{n}", f"A{a}"][k] for a in (0, 1)))
        for n, poses in enumerate(site.odometry)
        for k, time in enumerate(site.times)
    )
    path = write_table("odometry.csv", "time,agent,x,y,z,yaw,d0,d1", rows)
    site.ranges = {ends: metres for ends, metres in site.ranges.items() if ends[1] > "B"}
    assert len(read_trails([path, site.write_ranges()]).entries) == 121 * (3 + 6 + 3)


def test_a_pause_of_a_year_loses_no_run() -> None:
    site = make_site(24)
    site.times[70:] += 365 * 86_400
    assert len(read_trails(site.write()[:2]).entries) == 121 * 5


# Right data that only look wrong


@pytest.mark.slow
@pytest.mark.parametrize("factor", [100, 1000])
def test_one_liars_odometry_refutes_no_log(factor: int) -> None:
    site = make_site(25, robots=4)
    site.odometry[3, :, :3] *= factor
    log = read_trails(site.write()[:2], ReadOptions(anchors="anchors.csv"))
    assert log.anchors.keys() == site.anchors.keys()
    assert sum(entry.sort == "range" for entry in log.entries) == 121 * len(site.ranges)


def test_frames_stay_their_robots_despite_speed_and_a_liar() -> None:
    site = make_site(26, robots=4, anchors=0)
    site.times /= 8
    site.ranges["r3", "r3"] = np.linspace(1, 9, 121)
    site.ranges = {(a, f"{b}/uwb"): metres for (a, b), metres in site.ranges.items()}
    targets = {entry.target for entry in read_trails(site.write()).entries}
    assert targets == {"", "r0", "r1", "r2"}


def test_signal_strengths_and_a_hall_in_the_north_change_nothing() -> None:
    site, rng = make_site(27, anchors=2), np.random.default_rng(0)
    rows = np.c_[site.times, site.odometry[0], *site.ranges.values(), rng.normal(60, 3, (121, 2))]
    header = "time,x,y,z,yaw,range_node0,range_node1,power_node0,power_node1,frame_id"
    log = read_trails(write_table("r.csv", header, ([*row, "north_hall/odom"] for row in rows)))
    assert {entry.target for entry in log.entries} == {"", "node0", "node1"}
    poses = [entry.numbers for entry in log.entries if entry.sort == "odometry"]
    np.testing.assert_allclose(poses, site.odometry[0])


def test_a_robot_that_is_only_sighted_and_a_diverged_pose_raise_no_warning() -> None:
    site = make_site(28, robots=2, anchors=0)
    site.odometry[0, 50, 0] = 1e200
    rows = ((time, "r1", "r0", 1, 2) for time in site.times)
    assert (
        read_doubts(site.write_odometry(), write_table("seen.csv", "time,agent,target,x,y", rows))
        == ""
    )


# Further faults


@pytest.mark.slow
def test_a_long_wait_hides_no_mirror() -> None:
    site, rng = make_site(29), np.random.default_rng(0)
    index = np.arange(-900, 121).clip(0)
    site.times, site.odometry = np.arange(len(index)) / 2, site.odometry[:, index]
    site.ranges = {ends: rng.normal(metres[index], 0.02) for ends, metres in site.ranges.items()}
    site.anchors = {name: point[[1, 0, 2]] for name, point in site.anchors.items()}
    [doubt] = read_trails(site.write()[:2], ReadOptions(anchors="anchors.csv")).doubts
    assert re.search("are not used: .* mirrored", doubt)


@pytest.mark.slow
def test_late_ranges_are_doubted_and_not_calibrated_away(fuse) -> None:
    site = make_site(30, robots=2)
    site.ranges = {ends: np.r_[metres[:4], metres[:-4]] for ends, metres in site.ranges.items()}
    document, _ = fuse(*site.write())
    assert "about 2 s late" in " ".join(document["doubts"])
    assert "calibration" not in document


@pytest.mark.parametrize(
    ("factor", "offset", "words"), [(1, 0, "^$"), (1, -1.5, "survey's z = 0"), (3.28, 0, "in ft")]
)
def test_heights_are_held_against_the_anchors(factor: float, offset: float, words: str) -> None:
    site = make_site(31, anchors=6, flies=True)
    heights = zip(site.times, factor * site.truth[0, :, 2] + offset, strict=True)
    paths = [*site.write()[:2], write_table("r0.csv", "time,height", heights)]
    assert re.search(words, " ".join(read_trails(paths, ReadOptions(anchors="anchors.csv")).doubts))


@pytest.mark.parametrize("form", ["list", "titles"])
def test_anchors_ids_may_be_a_list_or_the_titles_beside_the_pose(form: str) -> None:
    site = make_site(32, anchors=2)
    titles, cells = {
        "list": ("responders,ranges", '"[A1, A0]","[{1}, {0}]"'),
        "titles": ("A0,A1", "{},{}"),
    }[form]
    ranges = map(cells.format, *site.ranges.values())
    rows = (
        [t, *pose, own] for t, pose, own in zip(site.times, site.odometry[0], ranges, strict=True)
    )
    survey = [(name, y, x) for name, (x, y, _) in site.anchors.items()]
    options = ReadOptions(anchors=write_table("anchors.csv", "id,northing,easting", survey))
    log = read_trails(write_table("r.csv", f"time,x,y,z,yaw,{titles}", rows), options)
    for name, point in site.anchors.items():
        assert log.anchors[name] == [*point]
        assert [e.numbers[0] for e in log.entries if e.target == name] == [*site.ranges["r0", name]]
