"""A benchmark of how fast the engine combines pairs of states, in Verilator under cocotb."""

import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.requests import Words
from tmesh.core.numeric import IntArray
from tmesh_hw.digest import build_digest
from tmesh_hw.engine import Engine
from tmesh_hw.export import TOP
from tmesh_hw.ip import package, ports
from tmesh_hw.layouts import word_layout
from tmesh_legacy.hw.resident import distance
from tmesh_sim.benches.runner import payloads, simulate
from tmesh_sim.payload_rows import fields
from tmesh_sim.toolchain import CXXFLAGS

#: The builds to compare. Each has a name, whether cocotb sees only the ports, and variables for
#: Verilator's makefile.
BUILDS = (("as it comes", False, ""), (f"ports alone, {CXXFLAGS}", True, f"OPT_FAST={CXXFLAGS}"))


def seconds(
    config: CoreConfig, r: IntArray, form: IntArray, pairs: IntArray, repeats: int
) -> Iterator[tuple[str, float]]:
    """Time gossip on the Verilated engine under cocotb; yield each build's name and seconds.

    `BUILDS` lists the Verilator builds to compare. The operator `form` combines the `pairs` (m, 2)
    of agents, whose Bloch vectors are `r` (n, 3). Operator and vectors are fixed-point integers.

    A time is the processor time of the fastest of `repeats` runs. It excludes building, encoding
    the packets, starting the simulator and loading the states. The benchmark fails if the engine's
    replies differ from those of its software model.
    """
    digest = build_digest(config)
    model = EngineModel(config, digest)
    flows: list[tuple[Words, Words]] = []

    def exchange(words: Words, last: npt.NDArray[np.bool_], answers: int) -> Words:
        ends = np.flatnonzero(last) + 1
        replies = [model.execute(part) for part in np.split(words, ends[:-1])]
        flows.append((_rows(words, last), np.concatenate([_rows(x) for x in replies])))
        return np.concatenate(replies)

    client = EngineClient(config, distance(config.gossip_lanes), exchange)
    client.write_states(np.arange(len(r)), r)
    client.write_operator(0, form)
    parts = [flows[:]]
    for _ in range(repeats):
        client.gossip(0, pairs, both=False)
        parts.append(flows[sum(map(len, parts)) :])
    layout = fields(word_layout(config.link))
    vectors: dict[str, Any] = {}
    for n, part in enumerate(parts):
        for name, rows in zip(("sent", "expected"), zip(*part, strict=True), strict=True):
            vectors[f"{name}{n}"] = payloads(np.concatenate(rows).astype(np.int64), layout)
    text = package.verilog(Engine(config=config, digest=digest), TOP)
    seen = [port.name for port in ports(config)]
    for by, alone, make in BUILDS:
        with tempfile.TemporaryDirectory() as name:
            archive, measured = Path(name, "vectors.npz"), Path(name, "seconds")
            np.savez(archive, **vectors)
            variables = {"TMESH_VECTORS": str(archive), "TMESH_SECONDS": str(measured)}
            simulate(text, "rate_bench", Path(name), variables, seen if alone else None, make)
            yield by, float(measured.read_text(encoding="utf-8"))


def _rows(words: Words, last: npt.NDArray[np.bool_] | None = None) -> Words:
    """Pair each of a stream's `words` with its end-of-packet flag from `last`, in an array (n, 2).

    Without `last`, all words form one packet, so only the final word has its flag set.
    """
    if last is None:
        last = np.arange(len(words)) == len(words) - 1
    return np.column_stack([words, last.astype(np.uint32)])
