"""The meaning of a table's columns, for each kind of evidence."""

import math
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tmesh.formats import EvidenceTable, ReadOptions, read_evidence, read_questions
from tmesh.fusion import Direction, Point, fuse
from tmesh.support.errors import InvalidInput

Read = Callable[..., EvidenceTable]

ROOT_HALF = math.sqrt(0.5)
SE2_INFORMATION = "1 0 0 1 0 1"
SE3_INFORMATION = "1 0 0 0 0 0 1 0 0 0 0 1 0 0 0 1 0 0 1 0 1"
ANSWERS = "item,truth,o0,o1,o2\n1,cat,cat,dog,\n2,dog,dog,dog,cat\n"


@pytest.fixture
def read(tmp_path: Path) -> Read:
    """A function that reads the first question of a text."""

    def read_first_question(text: str, **options: Any) -> EvidenceTable:
        path = tmp_path / "table"
        path.write_text(text, encoding="utf-8")
        return read_questions(path, ReadOptions(**options))[0]

    return read_first_question


@pytest.mark.parametrize(
    ("text", "weights"),
    [
        ("agent,label\na,east\nb,\nc,NA\n", [{"east": 1}, None, None]),
        ("agent,label,weight\na,east,3\nb,,\na,west,1\n", [{"east": 3, "west": 1}, None]),
        ("east;west\n0,9;0,1\n0,9;0,1\n", [{"east": 0.9, "west": 0.1}] * 2),
        ("east,west,remark\n90,10,sure\n,,asleep\n", [{"east": 0.9, "west": 0.1}, None]),
        ("0,1\n0.9,0.1\n0,1\n", [{"0": 0.9, "1": 0.1}, {"0": 0, "1": 1}]),
        ("agent,a,b,c\n1,0.33,0.33,0.33\n", [dict.fromkeys("abc", 1 / 3)]),
        ("ann,bo,cy\nx,y,1.0\n", [{"x": 1}, {"y": 1}, {"1": 1}]),
    ],
)
def test_each_shape_of_a_choice_gives_its_weights(read: Read, text: str, weights: list) -> None:
    table = read(text)
    assert table.kind == "choice"
    assert table.evidence == [pytest.approx(entry) for entry in weights]


def test_a_filter_picks_a_row_whose_columns_are_agents(tmp_path: Path) -> None:
    path = tmp_path / "answers.csv"
    path.write_text(ANSWERS)
    table = read_evidence(path, where={"item": "2"}, ignore=["truth"])
    assert table.names == ["o0", "o1", "o2"]
    assert table.evidence == [{"dog": 1}, {"dog": 1}, {"cat": 1}]


@pytest.mark.parametrize(
    ("text", "options", "evidence"),
    [
        ("lon,lat\n8.545593812345678,-47.1\n", {}, Point([-47.1, 8.545593812345678])),
        ("z,y,x\n3,2,1\n", {"kind": "point"}, Point([1, 2, 3])),
        ("depth,salt\n3,2\n", {"kind": "point"}, Point([3, 2])),
        ("x,y,t,u\n1,2,3,4\n", {"kind": "point", "columns": ["t", "x", "y"]}, Point([3, 1, 2])),
        ("e,n\n1,2\n", {"rename": {"e": "x", "n": "y"}}, Point([1, 2])),
        ("state,x,y\nbad,?,?\nok,1,2\n", {"where": {"state": "ok"}}, Point([1, 2])),
        ("z,y,x\n3,2,1\n", {"kind": "direction"}, Direction([1, 2, 3])),
        ("dx,dy,dz\n1,2,3\n", {"tolerance_degrees": 3}, Direction([1, 2, 3], 3)),
        ("agent,x,y\na,NaN,NaN\n", {}, None),
    ],
)
def test_numbers_follow_their_names(read: Read, text: str, options: dict, evidence: object) -> None:
    assert read(text, **options).evidence == [evidence]


@pytest.mark.parametrize(
    "text",
    [
        "w,x,y,z\n0.71,0,0,0.71\n",
        "qx,qy,qz,qw\n0,0,0.71,0.71\n",
        "roll,pitch,yaw (deg)\n0,0,90\n",
        "roll_deg,pitch_deg,yaw_deg\n90,0,90\n",  # the roll comes first, and leaves x in place
        f"yaw_rad\n{math.pi / 2}\n",
        f"Yaw [rad]\n{2.5 * math.pi}\n",
    ],
)
def test_a_quarter_turn_of_yaw_takes_x_to_y(read: Read, text: str) -> None:
    [attitude] = read(text).evidence
    assert attitude.rotation.apply([1, 0, 0]) == pytest.approx([0, 1, 0])


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("yaw_deg\n2\n", {}),
        ("yaw\n2\n", {"angles": "degrees"}),
        ("psi_cdeg\n200\n", {"rename": {"psi_cdeg": "yaw"}}),
    ],
)
def test_a_small_angle_can_be_in_degrees(read: Read, text: str, options: dict) -> None:
    [attitude] = read(text, **options).evidence
    assert math.degrees(attitude.rotation.magnitude()) == pytest.approx(2)


