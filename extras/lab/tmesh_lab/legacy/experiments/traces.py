"""`tmesh measure traces`: the time and memory to load and replay a recording of changing links."""

import tempfile
import time
import tracemalloc
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.formats import EdgeOptions, read_edges
from tmesh.simulation.network import Mesh, Topology

AGENTS, LINKS_PER_MOMENT = 50, 10


class TraceCost(NamedTuple):
    """The cost of replaying a trace, which is a recording of a mesh's changing links.

    It has the processor seconds to load and to play the trace, and the peak memory while loading.
    """

    load_seconds: float
    play_seconds: float
    peak_bytes: int


def measure_trace(rows: int, seed: int) -> TraceCost:
    """Generate a CSV trace with `rows` random links, and measure loading and playing it."""
    rng = np.random.default_rng(seed)
    times, sources = np.arange(rows) // LINKS_PER_MOMENT, rng.integers(AGENTS, size=rows)
    targets = (sources + rng.integers(1, AGENTS, size=rows)) % AGENTS
    with tempfile.TemporaryDirectory() as folder:
        path, table = Path(folder, "trace.csv"), np.column_stack([times, sources, targets])
        np.savetxt(path, table, "%d", delimiter=",", header="time,source,target", comments="")

        def load_mesh() -> Mesh:
            edges = read_edges(path, EdgeOptions(AGENTS)).to_array()
            return Mesh(Topology(kind="edges"), AGENTS, rng, edges)

        tracemalloc.start()  # tracing is slow, so the time comes from a second pass
        load_mesh()
        peak_bytes = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        start = time.process_time()
        mesh = load_mesh()
    loaded = time.process_time()
    for second in range(times[-1] + 1):
        mesh.advance(second)
    return TraceCost(loaded - start, time.process_time() - loaded, peak_bytes)
