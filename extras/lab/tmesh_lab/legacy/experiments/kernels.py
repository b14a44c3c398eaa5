"""`tmesh measure kernels`: times the device `model` beside C, Numba, SciPy and NumPy."""

import dataclasses
from collections.abc import Iterator
from functools import partial
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.devices import open_device
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh.core.tensor.golden.reference import dagger
from tmesh_lab.experiments import peers, workloads
from tmesh_lab.experiments.workloads import (
    CONFIG,
    MODEL,
    NUMPY,
    PAIRS,
    SETS,
    PeerSoftware,
    Workload,
)
from tmesh_robots.poses.maps.kind import MapKind

AGENTS, MATRICES, FEW_MATRICES = 1000, 20_000, 100


@dataclasses.dataclass(frozen=True)
class KernelRow:
    """The nanoseconds that a peer and `model` take for one item of some work."""

    work: str
    peer: str
    peer_ns: float
    model_ns: float


def measure_kernels(seed: int, repeats: int) -> Iterator[KernelRow]:
    """Time each kernel and its peers in turns; the fastest of `repeats` turns counts.

    Raises `ToolError` without a C compiler, and `SimulationError` if a peer gives other results.
    """
    for config, work in _list_workloads(seed):
        model, to_ns = open_device("model", config), 1e9 / work.items
        work.check_peers(work.run(model))
        turns = [work.time_software(model) for _ in range(repeats)]
        ns = {name: to_ns * min(turn[name] for turn in turns) for name in turns[0]}
        yield from (KernelRow(work.title, name, ns[name], ns[MODEL]) for name in work.peers)


def _list_workloads(seed: int) -> Iterator[tuple[str, Workload]]:
    """Yield each workload after the name of its configuration."""
    maps = MapKind.config
    yield maps, workloads.plan_gossip(*workloads.draw_links(AGENTS, seed))
    x = workloads.draw_density_matrices(MATRICES, seed)
    for plan in (workloads.plan_spectra, _plan_eigenvectors):
        for config, count in (("default", MATRICES), (maps, MATRICES), (maps, FEW_MATRICES)):
            work = plan(x[:count])
            yield config, dataclasses.replace(work, title=f"{work.title}, `{config}`")
    a, b = workloads.draw_point_sets(SETS, seed)
    yield maps, _plan_align(a, b)
    yield maps, workloads.plan_registration(a, b)


def _plan_eigenvectors(x: ComplexArray) -> Workload:
    def rebuild(values: FloatArray, vectors: ComplexArray) -> Any:
        return vectors * values[:, None, :] @ dagger(vectors)

    peer = PeerSoftware(
        partial(np.linalg.eigh, x), lambda a, b: abs(rebuild(*a) - rebuild(*b)).max()
    )
    return Workload(f"`eigh` of {len(x):,}", len(x), lambda device: device.eigh(x), {NUMPY: peer})


def _plan_align(a: FloatArray, b: FloatArray) -> Workload:
    """Return the command ALIGN alone, on points that are already integers."""
    q, starts = CONFIG.q, np.arange(len(a) + 1) * PAIRS
    weights = np.tile(np.diff(np.arange(PAIRS + 1) * (1 << q.f) // PAIRS), len(a))
    first, second = (q.quantise(x.reshape(-1, 3)) for x in (a, b))

    def compare(motions: FloatArray, reply: AlignReply) -> float:
        rotations = Rotation.from_quat(reply.rotation, scalar_first=True)
        return float(abs(motions[..., :3] - rotations.as_matrix()).max())

    return Workload(
        f"ALIGN, {len(a):,} sets of {PAIRS} pairs",
        len(a),
        lambda device: device.run_align(first, second, weights, starts),
        {NUMPY: PeerSoftware(partial(peers.align_with_numpy, a, b), compare)},
    )
