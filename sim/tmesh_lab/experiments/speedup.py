"""`tmesh measure speedup`: times gossip and eigenvalues on a simulated board against NumPy.

Each job is timed from the host's call until the result is back.
"""

import dataclasses
import functools
import time
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation

from tmesh.core.config import CONFIGS
from tmesh.core.devices import Device, open_device
from tmesh.core.golden import quaternions
from tmesh.core.golden.reference import dagger
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.gossip import Gossip
from tmesh.fusion.sheaf.cocycle import Cocycle
from tmesh.simulation.swarm.sensors import draw_noise
from tmesh.support.errors import SimulationError
from tmesh_lab.experiments.float_core import FloatCore
from tmesh_lab.experiments.meshes import NOISE_DEGREES, draw_mesh
from tmesh_sim.board_time import BoardTime, record_call, replay_call

BOARD = CONFIGS["ecpix5"]

#: Runs of which the fastest counts: on a shared machine the others measure the neighbours.
REPEATS = 5

#: Hundredths of a degree by which NumPy's frames may differ from the model's.
AGREEMENT = 25

NUMPY = "NumPy"


@dataclasses.dataclass(frozen=True)
class Comparison:
    """The sizes and timings of two benchmarks: refining frames by gossip, and finding eigenvalues.

    `sweeps` maps each way of computing, such as NumPy or a board, to its seconds for the gossip.
    `spectra` does the same for the eigenvalues.
    """

    agents: int
    links: int
    steps: int
    matrices: int
    sweeps: dict[str, float]
    spectra: dict[str, float]


def draw_pass(agents: int, seed: int) -> tuple[Cocycle, IntArray]:
    """Generate random input for the gossip benchmark: an honest mesh's links, and noisy frames."""
    mesh = draw_mesh(agents, seed)
    pairs = [(i, j) for i, stated in enumerate(mesh.links) for j in sorted(stated) if i < j]
    rotations = Rotation.concatenate([mesh.links[i][j] for i, j in pairs])
    rough = draw_noise(agents, NOISE_DEGREES, np.random.default_rng(seed)) * mesh.truth
    return Cocycle(np.arange(agents), np.array(pairs), _to_units(rotations)), _to_units(rough)


def draw_density_matrices(count: int, seed: int) -> ComplexArray:
    """Draw 4×4 density matrices of full rank, (count, 4, 4)."""
    rng = np.random.default_rng(seed)
    factor = rng.normal(size=(count, 4, 4)) + 1j * rng.normal(size=(count, 4, 4))
    return factor @ dagger(factor) / np.sum(np.abs(factor) ** 2, axis=(1, 2), keepdims=True)


def run_pass(cocycle: Cocycle, frames: IntArray, core: CountingCore) -> IntArray:
    """Run the job that the gossip benchmark times: all the sweeps that refine `frames` on `core`.

    `frames` has a quaternion for each agent, (n, 4), and the sweeps average them between
    neighbours. `cocycle` holds the mesh links, with the rotation measured on each. Returns the new
    frames.
    """
    return Gossip(core, traced=False).refine_frames(cocycle, frames)


def compare_methods(agents: int, matrices: int, seed: int) -> Comparison:
    """Time two jobs in NumPy, on the core's software model and on a simulated board.

    One job refines the frames of `agents` agents by gossip. The other finds the eigenvalues of
    `matrices` matrices. Raises `SimulationError` if the board's bits differ from the model's, or if
    NumPy's frames are not close to the model's.
    """
    cocycle, frames = draw_pass(agents, seed)
    refine = functools.partial(run_pass, cocycle, frames)
    model = CountingCore(open_device("model", BOARD))
    if not quaternions.are_within(refine(FloatCore()), refine(model), AGREEMENT).all():
        raise SimulationError("NumPy gives other frames than the model")
    sweeps = _time_job(lambda: refine(FloatCore()), lambda device: refine(CountingCore(device)))
    x = draw_density_matrices(matrices, seed)
    spectra = _time_job(lambda: np.linalg.eigvalsh(x), lambda device: device.eigvalsh(x))
    steps = model.operations["partial_trace"]
    return Comparison(agents, len(cocycle.pairs), steps, matrices, sweeps, spectra)


def _time_job(
    in_numpy: Callable[[], object], on_device: Callable[[Device], npt.NDArray[Any]]
) -> dict[str, float]:
    """Time one job in NumPy, on the software model and on the simulated board.

    Returns seconds by method. Raises `SimulationError` if the board and the model disagree.
    """
    model = open_device("model", BOARD)
    expected = on_device(model)
    result, recording = record_call(BOARD, on_device)
    if not np.array_equal(result, expected):
        raise SimulationError("the simulated board gives other bits than the model")
    # The methods take turns, so that a change of the machine's load affects all of them.
    numpy_times, model_times, replays = list[float](), list[float](), list[BoardTime]()
    for _ in range(REPEATS):
        numpy_times.append(_time_call(in_numpy))
        replays.append(replay_call(recording, on_device))
        model_times.append(_time_call(lambda: on_device(model)))
    fastest = min(replays, key=lambda replay: replay.host)
    return {
        NUMPY: min(numpy_times),
        "`model`": min(model_times),
        "Verilated core with its link": recording.simulation,
        "board and link alone": fastest.board,
        "host alone": fastest.host,
        "board, link and host, added": fastest.board + fastest.host,
        "board, link and host, overlapped": fastest.overlapped,
    }


def _time_call(call: Callable[[], object]) -> float:
    start = time.thread_time()
    call()
    return time.thread_time() - start


def _to_units(rotations: Rotation) -> IntArray:
    return np.rint(rotations.as_quat(scalar_first=True) * quaternions.ONE).astype(np.int64)
