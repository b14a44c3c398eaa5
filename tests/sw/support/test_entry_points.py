"""An entry point loads in each spelling that `importlib.metadata` accepts."""

import os
import subprocess
import sys

SPELLINGS = {"a": "depth:Box.size", "b": "depth : Box.size", "c": "depth:Box.size [sonar, lidar]"}

PROGRAM = """
from tmesh.support.extensions import _find_places, _load
print([_load(place) for place in _find_places("tmesh.trial").values()])
"""


def test_spaces_and_extras_change_nothing(tmp_path):
    (tmp_path / "depth.py").write_text("class Box:\n    size = 7\n")
    (info := tmp_path / "depth-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: depth\nVersion: 1\n")
    entries = (f"{name} = {place}\n" for name, place in SPELLINGS.items())
    (info / "entry_points.txt").write_text("[tmesh.trial]\n" + "".join(entries))
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    output = subprocess.check_output([sys.executable, "-c", PROGRAM], env=environment, text=True)
    assert output == "[7, 7, 7]\n"
