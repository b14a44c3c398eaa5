"""Random circuits and states, for the tests of joint states."""

import numpy as np
from scipy.stats import unitary_group

LSB = 2.0**-16
HADAMARD = np.array([[1, 1], [1, -1]]) / np.sqrt(2)
CNOT = np.eye(4)[[0, 1, 3, 2]]


def draw_gates(rng, qubits, count, singles=0.3):
    """Draw unitaries on random qubits. The share `singles` acts on only one."""
    sizes = np.where(rng.random(count) < singles, 1, 2)
    return [
        (
            unitary_group.rvs(2**size, random_state=rng),
            tuple(rng.permutation(qubits)[:size].tolist()),
        )
        for size in sizes
    ]


def draw_states(rng, qubits, count):
    """Draw pure states. The first is |0…0⟩, whose 1.0 clips in the MAC."""
    kets = rng.normal(size=(count, 2**qubits, 2)) @ [1, 1j]
    kets[0] = np.eye(2**qubits)[0]
    kets /= np.linalg.norm(kets, axis=1, keepdims=True)
    return kets[:, :, None] * kets[:, None].conj()


def draw_hyperedges(rng, states, members, count):
    return np.array([rng.permutation(states)[:members] for _ in range(count)])
