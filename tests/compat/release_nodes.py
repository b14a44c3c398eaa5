"""Runs the node of a release from the history, in a process."""

import contextlib
import subprocess
import sys

import tmesh
from tests.compat.beside.compare import LAST_RELEASE, ROOT, build_environment, unpack_release
from tests.waiting import await_condition


@contextlib.asynccontextmanager
async def run_release(folder, release=LAST_RELEASE):
    """Run a release's node, or for None this tree's. Yield a client once it answers."""
    tree = ROOT if release is None else unpack_release(release)
    command = [sys.executable, "-m", "tmesh", "node", "start", folder]
    with subprocess.Popen(command, env=build_environment(tree)) as process:
        try:
            await await_condition(lambda: (folder / "control.sock").exists() or process.poll())
            yield tmesh.Client(folder)
            assert process.poll() is None
        finally:
            process.terminate()
