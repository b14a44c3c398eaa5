"""Random programs of calls, views, copies, arithmetic and hidden writes, beside float64.

Each variable is a pair: the program's array of qubits, and the plain array that the same statements
give on the oracle of `loops`, which shares no code with T-MESH.
"""

import collections
import copy
import ctypes
import pickle

import numpy as np
from scipy.linalg import blas
from scipy.special import entr
from scipy.stats import unitary_group

import tmesh
from tests.sw.core.devices.long_runs import draw_operator, draw_state, measure_distance
from tests.sw.core.devices.loops import Oracle

QUBITS = 4

#: Within so much of the tolerance, the noise of float64 may decide either way.
NOISE = 1e-8


class BatchOracle(Oracle):
    def purify(self, a, kappa):
        power = np.linalg.matrix_power(a, kappa)
        return power / power.trace(0, -2, -1)[:, None, None]

    def purity(self, a):
        return (a @ a).trace(0, -2, -1).real

    def eigvalsh(self, x):
        return np.linalg.eigvalsh(x)

    def entropy(self, x):
        return entr(np.linalg.eigvalsh(x).clip(0)).sum(axis=-1)


def write_by_memoryview(x, new):
    np.asarray(memoryview(x))[...] = new


def write_by_address(x, new):
    for index in np.ndindex(x.shape):
        address = x.ctypes.data + int(np.dot(index, x.strides))
        ctypes.memmove(address, new[index].tobytes(), 16)


def write_by_blas(x, new):
    if x.flags.c_contiguous:
        blas.zcopy(new.ravel(), x.reshape(-1))
    else:
        x.flat = new


HIDDEN_WRITES = [
    lambda x, new: np.asarray(x).__setitem__(..., new),
    lambda x, new: np.put(x, range(x.size), new),
    lambda x, new: np.putmask(x, np.ones(x.shape, bool), new),
    write_by_memoryview,
    write_by_address,
    write_by_blas,
]

#: Each takes two arrays of qubits, and gives a view or a new array of as many.
EXPRESSIONS = [
    lambda x, y: x[::-1],
    lambda x, y: x.mT,
    lambda x, y: np.swapaxes(x, 1, 2)[:, ::-1, ::-1],
    lambda x, y: np.flip(x, 0),
    lambda x, y: x.reshape(2, -1, 2, 2).reshape(x.shape),
    lambda x, y: x[[2, 0, 3, 1]],
    lambda x, y: x.copy(),
    lambda x, y: x.copy(order="F"),
    lambda x, y: copy.deepcopy(x),
    lambda x, y: pickle.loads(pickle.dumps(x)),
    lambda x, y: np.stack([*x[:2], *y[2:]]),
    lambda x, y: np.concatenate([y[1:], x[:1]]),
    lambda x, y: np.where(np.arange(QUBITS)[:, None, None] % 2, x, y),
    lambda x, y: np.roll(x, 1, axis=0),
    lambda x, y: 0.3 * x + y * 0.7,
    lambda x, y: (x + y.mean(axis=0)) / 2,
    lambda x, y: x.conj(),
    lambda x, y: np.einsum("nij->nji", x) * (1 / np.trace(y[0]).real),
    lambda x, y: x @ x / (x @ x).trace(0, 1, 2).real[:, None, None],
    lambda x, y: (1 - y[1, 0, 0].real) * x + y[1, 0, 0].real * y,
]


def mix_in_place(x, y):
    x += y
    x /= 2


#: Each changes its first array in a way that NumPy's hooks see.
STATEMENTS = [
    lambda x, y: x.__setitem__(1, y[2]),
    lambda x, y: x.__setitem__(slice(1, None), y[:-1]),
    lambda x, y: x.__setitem__([3, 0], [y[1].copy(), y[1].copy()]),
    lambda x, y: np.copyto(x[::2], y[1::2]),
    lambda x, y: np.random.default_rng(0).shuffle(x),
    mix_in_place,
]


class Program:
    """Draws statements, and asserts that each call is refused exactly if it errs."""

    def __init__(self, seed, device="model"):
        self.rng = rng = np.random.default_rng(seed)
        self.tolerance = rng.choice([0.01, 0.01, 0.001])
        self.core = tmesh.open_core(device, tolerance=self.tolerance)
        self.raw = tmesh.open_core(tolerance=None)
        self.gates = [draw_operator(rng, strength, False) for strength in (0.004, 0.008, 0.3)]
        self.gates.append(unitary_group.rvs(4, random_state=rng))
        self.variables = [(tmesh.States(x), x) for x in (self.draw_states() for _ in range(3))]
        self.outcomes = collections.Counter()

    def draw_states(self):
        return np.array([draw_state(self.rng, 1) for _ in range(QUBITS)])

    def choose(self, options):
        return options[self.rng.integers(len(options))]

    def run(self, statements):
        kinds = [self.call] * 4 + [self.evaluate] * 2 + [self.assign] * 2 + [self.write_unseen]
        with self.core:
            for _ in range(statements):
                self.choose(kinds)(self.choose(self.variables), self.choose(self.variables))
        for x, exact in self.variables:
            np.testing.assert_allclose(x.exact, exact, atol=NOISE)
        return self.outcomes

    def keep(self, x, exact):
        self.variables[self.rng.integers(len(self.variables))] = x, exact

    def evaluate(self, *pairs):
        expression = self.choose(EXPRESSIONS)
        self.keep(*(expression(*arrays) for arrays in zip(*pairs, strict=True)))

    def assign(self, *pairs):
        statement = self.choose(STATEMENTS)
        for arrays in zip(*pairs, strict=True):
            statement(*arrays)

    def write_unseen(self, pair, _):
        rows = self.choose([slice(None), slice(1, 2), slice(None, None, 2)])
        new = self.draw_states()[rows]
        self.choose(HIDDEN_WRITES)(pair[0][rows], new)
        pair[1][rows] = new

    def call(self, *pairs):
        u, repeats = self.choose(self.gates), self.choose([1, 1, 200])
        circuit = [(u, (0, 1)), (u, (2, 1))]
        call = self.choose(
            [
                lambda core, x, y: core.evolve(u, x, y),
                lambda core, x, y: core.evolve(u, [*x], y[0]),
                lambda core, x, y: core.evolve_pairs(u, x, [(0, 1), (3, 2)], repeats),
                lambda core, x, y: core.evolve_hyperedges(circuit, x, [(3, 0, 1)], 2),
                lambda core, x, y: core.purify(x, 8),
                lambda core, x, y: core.entropy(x),
                lambda core, x, y: core.purity(x),
                lambda core, x, y: core.eigvalsh(x),
            ]
        )
        operands, exacts = zip(*pairs, strict=True)
        expected = np.array(call(BatchOracle(), *exacts))
        try:
            result, is_refused = call(self.core, *operands), False
        except tmesh.ToleranceExceeded as error:
            result, is_refused = error.result, True
            np.testing.assert_allclose(result, expected, atol=NOISE)
        bits = np.array(call(self.raw, *map(np.array, operands)))
        is_state = np.iscomplexobj(bits)
        distance = measure_distance(bits, expected) if is_state else abs(bits - expected).max()
        if is_refused:
            assert distance > self.tolerance - NOISE
        else:
            assert distance <= self.tolerance + NOISE
            np.testing.assert_equal(np.array(result), bits)
        self.outcomes["refused" if is_refused else "passed"] += 1
        if is_state:
            first = result[0] if isinstance(result, tuple) else result
            self.keep(first, expected.reshape(-1, QUBITS, 2, 2)[0])
