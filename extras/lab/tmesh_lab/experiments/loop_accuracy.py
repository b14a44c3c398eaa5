"""The errors of the tensor engine's commands PURIFY and WEIGH against float64, in LSB."""

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.config import CONFIGS, MAX_RECORDS
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.commands import FRACTION, Notes, build_argument
from tmesh.core.tensor.golden import purify, reference, weigh
from tmesh.core.tensor.golden.purify import HALF, UNIT
from tmesh.core.tensor.golden.unit import TensorModel


def pack_frames(vectors: FloatArray) -> IntArray:
    """Round `vectors` (n, 3, 3), of the length 1 for a frame, into packed qubits (n, 3, 4)."""
    x, y, z = np.moveaxis(np.rint(UNIT * vectors).astype(np.int64), -1, 0)
    return np.stack([HALF + z, HALF - z, x, -y], axis=-1)


def unpack_frames(qubits: IntArray) -> FloatArray:
    """Return the vectors that `pack_frames` takes."""
    top, bottom, re, im = np.moveaxis(qubits, -1, 0)
    return np.stack([re, -im, (top - bottom) / 2], axis=-1) / UNIT


def measure_purify(rng: np.random.Generator, n: int, shortest: float, longest: float) -> float:
    """Return the largest error for `n` right-handed agents of any skew, down to the rank 1.

    The root mean square length of each one's vectors lies between these multiples of a frame's.
    """
    stretches = rng.random((n, 1, AXES)) ** 2 ** rng.uniform(-10, 4, (n, 1, 1))
    left, right = (Rotation.random(n, rng).as_matrix() for _ in range(2))
    vectors = (left * stretches) @ right
    lengths = np.sqrt(np.mean(stretches**2, axis=(1, 2))) / rng.uniform(shortest, longest, n)
    qubits = pack_frames(vectors / lengths[:, None, None])
    errors = unpack_frames(purify.purify(qubits)[0]) - reference.square_frames(
        unpack_frames(qubits)
    )
    return float(UNIT * np.abs(errors).max())


def measure_weigh(rng: np.random.Generator, n: int) -> float:
    """Return the largest error of a residual's root, for `n` links that miss by any angle."""
    sizes = np.diff([*range(0, n, MAX_RECORDS // 4), n])
    return max(_weigh_links(rng, int(size)) for size in sizes)


def _weigh_links(rng: np.random.Generator, n: int) -> float:
    frames, rotations, axes = (Rotation.random(n, rng) for _ in range(3))
    misses = Rotation.from_rotvec(axes.as_rotvec() * 2 ** rng.uniform(-16, 0, (n, 1)))
    # A frame's vectors are the columns of its matrix.
    ends = Rotation.concatenate([misses * rotations * frames, frames])
    engine, numbers = TensorModel(CONFIGS["ecpix5-tensor"]), np.arange(n)
    qubits = pack_frames(ends.as_matrix().swapaxes(1, 2))
    engine.memories["states"][: 2 * AXES * n] = qubits.reshape(-1, 4)
    engine.memories["quads"][:n] = np.rint(np.roll(rotations.as_quat(), 1, axis=1) * 2**FRACTION)
    engine.memories["links"][:n, :3] = np.column_stack(
        [AXES * numbers, AXES * (n + numbers), numbers]
    )
    _, results = engine.execute(Command.WEIGH, build_argument(n), np.zeros((0, 4), np.int64))
    assert not results[:, Notes.SATURATED :].any(), "a link between two frames overflowed"
    exact = 2 * UNIT**2 * (2 * np.sin(misses.magnitude() / 2)) ** 2
    return float(np.abs(np.sqrt(weigh.join_residuals(results)) - np.sqrt(exact)).max())
