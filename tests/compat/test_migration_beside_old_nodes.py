"""Release 0.13.0 runs no migrated folder, so a member never votes in *rounds* after its seal."""

import subprocess
import sys

import pytest

from tests.compat.beside.compare import build_environment, has_release, unpack_release
from tests.records.checks.nodes import move_to_free_ports
from tests.records.checks.records import enter_release
from tests.waiting import PATIENCE
from tmesh.node.handover.migration import migrate_folder
from tmesh.node.home import Home

#: The last release that ran *rounds*.
RELEASE = "c0e38198"


@pytest.mark.skipif(not has_release(RELEASE), reason="the history is missing")
def test_an_old_node_refuses_a_migrated_folder_in_one_line(tmp_path, monkeypatch):
    enter_release(RELEASE, tmp_path, monkeypatch)
    folder = move_to_free_ports("rounds")[0]
    migrate_folder(Home(folder))
    done = subprocess.run(
        [sys.executable, "-m", "tmesh", "node", "start", folder],
        env=build_environment(unpack_release(RELEASE)),
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    (line,) = done.stderr.splitlines()
    assert done.returncode == 2
    assert "swarm.json: " in line
