"""A table with times gives each agent's nearest row at each instant."""

from pathlib import Path

import numpy as np
import pytest

from tmesh import InvalidInput, Point, fuse
from tmesh.formats import EdgeOptions, ReadOptions, instants, read_edges, read_questions
from tmesh_robots.poses.replay import read_log


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read(*texts: str, every: float = 1, **options):
    names = [f"{number}.csv" for number in range(len(texts))]
    for name, text in zip(names, texts, strict=True):
        Path(name).write_text(text)
    return read_log(names, ReadOptions(every=every, **options))


def test_each_agent_gives_its_nearest_row_whatever_the_order() -> None:
    rng = np.random.default_rng(3)
    times = rng.uniform(0, 6, (3, 40)).round(6).tolist()
    rows = [f"{t},{agent},{t},0" for agent in range(3) for t in times[agent]]
    questions = read("\n".join(["time,agent,x,y", *rng.permutation(rows)]), every=0.25)
    expected = {}
    for instant in (k / 4 for k in range(25)):
        nearest = [min(own, key=lambda t: abs(t - instant)) for own in times]
        expected[instant] = [Point([t, 0]) if abs(t - instant) < 0.125 else None for t in nearest]
    assert [(float(question.group["time"]), question.evidence) for question in questions] == [
        (instant, evidence) for instant, evidence in expected.items() if any(evidence)
    ]


@pytest.mark.parametrize(
    ("title", "cell", "time"),
    [
        ("t", "1.1", "1.1"),
        ("time_ms", "1149", "1.1"),
        ("time (microseconds)", "1150000", "1.2"),
        ("timestamp_ns", "1700000000300000000", "1700000000.3"),
        ("stamp (ms)", "1700000000300", "1700000000.3"),
        ("datetime", "2023-11-14T22:13:20.3Z", "1700000000.3"),
        ("time", "11/14/2023 22:13:20.3", "1700000000.3"),
        ("time", "01:00:00.3", "3600.3"),
        ("time,nanosec", "1700000000,300000000", "1700000000.3"),
    ],
)
def test_instants_are_seconds_on_the_clock_of_the_log(title: str, cell: str, time: str) -> None:
    [question] = read(f"{title},agent,x,y\n{cell},a,1,2\n", every=0.1)
    assert question.group == {"time": time}


@pytest.mark.parametrize(
    ("texts", "cause"),
    [
        (["time,x,y\n200000000000,1,2\n"], "too large for seconds"),
        (["time,nanosec,x,y\n1.7,700000000,1,2\n"], "have fractions, and so has 'nanosec'"),
        (["time,x,y\n03/04/2025 12:00:00,1,2\n"], "may start with day or month"),
        (["time,label\n0,east\n", "time,label\n0,East\n"], "differ only in case"),
        ([f"time,frame_id,x,y\n0,{frame},1,2\n" for frame in ("a", "", "b")], "frames 'a', 'b'"),
    ],
)
def test_a_log_that_needs_a_guess_is_refused(texts: list[str], cause: str) -> None:
    with pytest.raises(InvalidInput, match=cause):
        read(*texts)


def test_a_coarse_clock_may_repeat_a_time() -> None:
    [question] = read("time,agent,x,y\n7,a,1,1\n7,a,2,2\n")
    assert question.evidence == [Point([1, 1])]


def test_the_weights_of_one_time_stay_together() -> None:
    rows = "0.1,a,east,1\n0.1,a,west,2\n0.3,a,north,9\n"
    [question] = read(f"time,agent,label,weight\n{rows}")
    assert fuse(question.evidence).value == "west"


def test_runs_and_filters_have_their_own_rows_and_agents() -> None:
    text = "run,time,agent,x,y\n1,0,a,1,1\n2,0.2,a,2,2\n1,1,b,3,3\n"
    questions = read(text, by=["run"])
    assert [(question.group, question.names) for question in questions] == [
        ({"run": "1", "time": "0"}, ["a", "b"]),
        ({"run": "2", "time": "0"}, ["a"]),
        ({"run": "1", "time": "1"}, ["a", "b"]),
    ]
    assert read(text, where={"run": "2"})[0].evidence == [Point([2, 2])]


def test_each_robot_may_have_its_own_file() -> None:
    first, second = read("time,x,y\n0,1,1\n1,2,2\n", "time_ms,x,y\n1010,3,3\n")
    assert (first.names, first.evidence) == (["0.csv", "1.csv"], [Point([1, 1]), None])
    assert second.evidence == [Point([2, 2]), Point([3, 3])]
    with pytest.raises(InvalidInput, match="give all files the same columns"):
        read("time,x,y\n0,1,1\n", "time,lat,lon\n0,1,1\n")


def test_a_robot_with_a_coarse_clock_has_one_vote() -> None:
    [question] = read("time,x,y\n" + "7,9,9\n" * 5, *["time,x,y,volts\n7,1,1,12\n"] * 2)
    assert question.evidence == [Point([9, 9]), Point([1, 1]), Point([1, 1])]
    assert question.notes == [
        "column 'time' is read in s; a title like time_ms states the unit",
        *(f"{n}.csv: columns not used: 'volts'" for n in (1, 2)),
    ]


def test_logs_of_ardupilot_meet_by_their_unix_times() -> None:
    texts = [f"timestamp,TimeUS,Roll,Pitch,Yaw\n1700000000.1,{n}000000,1,2,3\n" for n in (5, 80)]
    [question] = read(*texts)
    assert (question.group, None in question.evidence) == ({"time": "1700000000"}, False)


def test_files_may_not_differ_in_a_row_of_units() -> None:
    with pytest.raises(InvalidInput, match=r"it has 'x \(mm\)', 'y \(mm\)', and 0.csv 'x \(m\)'"):
        read("t,x,y\ns,m,m\n0,1,2\n", "t,x,y\ns,mm,mm\n0,1000,2000\n")


