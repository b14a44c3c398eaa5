"""The states: an agent's frame as three qubits, and back.

The Bloch vectors of the qubits are the common frame's x, y and z axes, as the agent sees them.
Qubits are 2×2 complex density matrices in Q(2, f). An array (n, 3, 4) holds those of n agents,
each packed as ρ₀₀, ρ₁₁, and the real and imaginary part of ρ₀₁.
"""

import functools
import hashlib

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import states
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot

#: The length of a Bloch vector. Longer ones precess about each other, which adds noise.
LENGTH = 0.25

#: The packed matrices I, and σx, σy and σz.
_IDENTITY = np.array([1, 1, 0, 0])
_PAULI = np.array([[0, 0, 1, 0], [0, 0, 0, -1], [1, -1, 0, 0]])


def draw_qubits(links: Links, core: FusionCore) -> IntArray:
    """Give each agent the qubits of a random frame. All draw the same, by a hash of `links`."""
    stream = hashlib.shake_128(core.quantise(links.rotations).astype(">i4").tobytes())
    draws = np.frombuffer(stream.digest(8 * links.agents), ">i2").reshape(4, -1) + 0.5
    return encode_frames(np.array(motions.normalise(draws)), core.f)


def encode_frames(frames: FloatArray, f: int) -> IntArray:
    """Convert each agent's frame into three qubits."""
    qubits = np.empty((frames.shape[1], AXES, 4), np.int64)
    _encode_axes(np.ascontiguousarray(frames), 1 << f - 1, qubits)
    return qubits


def rescale_qubits(qubits: IntArray, f: int) -> IntArray:
    """Lengthen all Bloch vectors by one factor, since contradictions shorten them down to zero."""
    vectors = _read_vectors(qubits)
    return encode_vectors(
        vectors * LENGTH / np.sqrt(max(motions.dot(vectors, vectors).max(), 1)), f
    )


def read_frames(qubits: IntArray, core: FusionCore) -> FloatArray:
    """Return the rotation that takes each agent's Bloch vectors closest to the unit axes.

    That is Wahba's problem. The core solves it as the dominant eigenvector of Davenport's matrix.
    """
    matrices = qubits.reshape(len(qubits), -1) @ _tabulate_davenport()
    # With the Frobenius norm 1, short vectors use as many of the format's bits as long ones.
    norms = np.sqrt(np.maximum(np.square(matrices).sum(axis=1), 1))
    return find_dominant_rotations(matrices.T.reshape(4, 4, -1) / norms, core)


def find_dominant_rotations(matrices: FloatArray, core: FusionCore) -> FloatArray:
    """Return the dominant eigenvectors (4, n) of real symmetric `matrices` (4, 4, n)."""
    kets, _ = core.find_dominant(states.to_complex(core.quantise(matrices.swapaxes(1, 2))))
    return remove_phases(kets)


def remove_phases(kets: IntArray) -> FloatArray:
    """Return the rotations (4, n) of the eigenvectors `kets` (n, 4, 2) of real matrices."""
    rotations = np.empty((4, len(kets)))
    _remove_phases(kets.copy(), rotations)
    return rotations


def encode_vectors(vectors: FloatArray, f: int) -> IntArray:
    """Convert Bloch vectors (3, …) into qubits (…, 4)."""
    half = 1 << f - 1
    rounded = np.rint(vectors * half).astype(np.int64).reshape(3, -1)
    return (rounded.T @ _PAULI + half * _IDENTITY).reshape(*vectors.shape[1:], 4)


def _read_vectors(qubits: IntArray) -> IntArray:
    """Return the Bloch vectors (3, n, 3), in steps of the format."""
    return np.array([2 * qubits[..., 2], -2 * qubits[..., 3], qubits[..., 0] - qubits[..., 1]])


@functools.cache
def _tabulate_davenport() -> IntArray:
    """Return the linear map (12, 16) from an agent's qubits to Davenport's matrix."""
    basis = np.eye(4 * AXES, dtype=np.int64).reshape(-1, AXES, 4)
    (xx, xy, xz), (yx, yy, yz), (zx, zy, zz) = _read_vectors(basis).swapaxes(1, 2)
    matrices = [
        [xx + yy + zz, yz - zy, zx - xz, xy - yx],
        [yz - zy, xx - yy - zz, xy + yx, zx + xz],
        [zx - xz, xy + yx, yy - xx - zz, yz + zy],
        [xy - yx, zx + xz, yz + zy, zz - xx - yy],
    ]
    return np.reshape(matrices, (16, -1)).T


@compiled_when_hot
def _encode_axes(frames: FloatArray, half: int, out: IntArray) -> None:
    for agent in range(frames.shape[1]):
        inverse = motions.invert(motions.get_rotation(frames, agent))
        for axis in range(AXES):
            vector = LENGTH * (axis == 0), LENGTH * (axis == 1), LENGTH * (axis == 2)
            x, y, z = motions.scale(motions.rotate(inverse, vector), half)
            out[agent, axis, 0] = half + np.rint(z)
            out[agent, axis, 1] = half - np.rint(z)
            out[agent, axis, 2] = np.rint(x)
            out[agent, axis, 3] = -np.rint(y)


@compiled_when_hot
def _remove_phases(kets: IntArray, out: FloatArray) -> None:
    """Make each eigenvector real. Its largest component shows its complex phase best."""
    for row in range(len(kets)):
        re = im = 0
        for part in range(4):
            x, y = kets[row, part, 0], kets[row, part, 1]
            if x * x + y * y > re * re + im * im:
                re, im = x, y
        for part in range(4):
            out[part, row] = kets[row, part, 0] * re + kets[row, part, 1] * im
        motions.put_rotation(out, row, motions.normalise(motions.get_rotation(out, row)))