@pytest.mark.parametrize(
    ("ids", "names"),
    [
        ("10 2 0 1", "0 1 2 10"),
        ("2.0 1.000e+01 1.0", "1 2 10"),
        ("uav10 uav2 007", "007 uav2 uav10"),
    ],
)
def test_agents_are_ordered_as_people_count(read: Read, ids: str, names: str) -> None:
    rows = "".join(f"{name},east\n" for name in ids.split())
    assert read(f"agent,label\n{rows}").names == names.split()


@pytest.mark.parametrize(
    ("text", "one_sided"),
    [
        ("target,source,yaw_deg\n2,1,90\n1,2,-90\n", False),
        ("i,j,yaw_deg\n1,2,89\n1,2,91\n2,1,-90\n", False),
        (f"# a room\nVERTEX_SE2 1 0 0 0\nEDGE_SE2 1 2 5 6 {math.pi / 2} {SE2_INFORMATION} ", True),
        (f"EDGE_SE3:QUAT\t1 2 5 6 7 0 0 {ROOT_HALF} {ROOT_HALF} {SE3_INFORMATION}\n", True),
    ],
)
def test_a_link_belongs_to_its_source(read: Read, text: str, one_sided: bool) -> None:
    table = read(text)
    assert (table.kind, table.names) == ("frames", ["1", "2"])
    assert table.evidence[0].one_sided == one_sided
    assert table.evidence[0].links[1].apply([1, 0, 0]) == pytest.approx([0, 1, 0])


NOTES = {
    "line 2 is the header": "Field test\nx,y\n1,2\n",
    "index columns": ",x,y\n0,1,2\n",
    "columns not used: 'battery'": "x,y,battery\n1,2,3\n",
    "no column names the agents": "x,y\n1,2\n",
    "'NA' is read as an abstention": "label\nEU\nNA\n",
    "similar ids count separately: '01', '1'": "agent,label\n1,east\n01,east\n",
    "an agent with a single label": "agent,label,weight\na,east,0.6\n",
    "repeated measurements": "i,j,yaw\n0,1,0\n0,1,0\n1,0,0\n",
    "edges that contradict others": "i,j,yaw_deg\n0,1,0\n1,0,0\n0,1,40\n",
    "if the rotations depend on 'run'": "i,j,yaw_deg,run\n0,1,0,a\n1,0,0,a\n0,1,40,b\n",
    "links without a rotation": "i,j,yaw\n0,1,0\n0,2,\n1,0,0\n",
    "records skipped: 'EDGE_SE2_XY'": f"EDGE_SE2 0 1 0 0 0 {SE2_INFORMATION}\nEDGE_SE2_XY 0 9\n",
}


@pytest.mark.parametrize("start", NOTES)
def test_each_assumption_leaves_a_note(read: Read, start: str) -> None:
    assert any(note.startswith(start) for note in read(NOTES[start]).notes)


