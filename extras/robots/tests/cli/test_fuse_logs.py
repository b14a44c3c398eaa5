"""`tmesh fuse --every` writes a row for each instant, and poses as TUM trajectories."""

import csv
import os
import shlex
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.bags.recordings import (
    START,
    Message,
    make_pose,
    make_transforms,
    write_bag,
)
from tmesh.cli import main


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse(arguments: str) -> int:
    return main(["fuse", *shlex.split(arguments)])


def locate(seconds: float, robot: int = 0) -> RigidTransform:
    """Return the true pose of a robot that circles and climbs."""
    angle = seconds / 2 + robot
    point = [(4 + robot) * np.cos(angle), 5 * np.sin(angle), seconds / 4 + robot**2]
    return RigidTransform.from_components(point, Rotation.from_euler("xyz", [0.2, -0.1, angle]))


def check_trajectory(path: str, times: list[float], truth) -> None:
    rows = np.loadtxt(path, ndmin=2)
    assert (rows[:, 0] - START).tolist() == times
    for time, row in zip(times, rows, strict=True):
        assert row[1:4] == pytest.approx(truth(time).translation, abs=0.02)
        assert Rotation.from_quat(row[4:]).approx_equal(truth(time).rotation, atol=0.005)


@pytest.mark.parametrize("source", ["bag", "log.csv --kind point", "log.csv --kind attitude"])
def test_four_estimates_of_a_pose_give_its_trajectory_despite_a_liar(source: str, capsys) -> None:
    samples = [
        (k / 10, name, locate(k / 10 + 3 * (name == "liar")))
        for k in range(21)
        for name in ("vio", "lidar", "mocap", "liar")
        if k < 18 or name in ("vio", "liar")
    ]
    parts = [(t, name, pose.translation, pose.rotation.as_quat()) for t, name, pose in samples]
    write_bag(Path("bag"), [make_pose(f"/{name}", t, p, q) for t, name, p, q in parts], "mcap")
    rows = [",".join(map(str, [START + t, name, *p, *q])) for t, name, p, q in parts]
    Path("log.csv").write_text("\n".join(["time,agent,x,y,z,qx,qy,qz,qw", *rows]))

    assert fuse(f"{source} --every 0.5 --output out.csv --tum out.txt") == 0
    check_trajectory("out.txt", [0, 0.5, 1, 1.5], locate)
    assert "--tum skips 1 of 5 instants" in capsys.readouterr().err
    table = list(csv.DictReader(Path("out.csv").read_text().splitlines()))
    assert [float(row["time"]) - START for row in table] == [0, 0.5, 1, 1.5, 2]
    assert [row["backed"] for row in table] == ["True"] * 4 + ["False"]


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("t,x_mm,y_mm,z_cm,qw,qx,qy,qz\n0,1000,2000,300,1,0,0,0", ""),
        ("t,x,y,z,yaw\ns,mm,mm,m,deg\n0,1000,2000,3,0", "--kind point"),
        ("t,roll,pitch,yaw,pos_z,pos_y,pos_x\n0,0,0,0,3,2,1", ""),
        ("t,a_x,a_y,a_z,p_x,p_y,p_z,qw,qx,qy,qz\n0,7,7,7,1,2,3,1,0,0,0", "--columns p*,q*"),
    ],
)
def test_a_trajectory_has_the_position_in_metres(text: str, options: str) -> None:
    Path("log.csv").write_text(text)
    assert fuse(f"log.csv --every 1 {options} --tum out.txt") == 0
    assert np.loadtxt("out.txt") == pytest.approx([0, 1, 2, 3, 0, 0, 0, 1], abs=1e-4)


def test_points_and_attitudes_may_come_from_other_topics(capsys) -> None:
    turn = {"quaternion": {"z": 0.6, "w": 0.8}}
    messages = [Message("/a", "geometry_msgs/msg/QuaternionStamped", t, turn) for t in (1, 2, 3)]
    place = {"point": {"x": 5}}
    messages += [Message("/b", "geometry_msgs/msg/PointStamped", t, place) for t in (0, 1)]
    assert fuse(f"{write_bag(Path('bag'), messages)} --tum out.txt") == 0
    assert np.loadtxt("out.txt") == pytest.approx([START + 1, 5, 0, 0, 0, 0, 0.6, 0.8], abs=1e-3)
    assert "the kind point is read from /b" in capsys.readouterr().err


