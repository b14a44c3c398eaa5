"""The examples run, as a user starts them."""

import json
import subprocess
import sys
from importlib.metadata import distributions
from pathlib import Path
from typing import Any

import pytest

#: Packages whose data some examples read.
DATA = {"10_replay_real_tracks": "traffic"}

#: The page that shows what these print.
PAGE = Path(__file__).parents[2] / "docs" / "real-data.md"

#: test_robots.py runs these.
ROBOTS = {"07_connect_ros2", "08_land_drones"}

FOLDER = Path(__file__).parents[2] / "examples"
EXAMPLES = sorted(path for path in FOLDER.glob("*.py") if path.stem not in ROBOTS)


@pytest.mark.slow
def test_the_cells_of_the_notebook_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MPLBACKEND", "agg")
    cells = json.loads((EXAMPLES[0].parent / "tutorial.ipynb").read_text(encoding="utf-8"))["cells"]
    names: dict[str, Any] = {}
    for cell in cells:
        if cell["cell_type"] == "code":
            assert cell["outputs"] == []  # a user makes them
            exec("".join(cell["source"]), names)
    assert len(names["result"].proofs) == 6
    assert "<th>excluded</th>" in names["result"]._repr_html_()


@pytest.mark.slow_cases(path=[path for path in EXAMPLES if path.stem >= "07"])
@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
def test_example_runs(path: Path, tmp_path: Path) -> None:
    """In a separate process: other tests must not see an adversary that an example registers."""
    data = DATA.get(path.stem)
    if data is not None and not list(distributions(name=data)):
        pytest.skip(f"pip install --no-deps {data}")
    command = [sys.executable, "-W", "error", path]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr
    assert data is None or done.stdout in PAGE.read_text(encoding="utf-8")
