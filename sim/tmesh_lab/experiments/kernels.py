"""`tmesh measure kernels`: times the device `model` beside vectorised C and NumPy.

Each time is that of a whole public call, with its checks and conversions.
"""

import ctypes
import dataclasses
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
from scipy.spatial import KDTree
from scipy.spatial.transform import Rotation

from tmesh.core.devices import Device, open_device
from tmesh.core.golden.reference import dagger
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.numeric import FloatArray
from tmesh.support.errors import SimulationError, ToolError

#: The configuration of maps, which has arithmetic 3.
CONFIG = "ecpix5-map"

AGENTS, SWEEPS, MATRICES, FEW_MATRICES, SETS, PAIRS = 1000, 32, 20_000, 100, 1500, 10

#: The radio's range in the unit square, which gives `AGENTS` about 8,500 links.
RANGE = 0.076

#: By how much a peer's numbers may differ from the model's.
AGREEMENT = 2e-3


@dataclasses.dataclass(frozen=True)
class Row:
    """The nanoseconds that a peer and `model` take for one item of some work."""

    work: str
    peer: str
    peer_ns: float
    model_ns: float


@dataclasses.dataclass(frozen=True)
class _Race:
    """Two calls that do the same `work` on `items` items, and give nearly the same numbers."""

    work: str
    peer: str
    items: int
    on_peer: Callable[[], Any]
    on_model: Callable[[], Any]
    #: The largest difference between the results of both calls.
    compare: Callable[[Any, Any], float]


def measure_kernels(seed: int, repeats: int) -> Iterator[Row]:
    """Time each kernel and its peer in turns; the fastest of `repeats` calls counts.

    Raises `ToolError` without a C compiler, and `SimulationError` if a peer gives other results.
    """
    rng, model = np.random.default_rng(seed), open_device("model", CONFIG)
    for race in (_race_gossip(model, rng), *_race_spectra(rng), *_race_align(model, rng)):
        if not race.compare(race.on_peer(), race.on_model()) <= AGREEMENT:
            raise SimulationError(f"{race.peer} and the model disagree on: {race.work}")
        seconds = [(_time_call(race.on_peer), _time_call(race.on_model)) for _ in range(repeats)]
        yield Row(race.work, race.peer, *(np.min(seconds, axis=0) * 1e9 / race.items).tolist())


def _time_call(call: Callable[[], object]) -> float:
    start = time.perf_counter()
    call()
    return time.perf_counter() - start


def _race_gossip(model: Device, rng: np.random.Generator) -> _Race:
    mesh = nx.Graph(sorted(KDTree(rng.random((AGENTS, 2))).query_pairs(RANGE)))
    colouring = nx.greedy_color(nx.line_graph(mesh))
    ordered = np.array(sorted((colour, *pair) for pair, colour in colouring.items()))
    colours, pairs = ordered[:, 0].copy(), ordered[:, 1:].copy()
    frames, q = Rotation.random(AGENTS, rng=rng), model.config.q
    noise = Rotation.from_rotvec(rng.normal(0, 0.02, (len(pairs), 3)))
    turns = noise * frames[pairs[:, 0]].inv() * frames[pairs[:, 1]]
    axes, angles = frames.as_matrix(), np.linspace(1.0, 0.12, SWEEPS)
    cosines, sines = np.cos(angles), np.sin(angles)

    links = ColouredLinks(pairs, q.quantise(turns.as_quat(scalar_first=True)), colours)
    couplings = q.quantise(np.column_stack([cosines, sines]))
    on_model = partial(model.run_pauli_sweeps, q.quantise(axes), links, couplings)

    # Unlike the model, the C gets its operands in the form that it needs.
    run_sweeps, ends = _compile_peer().run_sweeps, pairs.astype(np.int32)
    matrices = turns.as_matrix().astype(np.float32, order="C")
    weights = np.column_stack([sines**2, sines * cosines / 2]).astype(np.float32)
    start = np.pad(axes.swapaxes(1, 2), [(0, 0), (0, 0), (0, 1)]).astype(np.float32, order="C")

    def in_c() -> Any:
        lanes = start.copy()
        run_sweeps(lanes.ctypes, len(ends), ends.ctypes, matrices.ctypes, SWEEPS, weights.ctypes)
        return lanes[..., :3].swapaxes(1, 2)

    work, steps = f"gossip step, {AGENTS:,} agents", 3 * SWEEPS * len(pairs)
    return _Race(work, "C, float32", steps, in_c, on_model, lambda a, b: abs(a - q.value(b)).max())