def test_a_replayed_map_gives_each_robot_a_trajectory_in_one_frame(capsys) -> None:
    names = [f"дрон{n}/base" for n in range(4)]
    messages = [
        make_transforms(
            f"/uav{n}/seen",
            t,
            names[n],
            {names[m]: locate(t, n).inv() * locate(t, m) for m in present if m != n},
        )
        for t, present in enumerate([range(4), range(1, 4), range(4), range(3)])
        for n in present
    ]
    write_bag(Path("bag"), messages)
    assert fuse("bag --tum tracks") == 0
    check_trajectory("tracks/дрон2%2Fbase.txt", [0, 2, 3], lambda t: locate(t).inv() * locate(t, 2))
    check_trajectory("tracks/дрон3%2Fbase.txt", [0, 2], lambda t: locate(t).inv() * locate(t, 3))
    notes = capsys.readouterr().err
    assert "in the frame of agent 'дрон0/base'" in notes
    assert "--tum skips 1 of 4 instants" in notes


def test_a_pose_graph_gives_one_trajectory_with_its_ids_as_times() -> None:
    edges = [f"EDGE_SE2 {i} {i + 1} 2 0 0 100 0 0 100 0 900" for i in range(8, 11)]
    Path("line.g2o").write_text("\n".join(edges))
    assert fuse("line.g2o --kind map --tum out.txt") == 0
    expected = [[8 + n, 2 * n, 0, 0, 0, 0, 0, 1] for n in range(4)]
    np.testing.assert_allclose(np.loadtxt("out.txt"), expected, atol=0.01)


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ("time,label\n0,a", "--every 1", "--tum writes poses, not the kind choice"),
        ("x,y,yaw\n0,0,1", "--kind point", "--tum needs --every"),
        ("time,x,y,yaw\n0,0,0,1", "--kind point --by time", "use --every for times"),
        ("time,x,y\n0,0,0", "--every 1", "no attitude in"),
        ("time,lat,lon,yaw_deg\n0,0,0,1", "--every 1 --kind point", "no position in 'lat', 'lon'"),
        ("time,roll,pitch,yaw_deg\n0,1,2,3", "--every 1", "no position in 'roll'"),
        ("time,vx,vy,vz,qw,qx,qy,qz\n0,1,2,3,1,0,0,0", "--every 1", "no position in 'vx'"),
        (
            "time,x (px),y (px),yaw_deg\n0,1,2,3",
            "--every 1 --kind point",
            "no position in 'x (px)'",
        ),
        ("time,a,b,c,d,e,qw,qx,qy,qz\n0,1,2,3,4,5,1,0,0,0", "--every 1", "line 1: no position"),
        ("time,observer,target,range,bearing\n0,a,b,1,0", "--every 1", "needs a folder"),
    ],
)
def test_tum_is_refused_without_poses(text: str, options: str, message: str, capsys) -> None:
    Path("log.csv").write_text(text)
    Path("out.txt").write_text(earlier := "0 0 0 0 0 0 0 1\n")
    assert fuse(f"log.csv {options} --tum out.txt") != 0
    assert message in capsys.readouterr().err
    assert Path("out.txt").read_text() == earlier


def test_tum_refuses_a_pipe_which_it_cannot_read_twice(capsys) -> None:
    source, sink = os.pipe()
    os.write(sink, b"time,agent,x,y,z,qw,qx,qy,qz\n0,a,1,2,3,1,0,0,0\n")
    os.close(sink)
    with os.fdopen(source):
        assert fuse(f"/dev/fd/{source} --kind point --every 1 --tum out.txt") != 0
    assert "save the pipe to a file" in capsys.readouterr().err


@pytest.mark.parametrize("output", ["--output bag/bag.db3", "--tum bag/metadata.yaml"])
def test_no_output_replaces_a_file_of_the_bag(output: str, capsys) -> None:
    write_bag(Path("bag"), [make_pose("/a", 0, [1, 2, 3])])
    assert fuse(f"bag {output}") != 0
    assert "would replace the input" in capsys.readouterr().err
