"""A table gives the result that its author meant, or is refused with its cause."""

from datetime import timedelta
from pathlib import Path

import openpyxl
import pytest

from tmesh import InvalidInput, Point
from tmesh.formats import ReadOptions, read_edges, read_evidence, read_questions
from tmesh.simulation.swarm.tables import load_beliefs, load_commit_beliefs


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write(text: str) -> Path:
    Path("table.csv").write_text(text, "utf-8")
    return Path("table.csv")


@pytest.mark.parametrize("mark", ["#", "%", "//"])
def test_a_row_whose_name_starts_with_a_mark_is_read(mark: str) -> None:
    table = read_evidence(write(f"agent,x,y\n{mark}1,1,2\n{mark} a remark, at 3 s\nb,3,4\n"))
    assert dict(zip(table.names, table.evidence, strict=True)) == {
        f"{mark}1": Point([1, 2]),
        "b": Point([3, 4]),
    }
    titled = read_evidence(write(f"{mark}a,east\nb,west\n"), titles=["agent", "label"])
    assert titled.evidence == [{"east": 1}, {"west": 1}]
    links = read_edges(write(f"source,target\n{mark}1,{mark}2\n{mark}2,c\n"))
    assert links.pairs.tolist() == [[0, 1], [1, 2]]
    beliefs = load_beliefs(write(f"{mark}2,0,1\n{mark}1,1,0\n"), agents=2, outcomes=2)
    assert beliefs.probabilities.tolist() == [[1, 0], [0, 1]]


@pytest.mark.parametrize(
    "text",
    [
        "agent,label\n1,east\n#2,west\n3,east\n",
        "agent,label\na,east\n# b,west\n",
        "label\neast\n% west\n",
        "agent x y\n1 1 2\n# 2 3 4\n3 1 2\n",
        "agent,x,y\n1,1,2\n#2,3\n3,1,2\n",
        "agent,x,y\na,1,2\n#2,3\n",
        "agent,label\na,east\n#2\n",
    ],
)
def test_a_line_that_may_be_a_row_is_not_dropped_as_a_comment(text: str) -> None:
    with pytest.raises(InvalidInput, match=r"line 3: .*(may be a comment or a row|ends at cell)"):
        read_evidence(write(text))


@pytest.mark.parametrize("text", ["#0 1\n1 2\n2 0\n", "0,1\n% 1,2\n2,0\n"])
def test_a_link_is_not_dropped_as_a_comment(text: str) -> None:
    with pytest.raises(InvalidInput, match="may be a comment or a row"):
        read_edges(write(text))


def test_a_percent_sign_may_start_most_names_or_each_title() -> None:
    table = read_evidence(write("agent,label\n%1,east\n%2,east\n3,west\n"))
    assert table.names == ["3", "%1", "%2"]
    table = read_evidence(write("% east,% west\n75,25\n75,25\n"))
    assert table.evidence == [{"% east": 0.75, "% west": 0.25}] * 2


def test_weights_in_percent_may_or_may_not_repeat_the_sign() -> None:
    table = read_evidence(write("agent,label,weight (%)\na,east,70%\na,west,30\n"))
    assert table.evidence == [{"east": 70, "west": 30}]


def test_an_earlier_table_is_not_dropped_as_a_title() -> None:
    with pytest.raises(InvalidInput, match="line 5: this header follows another table"):
        read_evidence(write("x,y\n1,2\n1,2\n\nagent,x,y\na,5,6\n"))


@pytest.mark.parametrize(
    "text",
    [
        "label\neast\nEast\n",
        "label\neast\neast.\n",
        "label\neast\neast\N{ZERO WIDTH SPACE}\n",
        "label\nstraße\nSTRASSE\n",
        "label\neast pad\neast  pad\n",
        "label\neast\n\uff45\uff41\uff53\uff54\n",
        "agent,label,weight\na,east,1\nb,EAST,1\n",
        "agent,east,East\na,0.5,0.5\n",
        "agent,x,y\nann,1,2\nAnn,1,2\n",
        "agent,x,y\nann,1,2\n#ann,1,2\n",
        "source,target,yaw_deg\na,b,1\nB,a,-1\n",
        "observer,target,x,y\na,pad,1,2\nb,Pad,1,2\n",
    ],
)
def test_names_that_differ_only_in_case_are_refused(text: str) -> None:
    with pytest.raises(InvalidInput, match="differ only in case"):
        read_evidence(write(text), one_sided=True)