def _compile_peer() -> ctypes.CDLL:
    """Compile gossip.c with all instructions of this processor, such as AVX2 and FMA."""
    flags = ["-O3", "-march=native", "-ffp-contract=fast", "-shared", "-fPIC"]
    with tempfile.TemporaryDirectory() as folder:
        source, library = Path(__file__).with_name("gossip.c"), Path(folder) / "gossip.so"
        try:
            subprocess.run(["cc", *flags, source, "-o", library], check=True)
            return ctypes.CDLL(str(library))
        except (OSError, subprocess.CalledProcessError) as error:
            raise ToolError(f"cc failed (Debian: apt-get install gcc): {error}") from None


def _race_spectra(rng: np.random.Generator) -> Iterator[_Race]:
    factors = rng.normal(size=(MATRICES, 4, 4)) + 1j * rng.normal(size=(MATRICES, 4, 4))
    x = factors @ dagger(factors) / np.sum(np.abs(factors) ** 2, axis=(1, 2), keepdims=True)
    comparisons: dict[str, Callable[[Any, Any], float]] = {
        "eigvalsh": lambda a, b: abs(a - b).max(),
        "eigh": lambda a, b: abs(_rebuild_matrices(*a) - _rebuild_matrices(*b)).max(),
    }
    for name, compare in comparisons.items():
        for config, count in (("default", MATRICES), (CONFIG, MATRICES), (CONFIG, FEW_MATRICES)):
            model, work = open_device("model", config), f"`{name}` of {count:,}, `{config}`"
            on_peer, on_model = (partial(getattr(by, name), x[:count]) for by in (np.linalg, model))
            yield _Race(work, "NumPy", count, on_peer, on_model, compare)


def _rebuild_matrices(values: FloatArray, vectors: Any) -> Any:
    return vectors * values[:, None, :] @ dagger(vectors)


def _race_align(model: Device, rng: np.random.Generator) -> Iterator[_Race]:
    b = rng.uniform(-0.5, 0.5, (SETS, PAIRS, 3))
    a = b @ Rotation.random(SETS, rng=rng).as_matrix().mT + rng.normal(0, 0.01, b.shape)
    q, starts = model.config.q, np.arange(SETS + 1) * PAIRS
    weights = np.tile(np.diff(np.arange(PAIRS + 1) * (1 << q.f) // PAIRS), SETS)
    first, second = (q.quantise(x.reshape(-1, 3)) for x in (a, b))

    def compare(matrices: FloatArray, rotations: Rotation) -> float:
        return abs(matrices - rotations.as_matrix()).max()

    yield _Race(
        f"ALIGN, {SETS:,} sets of {PAIRS} pairs",
        "NumPy",
        SETS,
        partial(_align_with_numpy, a, b),
        partial(model.run_align, first, second, weights, starts),
        lambda x, reply: compare(x, Rotation.from_quat(reply.rotation, scalar_first=True)),
    )
    yield _Race(
        "`align_points` of the same sets",
        "NumPy",
        SETS,
        partial(_align_with_numpy, a, b),
        partial(model.align_points, a, b),
        lambda x, registration: compare(x, registration.transform.rotation),
    )


def _align_with_numpy(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return the rotation matrices that take each set `b` closest to `a`, by one batched SVD."""
    u, _, vh = np.linalg.svd((a - a.mean(axis=1, keepdims=True)).mT @ b)
    u[..., 2] *= np.linalg.det(u @ vh)[:, None]
    return u @ vh
