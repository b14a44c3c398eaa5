"""A node of 0.11.0 cannot keep a ledger, and says so."""

import os
import subprocess
import sys

import pytest

from tests.compat.beside.compare import has_release, unpack_release
from tests.sw.node.ledger.books import make_swarm
from tests.waiting import PATIENCE

RELEASE = "9ef5dfa6"


@pytest.mark.skipif(not has_release(RELEASE), reason="the history is missing")
def test_an_old_node_refuses_a_swarm_file_with_the_ledger_in_one_line(tmp_path):
    (folder,) = make_swarm(tmp_path, 1)
    done = subprocess.run(
        [sys.executable, "-m", "tmesh", "node", "start", folder],
        env=os.environ | {"PYTHONPATH": str(unpack_release(RELEASE) / "sw")},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    (line,) = done.stderr.splitlines()
    assert done.returncode == 2
    assert "swarm.json: sections: ledger: " in line
