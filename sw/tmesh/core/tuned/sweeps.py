"""The gossip of `golden.sweeps`, by the steps of `tmesh.core.tuned.pairs`."""

import numpy as np

from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned.helpers import round_even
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
    turned = allocate_aligned((len(schedule.rows) // GROUP, 32, GROUP), np.float64)
    _turn_exchanges(links.rotations[schedule.rows].astype(np.int64, order="C"), f, turned)
    qubits, u = pack_states(states.swapaxes(0, 1)), allocate_aligned(turned.shape, np.float64)
    weights = np.zeros(len(links.pairs), np.int64) if links.weights is None else links.weights
    saturations = 0
    slots = weights[schedule.rows].astype(np.int64), schedule.ends, schedule.spans
    for angles in couplings.astype(np.float64, order="C"):
        counts = _sweep(2.0**f, angles.reshape(-1, 2), turned, u, *slots, qubits)
        saturations += counts % (1 << COUNT_BITS)
    return unpack_states(qubits.swapaxes(0, 1)).astype(states.dtype), saturations


@compiled
def _turn_exchanges(rotations: IntArray, f: int, turned: FloatArray) -> None:
    """Write −iG of `golden.sweeps.build_exchanges` for each slot, in groups (…, 32, GROUP)."""
    limit, lsb = 2 << f, 1 / (1 << f)
    for slot in range(len(rotations)):
        w, x, y, z = rotations[slot, 0], rotations[slot, 1], rotations[slot, 2], rotations[slot, 3]
        re, im = (w, -y, y, w), (-z, -x, -x, z)  # u, row by row
        for n in range(16):
            # G[ab, cd] = u[a, d] · conj(u[c, b])
            left, right = (n >> 2 & 2) + (n & 1), (n & 2) + (n >> 2 & 1)
            real = round_even(re[left] * re[right] + im[left] * im[right], f)
            imaginary = round_even(im[left] * re[right] - re[left] * im[right], f)
            turned[slot // GROUP, 2 * n, slot % GROUP] = (
                min(max(imaginary, -limit), limit - 1) * lsb
            )
            turned[slot // GROUP, 2 * n + 1, slot % GROUP] = (
                min(max(real, -limit), limit - 1) * -lsb
            )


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
