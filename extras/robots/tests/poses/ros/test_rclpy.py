"""Real ROS 2 replays `turku-tracks` to four nodes and bridges, in real time and a namespace.

ROS2_PYTHON names a Python with rclpy and tf2_msgs, such as that of `install_rclpy.sh`, whose
wheels are a third party's. The test prints the errors of each robot's look-ups:

    extras/robots/tests/poses/ros/install_rclpy.sh ../rclpy
    ROS2_PYTHON=$PWD/../rclpy/bin/python pytest -n0 -s -m slow extras/robots -k test_rclpy
"""

import contextlib
import itertools
import json
import os
import subprocess
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from tests.public_data import find_data
from tests.waiting import PATIENCE
from tmesh.formats import read_trails
from tmesh.formats.text import read_text
from tmesh.node.testnet import folders, running

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from tests.ports import find_free_ports

from .peer import open_machine, run_bridge

pytestmark = pytest.mark.slow

ROBOTS = "ABCD"

#: The seconds that fill a trail. Only later look-ups are judged.
WARM_UP = 30

OPTIONS = ["where=trail", "--flat", "--agent-frame=odom", "--body-frame=base_link"]
OPTIONS += ["--ranges=/uwb/n_{}/n_{}", "--sensor=metres=0.06,range_share=0"]
OPTIONS += ["--drift=metres=0.04,degrees=3"]


def read_recording() -> tuple[list[Any], list[np.ndarray]]:
    """Return the rows to play, and each robot's true time, x, y and heading. Times start at 0."""
    path = find_data("turku-tracks/tiers.pyfg.gz")
    entries, rows = read_trails(path).entries, []
    for time, robot, sort, target, numbers, _, _ in entries:
        if sort == "odometry":
            numbers = [*numbers[:2], np.sin(numbers[3] / 2), np.cos(numbers[3] / 2)]
        peer = str(ROBOTS.index(target)) if target in {*ROBOTS} else target
        rows.append([time - entries[0].time, ROBOTS.index(robot), peer, numbers])
    vertices = [line.split() for line in read_text(path).splitlines() if "VERTEX_SE2" in line]
    truth = [np.array([[w[1], *w[3:]] for w in vertices if w[2][0] == r], float) for r in ROBOTS]
    for track in truth:
        track[:, 0], track[:, 3] = track[:, 0] - entries[0].time, np.unwrap(track[:, 3])
    return rows, truth


def align_heading(track: np.ndarray) -> np.ndarray:
    """Turn a true track's headings so that the robot drives forwards, as its wheels demand.

    Motion capture knows only a robot's markers, and those of C sit 3.4° askew.
    """
    earlier, later = track[:-10], track[10:]
    _, x, y, turn = (later - earlier).T
    is_straight = (np.hypot(x, y) > 0.08) & (abs(turn) < 0.1)
    slips = np.angle((x + 1j * y) / np.exp(1j * (earlier[:, 3] + turn / 2)))
    return track + np.array([0, 0, 0, np.median(slips[is_straight])])


def replay(rows: list[Any], python: str, folder: Path) -> dict[str, Any]:
    (folder / "rows.json").write_text(json.dumps(rows))
    homes = folders(folder, len(ROBOTS), find_free_ports(len(ROBOTS)))
    with running(homes), open_machine("unshare", "-rn") as (_, enter), contextlib.ExitStack() as up:
        subprocess.run([*enter, "ip", "link", "set", "lo", "up"], check=True)
        for robot, home in enumerate(homes):
            words = [f"--namespace=/r{robot}", f"--remap=/tf:=/robot{robot}/tf"]
            words += ["--odometry=/robot{}/odom"] * (robot % 2)
            up.enter_context(run_bridge(home, 0, home / "ros.log", *OPTIONS, *words, prefix=enter))
        files = Path(__file__).with_name("rclpy_robots.py"), "rows.json", "records.json"
        settings = {"PATH": os.environ["PATH"], "ROS_HOME": str(folder)}
        subprocess.run(
            [*enter, python, *files], cwd=folder, env=settings, check=True, timeout=PATIENCE
        )
    return json.loads((folder / "records.json").read_text())


def measure_errors(
    rows: list[Any], truth: list[np.ndarray], records: dict[str, Any], robot: int, other: int
) -> list[float]:
    """Look a neighbour up from the body at each new odometry, with what has arrived by then.

    Places are complex numbers. A look-up that tf2 would refuse errs infinitely.
    """
    frames = [robot, "odom", f"r{robot}/where/robot{other}"]
    heard = np.array([row[3:] for row in records["transforms"] if row[:3] == frames])
    odometry = [row for row in rows if row[1:3] == [robot, ""] and row[0] > WARM_UP]
    errors = []
    for time, _, _, (x, y, sine, cosine) in odometry:
        _, stamps, xs, ys = heard[heard[:, 0] <= time].T
        if not (len(stamps) and stamps[0] <= time <= stamps[-1]):
            errors.append(np.inf)
            continue
        seen = (np.interp(time, stamps, xs + 1j * ys) - complex(x, y)) / complex(cosine, sine) ** 2
        own, peer = (
            [np.interp(time, truth[r][:, 0], c) for c in truth[r].T] for r in (robot, other)
        )
        errors.append(abs(seen - complex(peer[1] - own[1], peer[2] - own[2]) / np.exp(1j * own[3])))
    return errors


def print_errors(title: str, *run: Any) -> list[list[float]]:
    """Print a line for each robot, and return the errors of its look-ups."""
    errors = [[] for _ in ROBOTS]
    for robot, other in itertools.permutations(range(len(ROBOTS)), 2):
        errors[robot] += measure_errors(*run, robot, other)
    for name, own in zip(ROBOTS, errors, strict=True):
        median, high = np.quantile(own, [0.5, 0.9], method="higher")
        found = f"{np.isfinite(own).mean():.1%} found"
        print(f"{name}, {title}: {found}, median {median:.3f} m, 9 of 10 within {high:.3f} m")
    return errors


def test_each_robots_neighbours_in_tf_err_by_15_cm_at_most(tmp_path: Path) -> None:
    if not (python := os.environ.get("ROS2_PYTHON")):
        pytest.skip("set ROS2_PYTHON to a Python with rclpy; install_rclpy.sh makes one")
    rows, truth = read_recording()
    records = replay(rows, python, tmp_path)
    print_errors("as captured", rows, truth, records)
    errors = print_errors("aligned", rows, [*map(align_heading, truth)], records)
    assert max(map(np.median, errors)) <= 0.15
    assert np.isfinite(np.concatenate(errors)).mean() > 0.9
    assert {frame for frame, *_ in records["poses"]} == {"odom"}
    assert all(covariance[0] > 0 for _, *covariance in records["poses"])
