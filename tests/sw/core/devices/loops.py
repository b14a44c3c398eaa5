"""Loops of calls as users write them. Each runs on a core, and on an oracle in dense float64.

A loop is a generator, which yields the states that its last call has returned.
"""

import functools

import numpy as np

import tmesh
from tests.sw.core.devices.long_runs import (
    collide_states,
    compose_gates,
    draw_operator,
    draw_state,
    measure_distance,
)


class Oracle:
    """The calls of a core, from the textbook's formulas. It shares no code with T-MESH."""

    def evolve(self, u, a, b):
        a, b = np.broadcast_arrays(a, b)
        pairs = zip(a.reshape(-1, 2, 2), b.reshape(-1, 2, 2), strict=True)
        evolved = np.array([collide_states([u], pair, [(0, 1)], 1) for pair in pairs])
        return evolved[:, 0].reshape(a.shape), evolved[:, 1].reshape(a.shape)

    def evolve_pairs(self, u, states, pairs, repeats=1):
        return collide_states([u] * len(pairs), states, pairs, repeats)

    def evolve_hyperedges(self, gates, states, hyperedges, repeats=1):
        u = compose_gates(gates, len(hyperedges[0]))
        return collide_states([u] * len(hyperedges), states, hyperedges, repeats)

    def conjugate(self, u, x):
        return u @ x @ u.conj().T

    def apply_gates(self, gates, x):
        return self.conjugate(compose_gates(gates, len(x).bit_length() - 1), x)

    def kron(self, a, b):
        return np.kron(a, b)

    def partial_trace(self, x, keep):
        """Keep the first qubits."""
        size = 2 ** len(keep)
        return x.reshape(size, len(x) // size, size, -1).trace(0, 1, 3)

    def entropy(self, x):
        """Do nothing, since no loop uses the number."""


def step_one_pair(core, u, states):
    a, b = states[:2]
    while True:
        a, b = core.evolve(u, a, b)
        yield a, b


def exchange_the_roles(core, u, states):
    a, b = states[:2]
    while True:
        b, a = core.evolve(u, a, b)
        yield a, b


def step_along_a_list(core, u, states):
    states = list(states)
    while True:
        for i in range(len(states) - 1):
            states[i], states[i + 1] = core.evolve(u, states[i], states[i + 1])
            yield states[i : i + 2]


def step_along_an_array(core, u, states):
    while True:
        for i in 0, 2, 1:
            states[i], states[i + 1] = core.evolve(u, states[i], states[i + 1])
            yield states[i : i + 2]


def step_on_slices(core, u, states):
    while True:
        states[::2], states[1::2] = core.evolve(u, states[::2], states[1::2])
        yield states
        states[1:-1:2], states[2::2] = core.evolve(u, states[1:-1:2], states[2::2])
        yield states[1:-1]


def sweep_and_watch(core, u, states):
    while True:
        states = core.evolve_pairs(u, states.copy(), [(0, 1), (2, 3), (1, 2)], 3)
        yield states
        core.entropy(states)


def refresh_a_bath(core, u, states):
    bath = states[-1].copy()
    while True:
        states = core.evolve_pairs(u, states, [(0, 1), (1, 2), (2, 3)], 2)
        yield states
        states[-1] = bath


def sweep_two_swarms(core, u, states):
    swarms = [states[:2], states[2:]]
    while True:
        for n in 0, 1:
            swarms[n] = core.evolve_pairs(u, swarms[n], [(0, 1)], 8)
            yield swarms[n]


def alternate_the_calls(core, u, states):
    while True:
        states = core.evolve_hyperedges([(u, (0, 1)), (u, (2, 1))], states, [(0, 1, 2)], 2)
        yield states
        states = core.evolve_pairs(u, list(states), [(2, 3)], 3)
        yield states


def conjugate_a_state(core, u, states):
    x = np.kron(*states[:2])
    while True:
        x = core.conjugate(u, x)
        yield x


def repeat_a_circuit(core, u, states):
    x = functools.reduce(np.kron, states)
    while True:
        x = core.apply_gates([(u, (0, 1)), (u, (3, 2)), (u, (1, 2))], x)
        yield x


def collide_a_joint_state(core, u, states):
    x = core.apply_gates([(u, (0, 1))], np.kron(*states[:2]))
    while True:
        x = core.kron(x, states[2])
        yield x
        x = core.apply_gates([(u, (1, 2))], x)
        yield x
        x = core.partial_trace(x, keep=[0, 1])
        yield x


LOOPS = [
    step_one_pair,
    exchange_the_roles,
    step_along_a_list,
    step_along_an_array,
    step_on_slices,
    sweep_and_watch,
    refresh_a_bath,
    sweep_two_swarms,
    alternate_the_calls,
    conjugate_a_state,
    repeat_a_circuit,
    collide_a_joint_state,
]


def draw_loop(seed):
    """Return a function that starts one of the `LOOPS` on a core, with weak to strong gates."""
    rng = np.random.default_rng(seed)
    u = draw_operator(rng, 10 ** rng.uniform(-3, -0.5), rng.random() < 0.5)
    states = np.array([draw_state(rng, 1) for _ in range(4)])
    return lambda core: LOOPS[seed % len(LOOPS)](core, u, start_states(core, states))


def start_states(core, states):
    """Return a copy of `states` into which a loop on that core can assign its results."""
    return np.array(states) if isinstance(core, Oracle) else tmesh.States(states)


def measure_errors(start, calls):
    """Return the errors of a loop's `calls` without the check, up to the first beyond 0.01."""
    errors, raw, exact = [], start(tmesh.open_core(tolerance=None)), start(Oracle())
    for _ in range(calls):
        try:
            errors.append(measure_distance(np.array(next(raw)), np.array(next(exact))))
        except tmesh.InvalidInput:  # a result has drifted too far to be an operand
            break
        if errors[-1] > 0.01:
            break
    return np.array(errors)


def count_passing_calls(loop, calls):
    """Count the calls of a `loop` before the first refusal, up to so many."""
    for done in range(calls):
        try:
            next(loop)
        except tmesh.ToleranceExceeded:
            return done
    return calls
