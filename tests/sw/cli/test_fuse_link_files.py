"""`tmesh fuse` drops no weight, title or convention of a file of links in silence."""

import contextlib
import json
import sqlite3
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.public_data import find_data
from tmesh.cli import main
from tmesh.cli.report import watch
from tmesh_lab.experiments.frame_cases import MESHES, MeshTrial
from tmesh_lab.experiments.rotation_graphs import RotationGraph
from tmesh_lab.experiments.wide_meshes import measure_distances


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def fuse(name, lines, *options):
    """Return the result and the notes."""
    if lines:
        Path(name).write_text("\n".join([*lines, ""]))
    assert main(["fuse", str(name), *options, "--json", "out.json"]) == 0
    document = json.loads(Path("out.json").read_bytes())
    return document["results"][0], "\n".join(document["notes"])


def read_frames(result):
    return Rotation.from_quat(list(result["value"].values()), scalar_first=True)


def read_yaws(result):
    return read_frames(result).as_rotvec(degrees=True)[:, 2]


#: The ends, the yaw in degrees and the variance of each link of a triangle that misses by 6°.
LOOP = [(0, 1, 0, 1), (1, 2, 0, 2), (0, 2, -6, 3)]

WEIGHTED = {
    "loop.g2o": [f"EDGE_SE2 {i} {j} 1 0 {np.radians(a)} 1 0 0 1 0 {1 / v}" for i, j, a, v in LOOP],
    **{
        f"{title}.csv": [f"i,j,yaw_deg,{title}", *(f"{i},{j},{a},{v**n}" for i, j, a, v in LOOP)]
        for title, n in (("weight", -1), ("variance", 1), ("sigma_deg", 0.5))
    },
}


@pytest.mark.parametrize("name", WEIGHTED)
def test_weights_are_used_on_request_and_otherwise_named(name):
    result, notes = fuse(name, WEIGHTED[name], "--one-sided")
    assert read_yaws(result) == pytest.approx([0, 2, 4], abs=0.3)
    assert "--weighted" in notes
    result, notes = fuse(name, WEIGHTED[name], "--one-sided", "--weighted")
    assert read_yaws(result) == pytest.approx([0, 1, 3], abs=0.05)
    assert "weigh" not in notes


@pytest.mark.parametrize(("title", "message"), [("weight", "not a positive"), ("x1", "no weights")])
def test_bad_weights_matter_only_on_request(title, message, capsys):
    fuse("links.csv", [f"i,j,yaw_deg,{title}", "0,1,5,high"], "--one-sided")
    assert main(["fuse", "links.csv", "--one-sided", "--weighted"]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    "edge", ["EDGE_SE2 {} {} 0 0 0.2", "EDGE_SE3:QUAT {} {} 0 0 0 0 0 0.0998 0.995"]
)
def test_a_graph_needs_no_information(edge):
    result, _ = fuse("bare.g2o", [edge.format(0, 1), edge.format(1, 2)])
    assert np.radians(read_yaws(result)) == pytest.approx([0, -0.2, -0.4], abs=0.002)


@pytest.mark.parametrize(
    ("titles", "yaw"),
    [
        ("image_id1,image_id2", 10),
        ("cam_a,cam_b", -10),
        ("from_id,to_id", -10),
        ("view_i,view_j", -10),
    ],
)
def test_twin_titles_are_the_ends_of_links(titles, yaw):
    lines = [f"{titles},yaw_deg", "1,2,10", "2,3,10"]
    result, notes = fuse("links.csv", lines, "--one-sided")
    assert read_yaws(result) == pytest.approx([0, yaw, 2 * yaw], abs=0.1)
    assert "each rotation is read as" in notes
    assert "if they are links" in fuse("links.csv", lines)[1]


@pytest.mark.parametrize(("table", "fix"), [("two_view_geometries", "COLMAP"), ("poses", "CSV")])
def test_another_database_is_no_damaged_bag(table, fix, capsys):
    with contextlib.closing(sqlite3.connect("database.db")) as database:
        database.execute(f"CREATE TABLE {table} (id INTEGER)")
    assert main(["fuse", "database.db"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "no ROS bag" in line
    assert fix in line


def test_a_run_tells_its_stages_and_why_an_agent_has_no_frame(monkeypatch, capsys):
    monkeypatch.setattr(watch, "SILENCE", 0)
    lines = ["i,j,yaw_deg", *(f"{n},{n + 1},10" for n in range(80)), "a,b,0"]
    result, _ = fuse("links.csv", lines, "--one-sided")
    assert result["withheld"] == {"a": "disconnected", "b": "disconnected"}
    summary, progress = capsys.readouterr()
    assert "no frame: disconnected" in summary
    assert progress.index("gluing") < progress.index("refinement") < progress.index("collapse")


def test_the_bare_command_finds_the_true_frames_of_a_grid():
    trial = MeshTrial(MESHES["grid of 64, 5 % random"](4003))
    rows = [",".join(map(str, [*ends, *turn.as_quat()])) for ends, turn in trial.links.items()]
    result, _ = fuse("links.csv", ["i,j,qx,qy,qz,qw", *rows], "--one-sided")
    frames = {
        int(i): Rotation.from_quat(q, scalar_first=True) for i, q in result["value"].items() if q
    }
    assert trial.measure_errors(frames).max() < 8


@pytest.mark.long_cases(device=["verilator"])
@pytest.mark.parametrize("device", ["model", "verilator"])
def test_the_intel_graph_gets_the_frames_of_least_squares(device):
    graph = RotationGraph.read(find_data("rotation-graphs/intel.npz"))
    result, _ = fuse(find_data("g2o-graphs/intel.g2o.gz"), [], "--device", device)
    assert result["backed"]
    assert measure_distances(read_frames(result), graph.reference).max() < 0.1


def test_repeats_of_a_link_count_by_their_weights_from_either_end():
    lines = ["i,j,yaw_deg,weight", '0,1,0,"2,000.0"', "0,1,-6,500", "1,0,6,500", "0,1,-3,0"]
    result, _ = fuse("links.csv", lines, "--weighted")
    assert read_yaws(result) == pytest.approx([0, 2], abs=0.02)


@pytest.mark.parametrize(
    "titles",
    [
        "robot_src,pose_src,robot_dst,pose_dst",
        "pose_a,robot_a,pose_b,robot_b",
        "source,source_keyframe,target,target_keyframe",
    ],
)
@pytest.mark.parametrize(("row", "status"), [("0,0,0,1,0", 2), ("0,1,1,1,40", 2), ("1,1,2,0,0", 0)])
def test_further_columns_that_identify_the_ends_are_named(titles, row, status, capsys):
    Path("links.csv").write_text(f"{titles},yaw_deg\n0,0,1,0,0\n0,2,3,3,0\n{row}\n")
    assert main(["fuse", "links.csv", "--one-sided"]) == status
    first, second = titles.split(",")[1::2]
    assert f"if '{first}', '{second}' also identify them" in "".join(capsys.readouterr())


def test_second_names_of_the_ends_get_no_advice():
    lines = ["image_id1,image_id2,name1,name2,yaw_deg", "1,2,a,b,0", "2,3,b,c,0"]
    assert "identify" not in fuse("links.csv", lines, "--one-sided")[1]