REFUSALS = {
    "line 1: .* point or direction; choose with --kind": ("x,y,z\n1,2,3\n", {}),
    "line 1: no evidence in 'qx', 'qy', 'qz'": ("qx,qy,qz\n0,0,1\n", {}),
    "line 1: no frames in .* needs source,target": ("x,y\n1,2\n", {"kind": "frames"}),
    "line 1: this row holds numbers": ("0.9,0.1\n0.8,0.2\n0.7,0.3\n", {}),
    "line 1: 2 columns are named 'a'": ("a,a\n0.5,0.5\n0.5,0.5\n", {}),
    "line 1: .* only one end of a link": ("target,yaw\n1,0\n", {}),
    "line 1: .* an agent, also 'truth'; use --ignore": (ANSWERS, {"by": ["item"]}),
    "line 1: no column is named 'day'": (ANSWERS, {"by": ["day"]}),
    "line 1: no row has '3' .* among '1', '2'": (ANSWERS, {"where": {"item": "3"}}),
    "line 1: different units are stated": ("yaw_deg\n1\n", {"angles": "radians"}),
    "line 1: .* unknown unit": ("yaw (gon)\n1\n", {}),
    "line 1: .* no column names the agent": ("label,weight\neast,1\n", {}),
    "line 3: agent 'a' already reported in line 2; .* --by": ("agent,label\na,p\na,q\n", {}),
    "line 3: .* already has a weight": ("agent,label,weight\na,p,1\na,p,2\n", {}),
    "line 2: the weight -1 .* is negative": ("agent,label,weight\na,p,-1\n", {}),
    "line 2: all weights of this agent are 0": ("agent,label,weight\na,p,0\n", {}),
    "line 3: .* sum to 0.9, not 1 or 100": ("a,b\n0.5,0.5\n0.5,0.4\n", {}),
    "line 3: '#REF!' .* marks a missing value": ("label\neast\n#REF!\n", {}),
    "line 2: the label .* is over 64 bytes": (f"label\n{'é' * 33}\n", {}),
    "line 1: the label .* is over 64 bytes": (f"a,{'b' * 65}\n1,0\n1,0\n", {}),
    "line 2: column 'y' is empty": ("x,y\n1,\n", {}),
    "line 2: no place has latitude 151": ("lat,lon\n151,-33\n", {}),
    "line 2: vector must have a length": ("dx,dy,dz\n0,0,0\n", {}),
    "line 2: the quaternion has length 2": ("w,x,y,z\n1,1,1,1\n", {}),
    "line 2: .* give --one-sided": ("i,j,yaw\n0,1,0\n", {}),
    "line 2: agent '0' is linked to itself": ("i,j,yaw\n0,0,0\n", {}),
    "line 1: the graph has no edges": ("VERTEX_SE2 0 0 0 0\n", {}),
    "line 2: EDGE_SE2 takes 11 numbers, not 5": (
        f"EDGE_SE2 1 2 0 0 0 {SE2_INFORMATION}\nEDGE_SE2 0 1 0 0 0.1\n",
        {},
    ),
    "line 1: the angle 'nan'": (f"EDGE_SE2 0 1 0 0 nan {SE2_INFORMATION}\n", {}),
}


@pytest.mark.parametrize("message", REFUSALS)
def test_an_ambiguous_or_bad_table_is_refused_with_its_line(read: Read, message: str) -> None:
    text, options = REFUSALS[message]
    with pytest.raises(InvalidInput, match=message):
        read(text, **options)


@pytest.mark.parametrize(
    ("longitudes", "median", "is_shifted"),
    [
        ([179.9999, -179.9999, 179.9998, -179.9998, 3], 179.9999, True),
        ([179.9999, -179.9999, 179.9998, -179.9998, -3], -179.9999, True),
        ([359.9, 0.1, 359.8, 0.2, 170], 0.1, True),
        ([-100.1, 259.8, -100.3, 259.6, 3], 259.8, True),
        ([-179.7, -179.8, -179.9, 179.9], -179.9, True),
        ([-0.1, 0.1, 0.2, 179.9, -179.9], 0.1, False),
    ],
)
def test_longitudes_are_unwrapped_around_the_majority(
    read: Read, longitudes: list[float], median: float, is_shifted: bool
) -> None:
    table = read("lat,lon\nNA,NA\n" + "".join(f"-17,{value}\n" for value in longitudes))
    assert list(fuse(table.evidence).value) == [-17, median]
    assert any("wrap around" in note for note in table.notes) == is_shifted


@pytest.mark.parametrize(
    "text",
    [
        "robot,yaw\na,1.5\nb,1.51\nc,1.49\nd,90\n",
        "roll,pitch,yaw\n1.5,-2.5,4\n",
        "yaw\n90\n91\n",
        "i,j,yaw\n0,1,90\n0,2,90\n0,3,90\n1,0,1\n2,0,1\n",
    ],
)
def test_no_size_decides_the_unit_of_angles(read: Read, text: str) -> None:
    with pytest.raises(InvalidInput, match=r"line 1: no unit is stated for .*--angles"):
        read(text)
    assert read(text, angles="radians").evidence


@pytest.mark.parametrize(
    "text",
    [
        "robot,east,west,remark\na,75%,25%,sure\n",
        "robot;east;west\na;75,0\u00a0%;25,0 %\n",
        "robot,label,weight\na,east,75%\na,west,0.25\n",
    ],
)
def test_a_percentage_is_a_hundredth(read: Read, text: str) -> None:
    assert read(text).evidence == [{"east": 0.75, "west": 0.25}]


def test_percentages_must_sum_to_a_hundred(read: Read) -> None:
    with pytest.raises(InvalidInput, match="sum to 1%, not 100%"):
        read("robot,east,west\na,0.7%,0.3%\n")
