"""A node compiles while it starts, and nodes that start together compile once."""

import fcntl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tmesh.core.config import CoreConfig
from tmesh.node import warm_up
from tmesh.node.testnet import folders

from .links import find_free_port

EXAMPLES = Path(__file__).parents[3] / "examples"

#: Prints the number of loaded functions once a node has started, and after fusing two files.
PROGRAM = """
import asyncio, gc, pathlib, sys, tmesh
from numba.core.dispatcher import Dispatcher
from tmesh.formats import read_evidence

def count_compiled():
    return sum(len(f.overloads) for f in gc.get_objects() if issubclass(type(f), Dispatcher))

async def main(folder, *files):
    async with tmesh.Node(folder):
        print(count_compiled())
        for file in files:
            tmesh.fuse(read_evidence(pathlib.Path(file)).evidence)
        print(count_compiled())

asyncio.run(main(*sys.argv[1:]))
"""


def test_a_started_node_needs_no_further_code_for_a_contested_map_or_frames(tmp_path):
    (folder,) = folders(tmp_path, 1, find_free_port())
    files = EXAMPLES / "sightings.csv", EXAMPLES / "headings.csv"
    output = subprocess.check_output([sys.executable, "-c", PROGRAM, folder, *files], text=True)
    at_start, later = map(int, output.split())
    assert later == at_start > 0


@pytest.mark.parametrize("leader", ["finishes", "hangs"])
def test_a_node_waits_a_while_for_another_that_compiles(tmp_path, monkeypatch, leader):
    compiled = threading.Event()
    monkeypatch.setenv("TMESH_CACHE", str(tmp_path))
    monkeypatch.setattr(warm_up, "warm_up", lambda device: compiled.set())
    monkeypatch.setattr(warm_up, "PATIENCE", 0.5 if leader == "hangs" else 60)
    with ThreadPoolExecutor(1) as thread, (tmp_path / "compile.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        follower = thread.submit(warm_up._compile.__wrapped__, CoreConfig())
        if leader == "finishes":
            assert not compiled.wait(0.2)
            fcntl.flock(lock, fcntl.LOCK_UN)
        follower.result(30)
    assert compiled.is_set()
