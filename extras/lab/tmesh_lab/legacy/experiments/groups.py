"""Times whole runs of `tmesh fuse --by`, on tables of choices and of attitudes."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.support.errors import ToolError

AGENTS = 10


def write_table(path: Path, kind: str, rows: int) -> None:
    """Write groups of labels, or of attitudes with 1° of noise about each axis and one liar."""
    rng = np.random.default_rng(0)
    groups, agents = np.divmod(np.arange(rows), AGENTS)
    if kind == "choice":
        titles, cells = "label", rng.choice(["east", "west", "north"], rows).tolist()
    else:
        errors = rng.normal(0, np.where(agents, 1, 90)[:, None], (rows, 3))
        truths = Rotation.random(rows // AGENTS + 1, rng=rng)[groups]
        quaternions = (truths * Rotation.from_rotvec(errors, degrees=True)).as_quat().round(6)
        titles, cells = "qx,qy,qz,qw", [",".join(map(str, q)) for q in quaternions.tolist()]
    lines = (f"{g},{agent},{cell}\n" for g, agent, cell in zip(groups, agents, cells, strict=True))
    path.write_text(f"group,agent,{titles}\n{''.join(lines)}")


def measure_run(table: Path) -> tuple[float, int]:
    """Return the processor seconds and the peak bytes of a process that fuses `table` to CSV."""
    options = ["--by", "group", "--output", str(table.with_name("results.csv"))]
    command = [sys.executable, "-m", "tmesh", "fuse", str(table), *options]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise ToolError(f"tmesh fuse failed on {table.name}")
    unit = 1 if sys.platform == "darwin" else 1024
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * unit


def report(rows: int) -> list[dict[str, Any]]:
    """Print and return the cost of `rows` choices, as many attitudes, and ten times as many."""
    print("| rows | processor time, s | times the first row | memory, MB |\n|---|--:|--:|--:|")
    results: list[dict[str, Any]] = []
    with tempfile.TemporaryDirectory() as folder:
        table = Path(folder, "table.csv")
        write_table(table, "attitude", AGENTS)
        measure_run(table)  # compiles the kernels
        for kind, size in (("choice", rows), ("attitude", rows), ("attitude", 10 * rows)):
            write_table(table, kind, size)
            seconds, memory = measure_run(table)
            results.append({"kind": kind, "rows": size, "seconds": seconds, "bytes": memory})
            ratio = seconds / results[0]["seconds"]
            print(f"| {size:,} {kind}s | {seconds:.1f} | {ratio:.1f} | {memory / 1e6:.0f} |")
    return results
