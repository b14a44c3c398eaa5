"""The gossip of `golden.sweeps`, by the steps of `tmesh.core.tuned.pairs`."""

import numpy as np

from tmesh.core.golden.sweeps import ColouredLinks, build_exchanges
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.core.tuned.lanes import allocate_aligned
from tmesh.core.tuned.pairs import pack_states, plan_schedule, run_level, unpack_states
from tmesh.core.tuned.tracing import COUNT_BITS, GROUP
from tmesh.support.compiled import compiled

_IDENTITY = np.eye(4, dtype=np.complex128).view(np.float64).ravel()


def run_sweeps(
    states: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run `tmesh.Device.run_sweeps` on Hermitian `states`; also count the steps that saturate."""
    schedule = plan_schedule(np.asarray(links.pairs, dtype=np.int64), len(states))
    exchanges = build_exchanges(links.rotations, f)[..., ::-1] * [2.0**-f, -(2.0**-f)]
    turned = schedule.arrange(exchanges.reshape(-1, 32))  # −iG
    qubits, u = pack_states(states.swapaxes(0, 1)), allocate_aligned(turned.shape, np.float64)
    saturations = 0
    weights = (
        np.zeros_like(schedule.rows) if links.weights is None else links.weights[schedule.rows]
    )
    slots = to_plain(weights), schedule.ends, schedule.spans
    for angles in couplings.astype(np.float64, order="C"):
        counts = _sweep(2.0**f, angles.reshape(-1, 2), turned, u, *slots, qubits)
        saturations += counts % (1 << COUNT_BITS)
    return unpack_states(qubits.swapaxes(0, 1)).astype(states.dtype), saturations


@compiled
def _sweep(
    one: float,
    angles: FloatArray,
    turned: FloatArray,
    u: FloatArray,
    weights: IntArray,
    ends: IntArray,
    spans: IntArray,
    qubits: FloatArray,
) -> int:
    """Run one sweep on `qubits` (k, agents, 4) in place, and count as `run_level` does."""
    lsb, counts, (cosines, sines) = 1 / one, 0, (np.empty(GROUP), np.empty(GROUP))
    for level in range(len(spans)):
        start, stop = spans[level, 0], spans[level, 1]
        first = start // GROUP
        for group in range((stop - start + GROUP - 1) // GROUP):
            for lane in range(GROUP):
                weight = weights[(first + group) * GROUP + lane]
                cosines[lane], sines[lane] = angles[weight, 0], angles[weight, 1]
            # U = cos η · I − i sin η · G
            for n in range(32):
                for lane in range(GROUP):
                    scaled = np.rint(turned[first + group, n, lane] * sines[lane])
                    u[group, n, lane] = (scaled + _IDENTITY[n] * cosines[lane]) * lsb
        for k in range(len(qubits)):
            counts += run_level(one, u, ends, start, stop, qubits[k])
    return counts
