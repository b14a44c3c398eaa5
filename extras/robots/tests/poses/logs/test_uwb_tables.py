"""Tables and PyFG files give the true trails, in the forms and with the faults of real logs."""

import math
import re
from pathlib import Path

import numpy as np
import pytest

from tmesh import InvalidInput
from tmesh.cli import main
from tmesh.formats import ReadOptions, TrailLog, read_trails
from tmesh_robots.poses.logs.files import find_trails

ROBOTS, TIMES, START = range(3), [k / 4 for k in range(40)], 1_700_000_000
SAMPLES = [(t, r) for t in TIMES for r in ROBOTS]
EDGES = [(t, r, p) for t, r in SAMPLES for p in ROBOTS if p != r]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def locate(t: float, r: int) -> tuple[float, float, float]:
    """Return the pose of a robot that drives forwards round a circle."""
    yaw = (0.1 + 0.1 * r) * t
    return 9 * r + 2 * math.sin(yaw), -2 * math.cos(yaw), yaw


def measure(t: float, r: int, p: int) -> float:
    return math.dist(locate(t, r)[:2], locate(t, p)[:2])


def write(name: str, header: str, rows) -> Path:
    Path(name).write_text("".join(",".join(map(str, row)) + "\n" for row in [[header], *rows]))
    return Path(name)


def write_odometry(pose=locate, header="time,agent,x,y,yaw", more=()) -> Path:
    return write("odom.csv", header, [*((t, f"r{r}", *pose(t, r)) for t, r in SAMPLES), *more])


def write_ranges(header="time,agent,target,range", name="r{}".format, start=0, more=()) -> Path:
    rows = [(start + t, name(r), name(p), measure(t, r, p)) for t, r, p in EDGES]
    return write("uwb.csv", header, [*more, *rows])


def read(*paths: Path, **options) -> TrailLog:
    """Read files as the command does without --kind."""
    return find_trails(paths, ReadOptions(**options))


def check_log(log: TrailLog, start: float = 0, pose=locate) -> str:
    """Check that a log has all odometry and ranges, and nothing else. Return its notes."""
    true = {(t, f"r{r}", f"r{p}"): [measure(t, r, p)] for t, r, p in EDGES}
    true |= {(t, f"r{r}", ""): np.insert(pose(t, r), 2, 0) for t, r in SAMPLES}
    rows = sorted((round(e.time - start, 4), e.robot, e.target, e.numbers) for e in log.entries)
    assert [row[:3] for row in rows] == sorted(true)
    numbers = np.concatenate([row[3] for row in rows])
    np.testing.assert_allclose(numbers, np.concatenate([true[k] for k in sorted(true)]), atol=1e-6)
    return "\n".join(log.notes)


# Names of radios


@pytest.mark.parametrize(
    "titles",
    [
        "from_id,to_id,range",
        "tag_id,anchor_id,distance",
        "tagId,anchorId,dist_m",
        "initiator,responder,Range (m)",
        "robot,peer,dis",
        "agent,header.frame_id,range",
        "source,destination,uwb_range",
        "tag_mac,anchor_mac,range_raw",
    ],
)
def test_the_usual_titles_name_both_ends(titles: str) -> None:
    check_log(read(write_odometry(), write_ranges(f"time,{titles}")))


@pytest.mark.parametrize("titles", ["sender,receiver", "uav_id,target", "agent,module", "id1,id2"])
def test_known_ids_name_the_ends_under_any_title(titles: str) -> None:
    notes = check_log(read(write_odometry(), write_ranges(f"time,{titles},range")))
    assert "as its ids are known" in notes


def test_a_flag_is_no_end_although_its_numbers_are_radios() -> None:
    ranges = write("r1_uwb.csv", "time,nlos,target,range", [(t, 0, 2, 5) for t in TIMES])
    log = read(write_odometry(), ranges, radios={f"{r}": f"r{r}" for r in ROBOTS})
    assert {(entry.robot, entry.target) for entry in log.entries if entry.target} == {("r1", "r2")}


@pytest.mark.parametrize(
    "title",
    [
        "r{}",
        "r{}.range",
        "uwb_range_{}",
        "range_r{}",
        "dist_to_r{}_mm",
        "r{}_range (mm)",
        "d{}",
        "dis_arr[{}]",
        "field.ranges{}",
        "/uwb/ranges.{}",
    ],
)
def test_a_table_may_have_a_column_for_each_peer(title: str) -> None:
    scale = 1000 if "mm" in title else 1
    rows = [(t, f"r{r}", 0.1, *(scale * measure(t, r, p) for p in ROBOTS)) for t, r in SAMPLES]
    wide = write("uwb.csv", ",".join(["time,agent,range_std", *map(title.format, ROBOTS)]), rows)
    radios = {} if "r{}" in title else {f"{r}": f"r{r}" for r in ROBOTS}
    check_log(read(write_odometry(), wide, radios=radios))


