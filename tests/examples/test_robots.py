"""The example of ROS 2, which needs `make robots`, on free ports and judged against the truth."""

import re
import runpy
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from tests.ports import find_free_domain, find_free_ports
from tests.waiting import PATIENCE

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[2] / "examples"


def test_the_ros_example_prints_the_true_pad() -> None:
    pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
    path = EXAMPLES / "robots/connect_ros2.py"
    options = [f"--port={find_free_ports(4)}", f"--domain={find_free_domain()}"]
    command = [sys.executable, "-W", "error", path, *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stderr
    point = np.array(re.findall(r"[xyz]=(-?[\d.]+)", done.stdout), dtype=float)
    assert point == pytest.approx(runpy.run_path(str(path))["PAD"], abs=0.02)
