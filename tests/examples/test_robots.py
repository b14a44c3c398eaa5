"""The examples that need `make robots`, on free ports and judged against the truth."""

import itertools
import re
import runpy
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from tests.sw.node.ros.ports import find_free_domain, find_free_ports

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[2] / "examples"


def test_the_ros_example_prints_a_point_among_the_honest_ones() -> None:
    pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
    path = EXAMPLES / "07_connect_ros2.py"
    options = [f"--port={find_free_ports(4)}", f"--domain={find_free_domain()}"]
    command = [sys.executable, "-W", "error", path, *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    example = runpy.run_path(str(path))
    honest = np.array([example["OWN_POINT"], *example["OTHER_POINTS"][:-1]])
    point = np.array(re.findall(r"[xyz]=([\d.]+)", done.stdout), dtype=float)
    assert np.all((honest.min(axis=0) <= point) & (point <= honest.max(axis=0)))


def test_the_drones_land_on_the_true_pad_and_the_means_miss_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("mujoco", reason="`make robots` installs MuJoCo")
    monkeypatch.syspath_prepend(EXAMPLES)
    from flight.quadrotors import TIME_STEP

    example = runpy.run_path(str(EXAMPLES / "08_land_drones.py"))
    tracks = example["fly_missions"](seed=1, port=find_free_ports(5))  # not the picture's seed
    for method, track in tracks.items():
        misses = np.linalg.norm((track[-1] - example["PAD"])[:, :2], axis=1)
        assert np.all(misses < example["PAD_RADIUS"]) == (method == "T-MESH"), (method, misses)

    track = tracks["T-MESH"]
    heights, velocities = track[1:, :, 2] - track[0, :, 2], np.diff(track, axis=0) / TIME_STEP
    assert np.linalg.norm((track[-1].mean(axis=0) - example["PAD"])[:2]) < 0.3
    assert heights.max(axis=0).min() > 1.5, "a drone did not fly"
    assert np.abs(heights[-1]).max() < 0.01, "a drone is not on the ground"
    assert np.abs(velocities[-1]).max() < 0.01, "a drone still moves"
    assert velocities[heights < 0.02, 2].min() > -0.6, "a touchdown was hard"
    for first, second in itertools.combinations(track.swapaxes(0, 1), 2):
        assert np.linalg.norm(first - second, axis=1).min() > 0.52, "two drones could touch"

    example["report_flights"](tracks, tmp_path / "landing.png")
    assert (tmp_path / "landing.png").read_bytes().startswith(b"\x89PNG")