def test_an_exported_array_has_the_id_beside_each_range() -> None:
    header = "%time,field.id," + ",".join(f"field.nodes{k}.id,field.nodes{k}.dis" for k in (0, 1))
    rows = [
        (round(t * 1e9), 10 + r, *(f"{10 + p},{measure(t, r, p)}" for p in ROBOTS if p != r))
        for t, r in SAMPLES
    ]
    radios = {f"1{r}": f"r{r}" for r in ROBOTS}
    check_log(read(write_odometry(), write("uwb.csv", header, rows), radios=radios))


@pytest.mark.parametrize(
    ("titles", "cells"),
    [
        ("id1,range1,id2,range2", "{0},{2},{1},{3}"),
        ("anchor1_id,anchor2_id,anchor1_dist,anchor2_dist", "{},{},{},{}"),
        ("field.ids0,field.ids1,field.ranges0,field.ranges1", "{},{},{},{}"),
        ("anchor_ids,distances", """"['{}', '{}']","({}, {})\""""),
    ],
)
def test_a_list_of_ids_beats_the_index_of_the_ranges(titles: str, cells: str) -> None:
    rows = []
    for t, r in SAMPLES:
        metres = {f"r{p}": measure(t, r, p) for p in ROBOTS if p != r}
        rows.append((t, f"r{r}", cells.format(*metres, *metres.values())))
    check_log(read(write_odometry(), write("uwb.csv", f"time,agent,{titles}", rows)))


@pytest.mark.parametrize("frame", ["/r{}", "r{}/uwb"])
def test_a_frame_in_a_table_stands_for_its_robot(frame: str) -> None:
    check_log(read(write_odometry(), write_ranges(name=frame.format)))


@pytest.mark.parametrize(
    ("logged", "stated"),
    [
        ("1{}", "1{}"),
        ("0x6E5{}", "2824{}"),
        ("6e5{}", "0x6E5{}"),
        ("00{}", "{}"),
        ("R_0{}", ""),
        ("de:ca:00:0{}", "0xDECA000{}"),
    ],
)
def test_a_radio_finds_its_robot_in_any_spelling(logged: str, stated: str) -> None:
    radios = {stated.format(r): f"r{r}" for r in ROBOTS if stated}
    notes = check_log(read(write_odometry(), write_ranges(name=logged.format), radios=radios))
    assert ("differ only in spelling" in notes) == (logged != stated)


def test_tags_and_anchors_may_both_count_from_zero() -> None:
    odometry = write("odom.csv", "time,x,y,yaw", [(t, *locate(t, 0)) for t in TIMES])
    ranges = write("uwb.csv", "time,tag_id,anchor_id,range", [(1, 0, 0, 4), (1, 0, "0x01", 5)])
    anchors = write("anchors.csv", "id,x,y", [(0, 1, 2), (1, 3, 4)])
    log = read(odometry, ranges, anchors=anchors)
    ends = [
        (entry.robot, log.anchors[entry.target], *entry.numbers)
        for entry in log.entries
        if entry.target
    ]
    assert sorted(ends) == [(log.names[0], [1, 2, 0], 4), (log.names[0], [3, 4, 0], 5)]


def test_a_lone_robots_tables_need_not_name_it() -> None:
    odometry = write("odom.csv", "time,x,y,yaw,distance_2d", [(t, *locate(t, 0), t) for t in TIMES])
    log = read(odometry, write("uwb.csv", "time,d0,d1,x,y", [(1, 4, 5, 2, 2)]))
    assert [entry[3:5] for entry in log.entries if entry.target] == [("0", (4,)), ("1", (5,))]


# Bad rows


@pytest.mark.parametrize(
    "row",
    [
        "3.1,r1,r2,4294967.295",
        "3.1,r1,r2,ERR",
        "3.1,r1,,5",
        "3.1,,r2,5",
        "3.1,r1,r1,5",
        *(f"{time},r1,r2,5" for time in ("nan", "", "-1", "1e19", "4294967", "x")),
    ],
)
def test_a_bad_range_is_skipped_and_counted(row: str) -> None:
    notes = check_log(read(write_odometry(), write_ranges(more=[[row]])))
    assert "invalid measurements: 1; the first is in uwb.csv: line 2" in notes


