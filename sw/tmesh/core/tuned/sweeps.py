"""The gossip of `golden.sweeps`, with up to four qubits of an agent in one vector of floats."""

import functools

import numpy as np

from tmesh.core.golden.sweeps import ColouredLinks, build_exchanges
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned.formulas import evolve, list_parts, read_matrix
from tmesh.core.tuned.tracing import BatchRow, Real, for_each_row
from tmesh.support.compiled import compiled

_IDENTITY = np.eye(4, dtype=np.complex128).view(np.float64).ravel()


def run_sweeps(
    states: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run the sweeps of `tmesh.Device.run_sweeps`; also return how many steps saturated."""
    exchanges = build_exchanges(links.rotations, f)
    turned = (exchanges[..., ::-1] * [2.0**-f, -(2.0**-f)]).reshape(-1, 32).copy()  # −iG
    qubits = states.astype(np.float64, order="C").reshape(*states.shape[:2], 8)
    pairs, u, saturations = np.array(links.pairs, np.int64, order="C"), np.empty(32), 0
    for cosine, sine in couplings.astype(np.float64).tolist():
        saturations += _sweep(2.0**f, cosine, sine, turned, u, pairs, qubits)
    return qubits.astype(states.dtype).reshape(states.shape), saturations


@compiled
def _sweep(
    one: float,
    cosine: float,
    sine: float,
    turned: FloatArray,
    u: FloatArray,
    pairs: IntArray,
    qubits: FloatArray,
) -> int:
    """Run one sweep on `qubits` in place, and count the steps that saturate. `u` is scratch."""
    lsb, saturations = 1 / one, 0
    for link in range(len(pairs)):
        # U = cos η · I − i sin η · G
        for n in range(32):
            u[n] = (np.rint(turned[link, n] * sine) + _IDENTITY[n] * cosine) * lsb
        saturations += _step(one, u, qubits[pairs[link, 0]], qubits[pairs[link, 1]])
    return saturations


@functools.partial(for_each_row, is_short=True)
def _step(one: Real, u: BatchRow, first: BatchRow, second: BatchRow) -> Real:
    result = evolve(read_matrix(u, 4), read_matrix(first, 2), read_matrix(second, 2), one)
    for row, state in zip((first, second), result.states, strict=True):
        row.write(list_parts(state))
    return result.saturated
