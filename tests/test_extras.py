"""An edit in an extra, or in the trunk beside it, renews each cache that depends on it."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.sources import ROOT, TOPS

#: For each cache, a program that prints its key.
PROGRAMS = {
    "gateware": """
from tmesh.core.config import CONFIGS
from tmesh_hw.digest import build_digest
print(build_digest(CONFIGS["ulx3s-25f-trail"]))
""",
    "emitted kernels": """
from tmesh.core.compiler.emitting import _SOURCES
print(_SOURCES)
""",
    "campaigns": """
from tmesh.simulation.campaigns.code import sources_digest
print(sources_digest())
""",
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cache", "source"),
    [
        ("gateware", "tmesh_robots/hw/relax/unit.py"),
        ("gateware", "tmesh_robots/relax/golden/relax.py"),
        ("emitted kernels", "tmesh/core/compiler/loading.py"),
        ("emitted kernels", "tmesh/support/machine_code.py"),
        ("campaigns", "tmesh_robots/poses/trails/pipeline.py"),
    ],
)
def test_an_edit_changes_the_key(tmp_path, cache, source):
    package = source.partition("/")[0]
    ignore = shutil.ignore_patterns("__pycache__")
    shutil.copytree(ROOT / TOPS[package] / package, tmp_path / package, ignore=ignore)

    def compute_key():
        environment = os.environ | {"PYTHONPATH": str(tmp_path)}
        return subprocess.check_output([sys.executable, "-c", PROGRAMS[cache]], env=environment)

    before = compute_key()
    assert compute_key() == before
    with (tmp_path / source).open("a", encoding="utf-8") as file:
        file.write("EDITED = True\n")
    assert compute_key() != before
