"""Random long runs of the core, each with its exact result from dense matrices.

The oracle shares no code with T-MESH.
"""

import functools
from typing import NamedTuple

import numpy as np
from scipy.linalg import expm
from scipy.stats import unitary_group


class LongRun(NamedTuple):
    call: str
    arguments: tuple
    exact: np.ndarray


def measure_distance(x, y):
    """Return the greatest trace distance of a batch."""
    return abs(np.linalg.eigvalsh(x - y)).sum(axis=-1).max() / 2


def draw_state(rng, qubits):
    ket = unitary_group.rvs(2**qubits, random_state=rng)[0]
    purity = rng.choice([1, 0.5, 0.05])
    return purity * np.outer(ket, ket.conj()) + (1 - purity) * np.eye(len(ket)) / len(ket)


def draw_operator(rng, strength, has_field):
    """Draw an exchange or any other interaction, perhaps with rotations of both qubits."""
    noise = rng.normal(size=(4, 4)) + 1j * rng.normal(size=(4, 4))
    generator = np.eye(4)[[0, 2, 1, 3]] if rng.random() < 0.5 else (noise + noise.conj().T) / 4
    field = np.kron(*unitary_group.rvs(2, 2, random_state=rng)) if has_field else np.eye(4)
    return field @ expm(1j * strength * generator)


def compose_gates(gates, qubits):
    whole = np.eye(2**qubits)
    for u, pair in gates:
        order = np.argsort([*pair, *(qubit for qubit in range(qubits) if qubit not in pair)])
        wide = np.kron(u, np.eye(2 ** (qubits - 2))).reshape([2] * 2 * qubits)
        whole = wide.transpose(*order, *order + qubits).reshape(whole.shape) @ whole
    return whole


def collide_states(operators, states, groups, repeats):
    """Join the states of each group, apply its operator, and separate them again."""
    states = list(states)
    for u, group in list(zip(operators, groups, strict=True)) * repeats:
        joint = u @ functools.reduce(np.kron, [states[member] for member in group]) @ u.conj().T
        joint = (joint + joint.conj().T) / (2 * np.trace(joint).real)
        for place, member in enumerate(group):
            sides = 2**place, 2, 2 ** (len(group) - place - 1)
            states[member] = joint.reshape(sides * 2).trace(0, 0, 3).trace(0, 1, 3)
    return np.array(states)


def draw_run(seed, max_steps):
    """Draw a run on pairs, on hyperedges or of a circuit, with a tenth to all of `max_steps`."""
    rng = np.random.default_rng(seed)
    call = ("evolve_pairs", "evolve_hyperedges", "apply_gates")[seed % 3]
    qubits = 2 if call == "evolve_pairs" else int(rng.integers(2, 7))
    steps = int(max_steps * rng.uniform(0.1, 1))
    draw = functools.partial(draw_operator, rng, 10 ** rng.uniform(-4, 0), rng.random() < 0.5)
    gates = [(draw(), (qubit, (qubit + 1) % qubits)) for qubit in range(qubits)]
    if call == "apply_gates":
        x = draw_state(rng, qubits)
        whole = np.linalg.matrix_power(compose_gates(gates, qubits), steps // qubits)
        return LongRun(call, (gates * (steps // qubits), x), whole @ x @ whole.conj().T)
    states = [draw_state(rng, 1) for _ in range(qubits + 1)]
    groups = [rng.permutation(len(states))[:qubits] for _ in range(2)]
    if call == "evolve_pairs":
        operators = given = [u for u, _ in gates]
    else:
        operators = [compose_gates(gates, qubits)] * 2
        given = gates
    exact = collide_states(operators, states, groups, steps // 2)
    return LongRun(call, (given, states, groups, steps // 2), exact)