def test_groups_filters_and_links_that_differ_only_in_case_are_refused() -> None:
    path = write("site,label\nnorth,east\nNorth,west\n")
    with pytest.raises(InvalidInput, match="line 2: the groups 'North', 'north' differ only"):
        read_questions(path, ReadOptions(by=["site"]))
    with pytest.raises(InvalidInput, match="column 'site' has both 'north', 'North'"):
        read_evidence(path, where={"site": "north"})
    with pytest.raises(InvalidInput, match="the ids 'B', 'b' differ only in case"):
        read_edges(write("source,target\na,b\nB,c\n"))


@pytest.mark.parametrize(
    ("title", "cells", "kind"),
    [
        ("frame_id,x,y,z", "1,2,3", "point"),
        ("Frame,x,y", "1,2", "point"),
        ("field.header.frame_id,field.point.x,field.point.y", "1,2", "point"),
        ("frameId,dx,dy,dz", "1,2,3", "direction"),
        ("reference frame,qw,qx,qy,qz", "1,0,0,0", "attitude"),
    ],
)
def test_evidence_in_different_frames_is_refused(title: str, cells: str, kind: str) -> None:
    same = f"agent,{title}\na,map,{cells}\nb,/map,{cells}\nc,,{cells}\n"
    abstention = "d,odom" + "," * len(cells.split(","))
    assert read_evidence(write(f"{same}{abstention}\n"), kind).frame == "map"
    path, column = write(f"{same}d,odom,{cells}\n"), title.split(",")[0]
    with pytest.raises(InvalidInput, match=f"line 5: .* frames 'map', 'odom'.* --ignore {column}"):
        read_evidence(path, kind)
    assert None not in read_evidence(path, kind, ignore=[column]).evidence


@pytest.mark.parametrize("titles", ["frame_id,lat,lon", "child_frame_id,x,y", "airframe,x,y"])
def test_the_name_of_a_sensor_or_body_is_no_frame_of_a_point(titles: str) -> None:
    assert read_evidence(write(f"{titles}\na,1,2\nb,1,2\n")).evidence == [Point([1, 2])] * 2


def test_each_question_may_have_its_own_frame() -> None:
    path = write("item,frame_id,x,y\n1,map,1,2\n1,map,1,2\n2,odom,3,4\n")
    assert [q.frame for q in read_questions(path, ReadOptions(by=["item"]))] == ["map", "odom"]


def test_the_unit_of_a_bearing_says_nothing_about_a_yaw() -> None:
    path = write("observer,target,range,bearing_deg,yaw\na,tag,2,90,0.5\n")
    with pytest.raises(InvalidInput, match="no unit is stated for 'yaw'"):
        read_evidence(path)
    pose = read_evidence(path, angles="radians").evidence[0].seen["tag"]
    assert [*pose.translation, pose.rotation.magnitude()] == pytest.approx([0, 2, 0, 0.5])


def test_a_renamed_column_keeps_its_unit() -> None:
    path = write("observer,target,echo_mm,bearing_deg\na,pad,2500,0\n")
    for title, metres in {"range": 2.5, "range_mm": 2.5, "range_cm": 25, "range_m": 2500}.items():
        [question] = read_questions(path, ReadOptions(rename={"echo_mm": title}))
        assert question.evidence[0].seen["pad"] == pytest.approx([metres, 0, 0])


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("agent,yaw_deg\n,rad\na,1\n", "line 2: this row states another unit than the title"),
        ("lat (gon),lon (gon)\n50,10\n", "line 1: .* have an unknown unit"),
    ],
)
def test_an_unclear_unit_is_refused(text: str, cause: str) -> None:
    with pytest.raises(InvalidInput, match=cause):
        read_evidence(write(text))


def test_small_angles_of_nmea_have_minutes_too() -> None:
    path = write("lat,ns,lon,ew\n0030.000,S,00115.000,E\n")
    assert read_evidence(path).evidence == [Point([-0.5, 1.25])]


def test_a_title_does_not_scale_the_percentages_and_durations_of_a_workbook() -> None:
    sheet = openpyxl.Workbook().active
    sheet.append(["source", "target", "time (ms)", "belief (%)"])
    sheet.append([0, 1, timedelta(0), 0.9])
    sheet.append([1, 2, timedelta(seconds=90), 0.25])
    sheet["D2"].number_format = sheet["D3"].number_format = "0%"
    sheet.parent.save("book.xlsx")
    assert read_edges("book.xlsx").times.tolist() == [0, 90]
    beliefs = load_commit_beliefs(Path("book.xlsx"), agents=2)
    assert beliefs.probabilities[:, 0] == pytest.approx([0.9, 0.25])