def test_an_ignored_column_names_no_agents() -> None:
    [question] = read("time,id,x,y\n0,1,1,1\n0.1,2,2,2\n", ignore=["id"])
    assert question.evidence == [Point([1, 1])]


def test_the_files_of_a_map_may_have_any_order() -> None:
    ups = "time,observer,up_x,up_y,up_z\n1,a,0,1,0\n"
    first, second = read(ups, "time,observer,target,x,y,z\n0,a,b,1,0,0\n1,a,c,2,0,0\n")
    assert (first.kind, first.group, second.group) == ("map", {"time": "0"}, {"time": "1"})
    assert list(second.evidence[0].up) == [0, 1, 0]


def test_misplaced_options_get_advice_that_fits() -> None:
    text = "time,x,y\n0,1,2\n"
    with pytest.raises(InvalidInput, match="leave out --every, or the --by or --where"):
        read(text, text, by=["time"])
    for kind in (None, "point"):
        with pytest.raises(InvalidInput, match="or give --every to replay a log for each robot"):
            read_questions(["0.csv", "1.csv"], ReadOptions(kind=kind))
    with pytest.raises(InvalidInput, match="a pose graph has no times"):
        read("EDGE_SE2 0 1 1 0 0 1 0 0 1 0 1")
    with pytest.raises(InvalidInput, match="join the links in one table"):
        read(*["time,source,target,yaw_deg\n0,a,b,1\n"] * 2, one_sided=True)
    with pytest.raises(InvalidInput, match="at least one file"):
        read()


def test_agents_keep_their_numbers_in_sightings_and_links() -> None:
    rows = "0,a,b,1,0\n1,b,a,2,0\n1.2,b,c,3,0\n1.3,b,c,9,0\n1,c,pad,4,0\n"
    _, second = read(f"time,observer,target,x,y\n{rows}", kind="map")
    a, b, c = second.evidence
    assert (a, b.seen.keys(), b.seen[2][0], c.seen.keys()) == (None, {0, 2}, 3, {"pad"})
    _, second = read("time,source,target,yaw_deg\n0,a,b,1\n1,b,c,2\n", one_sided=True)
    assert (second.evidence[0], second.evidence[1].links.keys()) == (None, {2})


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("clock,agent,x,y\n0,a,1,2\n", "line 1: --every finds no time .*--rename OLD=time"),
        ("time (weeks),x,y\n0,1,2\n", "line 1: column 'time .weeks.' has an unknown unit"),
        ("time,x,y\n0,1,2\nsoon,1,2\n", "line 3: 'soon' in column 'time' is no time"),
        ("time_s,x,y\n1e18,1,2\n", "line 2: the time is out of range"),
    ],
)
def test_bad_times_are_refused_with_their_line(text: str, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        read(text)


def test_an_edge_list_refuses_an_unknown_unit_of_time() -> None:
    Path("mesh.csv").write_text("time (weeks),i,j\n0,0,1\n1,1,2\n")
    with pytest.raises(InvalidInput, match="has an unknown unit"):
        read_edges(Path("mesh.csv"), EdgeOptions(agents=3))


def test_too_many_instants_and_agents_are_refused_by_the_limit() -> None:
    text = "time,agent,label\n" + "".join(f"{n},{n},a\n" for n in range(2001))
    with pytest.raises(InvalidInput, match="the limit is 4,000,000 for instants × agents"):
        read(text)
    assert len(read(text, every=100)) == 21


@pytest.mark.parametrize(
    ("titles", "rows", "files", "by"),
    [
        ("time,run,agent,x,y", [f"{n},1,{n},bad,0" for n in range(4)], 1, ["run"]),
        ("time,x,y", [f"{n},bad,0" for n in range(4)], 4, []),
        ("time,x,y", [f"{n},bad,0" for n in (0, 0, 0, 0, 1, 2, 3)], 1, []),
        ("time,source,target,yaw", [f"{n},a,{n},bad" for n in range(4)], 1, []),
    ],
)
def test_limits_are_refused_before_any_evidence_is_read(titles, rows, files, by, monkeypatch):
    texts = ["\n".join([titles, *rows])] * files
    monkeypatch.setattr(instants, "MAX_ENTRIES", 15)
    with pytest.raises(InvalidInput, match="the limit is 15 for instants × agents"):
        read(*texts, by=by)
    monkeypatch.setattr(instants, "MAX_ENTRIES", 20)
    with pytest.raises(InvalidInput, match="'bad'"):
        read(*texts, by=by)
    monkeypatch.setattr(instants, "MAX_SAMPLES", len(rows) * files - 1)
    with pytest.raises(InvalidInput, match="samples in all instants"):
        read(*texts, by=by)


def test_files_with_one_target_at_a_time_hold_points() -> None:
    pad, gate = read(*["time,target,x,y\n0,pad,1,2\n1,gate,5,7\n"] * 2)
    assert (pad.evidence, gate.evidence) == ([Point([1, 2])] * 2, [Point([5, 7])] * 2)
    assert "the rows are read as the kind point; if not, give --kind map" in pad.notes


@pytest.mark.parametrize(
    "text", ["x,y\n0,pad,1,2\n0,gate,5,7\n", "x,y,yaw\n0,pad,1,2,0\n1,gate,5,7,0\n"]
)
def test_files_with_several_targets_at_a_time_or_with_poses_hold_a_map(text: str) -> None:
    question = read(*[f"time,target,{text}"] * 2)[0]
    assert question.kind == "map"
    assert "the rows are read as the kind map; if not, give --kind point" in question.notes
