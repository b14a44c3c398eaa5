"""`tmesh fuse` turns sightings into a map."""

import csv
import json
import math
import shlex
from pathlib import Path

import pytest

from tmesh.cli import main

EXAMPLES = Path(__file__).parents[4] / "examples"
SIGHTINGS = EXAMPLES / "robots" / "sightings.csv"

#: The world from which the example was drawn: x, y, and an agent's heading in degrees.
TRUTH = {
    **{"alpha": (0, 0, 0), "bravo": (14, 3, 60), "charlie": (22, 15, 150), "delta": (9, 19, -110)},
    **{"echo": (-5, 12, -30), "foxtrot": (7, 9, 100), "golf": (19, -6, 175)},
    **{"pad": (12, 12), "mast": (-2, -7), "gate": (24, 5)},
}


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse(file: Path | str, options: str = "") -> dict:
    assert main(["fuse", str(file), *shlex.split(options), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())["results"][0]


def test_the_example_gives_its_world_without_the_false_sighting(capsys) -> None:
    result = fuse(SIGHTINGS, "--output out.csv --picture out.svg")
    assert (result["pruned"], result["backed"], result["ambiguous"]) == (
        [["echo", "pad"]],
        True,
        False,
    )
    assert capsys.readouterr().out.startswith("The map is known for 7 of 7 agents and 3 landmarks")
    rows = {row["name"]: row for row in csv.DictReader(Path("out.csv").read_text().splitlines())}
    assert rows.keys() == TRUTH.keys()
    for name, (x, y, *heading) in TRUTH.items():
        row = rows[name]
        assert math.dist([float(row[axis]) for axis in "xyz"], [x, y, 0]) < 0.4
        assert float(row["x"]) == result["value"][f"{row['role']}s"][name][0]
        assert row["role"] == ("agent" if heading else "landmark")
        if heading:
            yaw = math.degrees(2 * math.atan2(float(row["qz"]), float(row["qw"])))
            assert yaw == pytest.approx(heading[0], abs=1.5)
    assert int(rows["pad"]["support"]) == SIGHTINGS.read_text().count(",pad,") - 1
    assert all(f"<!-- {name} -->" in Path("out.svg").read_text() for name in TRUTH)


def test_a_second_table_anchors_the_map_and_exposes_a_spoofed_receiver() -> None:
    """The shared frame is the world's, turned by 90° and moved by 1 km."""
    places = {name: (1000 - y, x) for name, (x, y, *heading) in TRUTH.items() if heading}
    rows = [f"{name},{x},{y}" for name, (x, y) in (places | {"golf": (900, 80)}).items()]
    Path("gps.csv").write_text("\n".join(["robot,position_x,position_y", *rows]))
    result = fuse(SIGHTINGS, "gps.csv --sensor position_metres=0.5 --faults 1")
    assert (result["value"]["anchored"], result["spoofed"]) == (True, ["golf"])
    assert result["value"]["landmarks"]["pad"] == pytest.approx([988, 12, 0], abs=0.4)


def test_two_cameras_are_placed_by_the_pose_of_one_tag() -> None:
    rows = "left,tag1,1,1,2,0\nright,tag1,1,1,2,-90\n"
    Path("tags.csv").write_text(f"observer,target,x,y,z,yaw_deg\n{rows}")
    value = fuse("tags.csv")["value"]
    assert value["agents"]["right"] == pytest.approx([2, 0, 0, 0.707, 0, 0, 0.707], abs=0.01)
    assert value["landmarks"] == {"tag1": pytest.approx([1, 1, 2], abs=0.01)}


def test_a_map_names_the_agent_that_can_move_it_unless_read_from_a_robot(capsys) -> None:
    assert fuse(SIGHTINGS)["frame"] == "alpha"
    assert "here 'alpha', which can move all its coordinates; --frame" in capsys.readouterr().err
    result = fuse(SIGHTINGS, "--frame bravo --output out.csv --picture out.png")
    assert (result["frame"], capsys.readouterr().err) == ("bravo", "")
    assert Path("out.csv").read_text().splitlines()[1].endswith(",bravo")
    # The pad lies at (-2, 9) from bravo, whose heading is 60°.
    assert result["value"]["landmarks"]["pad"] == pytest.approx([6.79, 6.23, 0], abs=0.3)


def test_trajectories_from_a_robot_stand_still_while_the_first_agent_claims_to_move(capsys) -> None:
    marks, places = {"pad": (5, 5), "mast": (0, 9), "gate": (9, 1)}, {"b": (1, 2), "c": (7, 3)}
    rows = [
        f"{t},{name},{mark},{mx - x},{my - y}\n"
        for t, robots in enumerate(["abc", "abc", "ac"])
        for name, (x, y) in (places | {"a": (20 * t, 0)}).items()
        for mark, (mx, my) in marks.items()
        if name in robots
    ]
    Path("log.csv").write_text("time,observer,target,x,y\n" + "".join(rows))
    fuse("log.csv", "--every 1 --frame b --tum ways")
    lines = [
        [*map(float, line.split()[:3])] for line in Path("ways/c.txt").read_text().splitlines()
    ]
    assert lines == [pytest.approx([t, 6, 1], abs=0.01) for t in (0, 1)]
    assert "'b' has no pose in 1 map" in capsys.readouterr().err


def test_a_pose_graph_closes_its_square() -> None:
    edges = (f"EDGE_SE2 {i} {(i + 1) % 4} 2 0 {math.pi / 2} 100 0 0 100 0 900\n" for i in range(4))
    Path("square.g2o").write_text("".join(edges))
    poses = fuse("square.g2o", "--kind map")["value"]["agents"]
    for pose, corner in zip(poses.values(), [(0, 0), (2, 0), (2, 2), (0, 2)], strict=True):
        assert pose[:3] == pytest.approx([*corner, 0], abs=0.01)


def test_sightings_without_an_overlap_place_no_second_agent() -> None:
    Path("in.csv").write_text("observer,target,x,y,z\n$a$,pad,1,0,0\n$b,mast,0,1,0\n")
    result = fuse("in.csv", "--output out.csv --picture out.png --faults 1")
    assert (result["backed"], result["links"]) == (False, [])


@pytest.mark.parametrize(
    ("file", "options", "message"),
    [
        ("sightings", "--sensor meters=1", "--sensor takes each of metres,"),
        ("sightings", "--sensor metres=1 --sensor metres=2", "at most once"),
        ("sightings", "--sensor metres=-1", "metres must be from 0"),
        ("sightings", "--sensor metres", "NAME=NUMBER"),
        ("sightings", "--frame pad", "--frame takes one of the agents 'alpha', "),
        ("sightings", "--up 0,1", "--up takes X,Y,Z"),
        ("sightings", "--up 0,0,0", "up must have a length"),
        ("sightings", "--picture out.doc", "a picture ends in"),
        ("headings", "--picture out.svg", "draws a map, not the kind frames"),
    ],
)
def test_a_bad_option_gets_one_line(capsys, file: str, options: str, message: str) -> None:
    (path,) = EXAMPLES.glob(f"*/{file}.csv")
    assert main(["fuse", str(path), *options.split()]) != 0
    shown, error = capsys.readouterr()
    assert (shown, message in error.splitlines()[-1]) == ("", True), error