@pytest.mark.parametrize(
    "row",
    [
        "3.1,r1,3e9,1e9,0",
        "3.1,r1,7000,0,900",
        "3.1,r1,1,2,",
        "3.1,r1,1.2.3,0,0",
        "99,r1,9,0,0",
        "1.7e9,r1,9,0,0",
    ],
)
def test_a_bad_pose_is_skipped_and_counted(row: str) -> None:
    notes = check_log(read(write_odometry(more=[[row]]), write_ranges()))
    assert "invalid measurements: 1; the first is in odom.csv: line 122" in notes


@pytest.mark.parametrize("cell", ["(2.5)", "2.5-", "2.5 m"])
def test_rows_in_another_notation_are_refused_and_not_skipped(cell: str) -> None:
    rows = [[f"3.{k},r1,1,{cell},0"] for k in (1, 2, 3)]
    with pytest.raises(InvalidInput, match=r"line 124: .* in column 'y' is not a finite number"):
        read(write_odometry(more=rows), write_ranges())


# Times

EXPORTS = {
    "%time,field.header.stamp": lambda received, stamp: (received, stamp),
    "Time,header.stamp.secs,header.stamp.nsecs": lambda r, s: (r / 10**9, *divmod(s, 10**9)),
    "__time,/odom/header/stamp/sec,/odom/header/stamp/nanosec": lambda r, s: (
        r / 10**9,
        *divmod(s, 10**9),
    ),
    "time,stamp": lambda received, stamp: (received / 10**9, stamp / 10**9),
}

#: The seconds by which a robot's time of receipt and its stamp are off.
CLOCKS = {
    "late receipt": lambda t, r: (0.4, 0),
    "a delay that sets in": lambda t, r: (0.6 * (t > 5), 0),
    "another clock": lambda t, r: (0, 300 * r),
    "a step back": lambda t, r: (0, -0.7 * (r == 2 and t > 5)),
    "a step ahead": lambda t, r: (0, 30 * (r == 2 and t > 5)),
    "no stamps": lambda t, r: (0, -START - t),
}


@pytest.mark.slow_cases(titles=[*EXPORTS][1:])
@pytest.mark.parametrize("clock", CLOCKS)
@pytest.mark.parametrize("titles", EXPORTS)
def test_a_stamp_beats_the_receipt_if_it_shares_the_clock(titles: str, clock: str) -> None:
    rows = []
    for t, r in SAMPLES:
        times = (round((START + t + off) * 1000) * 10**6 for off in CLOCKS[clock](t, r))
        rows.append((*EXPORTS[titles](*times), f"r{r}", *locate(t, r)))
    odometry = write("odom.csv", f"{titles},agent,x,y,yaw", rows)
    check_log(read(odometry, write_ranges(start=START)), START)


def test_a_single_clock_that_is_set_back_gets_a_note() -> None:
    rows = [(t - 0.7 * (t > 5), "r0", *locate(t, 0)) for t in TIMES]
    log = read_trails(write("odom.csv", "time,agent,x,y,yaw", rows))
    assert "the time of 'r0' falls in odom.csv: line 23" in " ".join(log.notes)


def write_pyfg(vertex_time=float, edge_time=float) -> Path:
    """Write a robot that drives away from a landmark, and is t metres from it at the time t."""
    lines = [f"VERTEX_SE2 {vertex_time(t)} A{t} 0 0 0" for t in range(20)]
    for t in range(1, 20):
        lines.append(f"EDGE_SE2 {edge_time(t)} A{t - 1} A{t} 1 0 0 1 0 0 1 0 1")
        lines.append(f"EDGE_RANGE {edge_time(t)} A{t} L0 {t} 1")
    return write("log.pyfg", "\n".join(lines), [])


@pytest.mark.parametrize(
    "clocks",
    [
        (float, lambda t: 0),
        (float, lambda t: t - 1),
        (lambda t: 0, float),
        (lambda t: t + 0.4 * (t % 3 - 1), float),
    ],
    ids=["zero", "start", "edges", "jittery vertices"],
)
def test_pyfg_takes_its_times_from_the_edges_unless_the_vertices_disagree(clocks: tuple) -> None:
    entries = read(write_pyfg(*clocks)).entries
    assert [entry.time - entry.numbers[0] for entry in entries] == [0] * 39


