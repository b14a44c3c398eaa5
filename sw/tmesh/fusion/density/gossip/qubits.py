"""The states: an agent's frame as three qubits, and back.

The Bloch vectors of the qubits are the common frame's x, y and z axes, as the agent sees them.
Qubits are 2×2 complex density matrices in Q(2, f). An array (n, 3, 2, 2, 2) holds those of n
agents, and its last index selects the real or imaginary part.
"""

import hashlib

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import states
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links

#: The length of a Bloch vector. Longer ones precess about each other, which adds noise.
LENGTH = 0.25


def draw_qubits(links: Links, core: CountingCore) -> IntArray:
    """Give each agent the qubits of a random frame. All draw the same, by a hash of `links`."""
    stream = hashlib.shake_128(core.quantise(links.rotations).astype(">i4").tobytes())
    draws = np.frombuffer(stream.digest(8 * links.agents), ">i2").reshape(4, -1) + 0.5
    return encode_frames(np.array(motions.normalise(draws)), core.f)


def encode_frames(frames: FloatArray, f: int) -> IntArray:
    """Convert each agent's frame into three qubits."""
    axes = motions.rotate(motions.invert(frames[:, :, None]), LENGTH * np.eye(AXES)[:, None])
    return encode_vectors(np.array(axes), f)


def rescale_qubits(qubits: IntArray, f: int) -> IntArray:
    """Lengthen all Bloch vectors by one factor, since contradictions shorten them down to zero."""
    vectors = _read_vectors(qubits)
    return encode_vectors(
        vectors * LENGTH / np.sqrt(max(motions.dot(vectors, vectors).max(), 1)), f
    )


def read_frames(qubits: IntArray, core: CountingCore) -> FloatArray:
    """Return the rotation that takes each agent's Bloch vectors closest to the unit axes.

    That is Wahba's problem. The core solves it as the dominant eigenvector of Davenport's matrix.
    """
    (xx, xy, xz), (yx, yy, yz), (zx, zy, zz) = _read_vectors(qubits).swapaxes(1, 2)
    matrices = np.array(
        [
            [xx + yy + zz, yz - zy, zx - xz, xy - yx],
            [yz - zy, xx - yy - zz, xy + yx, zx + xz],
            [zx - xz, xy + yx, yy - xx - zz, yz + zy],
            [xy - yx, zx + xz, yz + zy, zz - xx - yy],
        ]
    )
    # With the Frobenius norm 1, short vectors use as many of the format's bits as long ones.
    squares = motions.sum_all(np.square(matrices).reshape(16, -1).T)
    return find_dominant_rotations(matrices / np.sqrt(np.maximum(squares, 1)), core)


def find_dominant_rotations(matrices: FloatArray, core: CountingCore) -> FloatArray:
    """Return the dominant eigenvectors (4, n) of real symmetric `matrices` (4, 4, n)."""
    kets, _ = core.find_dominant(states.to_complex(core.quantise(matrices).swapaxes(0, 1)))
    # A real eigenvector comes with a complex phase, which its largest component shows best.
    largest = kets[np.arange(len(kets)), np.square(kets).sum(axis=-1).argmax(axis=1)]
    return np.array(motions.normalise((kets * largest[:, None]).sum(axis=-1).T.astype(np.float64)))


def _read_vectors(qubits: IntArray) -> FloatArray:
    """Return the Bloch vectors (3, n, 3), in steps of the format."""
    x, y = 2.0 * np.moveaxis(qubits[..., 1, 0, :], -1, 0)
    return np.array([x, y, qubits[..., 0, 0, 0] - qubits[..., 1, 1, 0]])


def encode_vectors(vectors: FloatArray, f: int) -> IntArray:
    """Convert Bloch vectors (3, …) into qubits (…, 2, 2, 2)."""
    half = 1 << f - 1
    x, y, z = np.rint(vectors * half).astype(np.int64)
    entries = [half + z, 0 * x, x, -y, x, y, half - z, 0 * x]
    return np.stack(entries, axis=-1).reshape(*x.shape, 2, 2, 2)
