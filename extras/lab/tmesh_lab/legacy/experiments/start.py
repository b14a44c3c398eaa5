"""`tmesh measure start`: seconds until a Verilated core answers, on first use and once cached."""

import os
import subprocess
import sys
import tempfile
import time
from typing import Any

#: Configurations that are timed.
CONFIGURATIONS = ("sim-gossip", "default")

#: A process that opens a core and has it answer.
_PROGRAM = """
import sys, tmesh
with tmesh.open_device("verilator", sys.argv[1]) as device:
    device.load([[0, 0, 1]])
    device.observe([0])
"""


def seconds(config: str, cache: str) -> float:
    """Time a new Python process that opens the Verilator simulation of the core `config`.

    `cache` is the folder of compiled simulators. If it lacks this one, the time includes its build.
    """
    start = time.perf_counter()
    environment = {**os.environ, "TMESH_CACHE": cache}
    subprocess.run([sys.executable, "-c", _PROGRAM, config], env=environment, check=True)
    return time.perf_counter() - start


def report() -> list[dict[str, Any]]:
    """Time the start of Verilated cores; print and return one row for each configuration.

    A row has the seconds of the first start, which compiles the simulator, and of a later start,
    which reuses it.
    """
    print("| configuration | first time, s | once built, s |\n|---|--:|--:|")
    rows = []
    for config in CONFIGURATIONS:
        with tempfile.TemporaryDirectory() as cache:
            first = seconds(config, cache)
            again = min(seconds(config, cache) for _ in range(3))
        rows.append({"config": config, "first": first, "built": again})
        print(f"| {config} | {first:.0f} | {again:.1f} |", flush=True)
    return rows