@pytest.mark.parametrize(
    ("good", "bad", "lost"),
    [
        ("L0 7 ", "L0 4294967 ", 1),
        ("L0 7 ", "L0 nan ", 1),
        ("A6 A7 1", "A6 A7 3e9", 0),
        ("7.0 A6 A7", "1e9 A6 A7", 2),
    ],
)
def test_a_bad_record_of_pyfg_is_skipped_and_counted(good: str, bad: str, lost: int) -> None:
    log = read(write("log.pyfg", write_pyfg().read_text().replace(good, bad), []))
    assert [entry.time - entry.numbers[0] for entry in log.entries] == [0] * (39 - lost)
    assert "invalid measurements: " in " ".join(log.notes)


# Units


@pytest.mark.parametrize("unit", [float, math.degrees])
@pytest.mark.parametrize(("pace", "laps"), [(1, 3), (1, 0), (-1, 20), (0.03, 0)])
def test_the_direction_of_travel_tells_the_unit_of_the_yaw(unit, pace: float, laps: int) -> None:
    def pose(t: float, r: int, unit=float) -> tuple:
        x, y, yaw = locate(pace * t, r)
        return x, y, unit(yaw + laps * math.tau)

    check_log(read(write_odometry(lambda t, r: pose(t, r, unit)), write_ranges()), pose=pose)


@pytest.mark.slow
@pytest.mark.parametrize(("angles", "unit"), [("radians", float), ("degrees", math.degrees)])
@pytest.mark.parametrize("rate", [0.3, 0.003])
def test_a_drone_that_flies_sideways_needs_the_unit_of_its_yaw(angles, unit, rate) -> None:
    paths = write_odometry(lambda t, r: (t, r, unit(rate * t))), write_ranges()
    with pytest.raises(InvalidInput, match="no unit is stated for 'yaw'; give --angles"):
        read(*paths)
    check_log(read(*paths, angles=angles), pose=lambda t, r: (t, r, rate * t))


def test_the_travel_does_not_tell_the_unit_of_a_bearing() -> None:
    rows = [(t, *locate(t, 0), "", "", "") for t in TIMES] + [(1, "", "", "", "pad", 2, 5)]
    with pytest.raises(InvalidInput, match="no unit is stated for 'bearing'"):
        read(write("odom.csv", "time,x,y,yaw,target,range,bearing", rows))


def test_millimetres_without_a_unit_get_a_note() -> None:
    log = read(write_odometry(), write("uwb.csv", "time,from,to,range", [(1, "r0", "r1", 9100)]))
    assert "the median range is 9,100 m; a title like range_mm" in " ".join(log.notes)


# Advice


def test_odometry_in_utm_gets_a_nearer_origin() -> None:
    odometry = write_odometry(lambda t, r: np.add(locate(t, r), (465_000, 5_247_000, 0)))
    assert "moved to [465000.0, 5247000.0, 0.0]" in check_log(read(odometry, write_ranges()))


def test_the_command_blames_the_table_of_ranges_and_its_advice_spares_the_odometry(capsys) -> None:
    radios = {f"1{r}": f"r{r}" for r in ROBOTS}
    ranges = write_ranges("time,agent,id,range", name="1{}".format)
    paths = write_odometry(header="time,id,x,y,yaw"), ranges
    assert main(["fuse", *map(str, paths)]) != 0
    [old] = re.findall(r"uwb.csv: line 1: .* --rename '(.*)=target'", capsys.readouterr().err)
    for name in (old.replace("OLD", "id"), "id"):
        check_log(read(*paths, rename={name: "target"}, radios=radios))


def test_a_renamed_frame_does_not_turn_odometry_into_sightings() -> None:
    odometry = write_odometry(lambda t, r: (*locate(t, r), "odom"), "time,agent,x,y,yaw,frame_id")
    ranges = write_ranges("time,agent,frame_id,range")
    check_log(read(odometry, ranges, rename={"frame_id": "target"}))


def test_titles_and_angles_spare_a_table_that_states_its_own() -> None:
    paths = write_odometry(header="time,agent,x,y,yaw_rad"), write_ranges("")
    check_log(read(*paths, titles=["time", "agent", "target", "range"], angles="degrees"))


def test_unknown_radios_are_refused_with_the_option_that_names_them() -> None:
    with pytest.raises(InvalidInput, match=r"uwb.csv: line 2: .* --radios 10=ROBOT"):
        read(write_odometry(), write_ranges(name="1{}".format))
