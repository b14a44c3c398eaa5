"""The states: an agent's frame as three qubits, and back.

The Bloch vectors of the qubits are the common frame's x, y and z axes, as the agent sees them.
Qubits are 2×2 complex density matrices in Q(2, f). An array (n, 3, 2, 2, 2) holds those of n
agents, and its last index selects the real or imaginary part.
"""

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray, quaternions, round_shift
from tmesh.fusion import states
from tmesh.fusion.counting import CountingCore

_UNIT_AXES = np.eye(AXES, dtype=np.int64) * quaternions.ONE


def prepare_qubits(frames: IntArray, f: int) -> IntArray:
    """Convert each agent's frame, a quaternion in `frames` (n, 4), into three qubits."""
    # The length is ½: pure qubits would precess about each other instead of converging.
    return states.to_qubits(quaternions.rotate_vectors(frames[:, None], _UNIT_AXES // 2), f)


def fit_frames(qubits: IntArray, core: CountingCore) -> IntArray:
    """Fit a rotation to each agent's three qubits, and return the quaternions (n, 4).

    The best rotation takes the unit axes closest to the Bloch vectors (Wahba's problem). The core
    finds it as the dominant eigenvector of a 4×4 matrix.
    """
    # Let eₖ be the unit axes, aₖ their estimates, and ρ(a) the qubit with Bloch vector a. Read the
    # 2×2 unitary of a rotation R as a vector v. For M = Σ ρ(±aₖ) ⊗ ρ(±eₖ)*, the form v† M v grows
    # with Σ aₖ · R eₖ. So the dominant eigenvector of M gives the best R.
    identity = states.to_complex(np.eye(2, dtype=np.int64) << core.f)
    signed_axes = np.concatenate([qubits, identity - qubits], axis=1)
    signed_units = states.to_qubits(np.concatenate([_UNIT_AXES, -_UNIT_AXES]), core.f)
    products = core.join_qubits(signed_axes, signed_units * np.array([1, -1]))
    # M/2 has the eigenvectors of the mean M/6, but uses more of the format's bits.
    kets, _ = core.find_dominant(round_shift(products.sum(axis=1), 1))

    # Up to a phase, the unitary is w I − i (x σx + y σy + z σz).
    u00, u01, u10, u11 = np.moveaxis(kets, 1, 0)
    components = [u00 + u11, _multiply_by_i(u01 + u10), u10 - u01, _multiply_by_i(u00 - u11)]
    return states.to_rotations(np.stack(components, axis=1))


def _multiply_by_i(numbers: IntArray) -> IntArray:
    return np.stack([-numbers[..., 1], numbers[..., 0]], axis=-1)
