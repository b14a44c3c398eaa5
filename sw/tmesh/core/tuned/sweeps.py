"""The gossip of `golden.sweeps`, with up to four qubits of an agent in one vector of floats.

Each step has the bits of `tmesh.core.golden.fixed.evolve`, as its products and sums are exact in
float64. It omits that function's handling of a tiny or overflowing trace, because a unitary keeps
the trace near 1.
"""

import numpy as np

from tmesh.core.golden.fixed import SLACK
from tmesh.core.golden.sweeps import ColouredLinks, build_exchanges
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned.lanes import (
    FLOATS,
    Lanes,
    copy_aligned,
    floor,
    load,
    maximum,
    minimum,
    rint,
    store,
)
from tmesh.support.compiled import compiled, inlined

# The first rows of the matrices in the scratch memory. A real part precedes its imaginary part.
K, T, Y, U, SATURATIONS = 0, 32, 64, 96, 104


def run_sweeps(
    states: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run the sweeps of `tmesh.Device.run_sweeps`; also return how many steps saturated."""
    lsb, exchanges = 2.0**-f, build_exchanges(links.rotations, f)
    # Each row of −iG takes two vectors: its real parts, then its imaginary parts.
    parts = np.stack([exchanges[..., 1], -exchanges[..., 0]], axis=2).reshape(-1, 4)
    turned = parts.astype(np.float64, order="C") * lsb
    rows, states, saturations = np.array(8 * links.pairs, np.int64, order="C"), states.copy(), 0
    for first in range(0, states.shape[1], FLOATS):
        qubits = np.moveaxis(states[:, first : first + FLOATS], 1, -1)
        count = qubits.shape[-1]
        lanes, scratch = np.zeros((8 * len(states), FLOATS)), np.zeros((SATURATIONS + 1, FLOATS))
        lanes[:, :count] = qubits.reshape(-1, count)
        lanes, scratch = copy_aligned(lanes), copy_aligned(scratch)
        for cosine, sine in couplings.astype(np.float64).tolist():
            _sweep(lanes, rows, turned, cosine, sine, scratch, lsb)
        qubits[...] = lanes[:, :count].reshape(qubits.shape)
        saturations += int(scratch[SATURATIONS, :count].sum())
    return states, saturations


@compiled
def _sweep(
    states: FloatArray,
    rows: IntArray,
    turned: FloatArray,
    cosine: float,
    sine: float,
    m: FloatArray,
    lsb: float,
) -> None:
    """Run one sweep on `states` in place, with the scratch memory `m`. Each agent has 8 rows."""
    one = 1 / lsb
    for link in range(len(rows)):
        excess = load(m, SATURATIONS) * 0.0
        for n in range(8):
            store(m, U + n, rint(load(turned, 8 * link + n) * sine) * lsb)
        for n in range(4):
            m[U + 2 * n, n] += cosine * lsb

        # K = a ⊗ b
        for n in range(16):
            i = rows[link, 0] + (n >> 1 & 4) + (n & 2)
            j = rows[link, 1] + (n & 4) + (n << 1 & 2)
            a_re, a_im = load(states, i) * (2 * lsb), load(states, i + 1) * (2 * lsb)
            b_re, b_im = load(states, j), load(states, j + 1)
            re, excess = _narrow(a_re * b_re - a_im * b_im, one, excess)
            im, excess = _narrow(a_re * b_im + a_im * b_re, one, excess)
            store(m, K + 2 * n, re)
            store(m, K + 2 * n + 1, im)

        # T = U K
        for n in range(16):
            re, im = _multiply_row(m, n >> 2, K + 2 * (n & 3), 8, 1.0)
            re, excess = _narrow(re, one, excess)
            im, excess = _narrow(im, one, excess)
            store(m, T + 2 * n, re)
            store(m, T + 2 * n + 1, im)

        # The entries of Y = T U† that the partial traces need
        for n in (0, 1, 2, 5, 7, 10, 11, 15):
            re, im = _multiply_row(m, n & 3, T + 8 * (n >> 2), 2, -1.0)
            store(m, Y + 2 * n, re)
            store(m, Y + 2 * n + 1, im)

        # The reciprocal of the weight Tr Y, after scaling that into [1, 2)
        weight = load(m, Y) + load(m, Y + 10) + load(m, Y + 20) + load(m, Y + 30)
        scale = 2.0 - floor(weight * (lsb / 2))
        gain = floor(128 * one * one / floor(weight * scale * 8.0))
        gain = minimum(gain, 8 * one - 1) * (lsb / 16)

        # Both partial traces. In an index of Y, the first qubit counts 2 and the second 1.
        for end in range(2):
            state, traced = rows[link, end], 1 + end
            z = load(m, Y) + load(m, Y + 10 * traced) - weight * 0.5
            z, excess = _narrow(z * scale, one, excess)
            upper = rint(z * gain + one / 2)
            store(states, state, upper)
            store(states, state + 6, one - upper)
            for part in range(2):
                across = load(m, Y + 4 - 2 * end + part) + load(m, Y + 8 * traced + 6 + part)
                across, excess = _narrow(across * scale, one, excess)
                across = rint(across * gain)
                store(states, state + 2 + part, across)
                store(states, state + 4 + part, across * (1 - 2 * part))
        saturated = minimum(maximum(excess - SLACK * SLACK, 0.0), 1.0)
        store(m, SATURATIONS, load(m, SATURATIONS) + saturated)


@inlined
def _multiply_row(
    m: FloatArray, row: int, at: int, stride: int, sign: float
) -> tuple[Lanes, Lanes]:
    """Multiply a row of U, conjugated if `sign` is −1, by four complex entries of `m`, and add."""
    re = im = load(m, at) * 0.0
    for term in range(4):
        u_re, u_im = m[U + 2 * row, term], m[U + 2 * row + 1, term] * sign
        x_re, x_im = load(m, at + stride * term), load(m, at + stride * term + 1)
        re, im = re + x_re * u_re - x_im * u_im, im + x_im * u_re + x_re * u_im
    return re, im


@inlined
def _narrow(x: Lanes, one: float, excess: Lanes) -> tuple[Lanes, Lanes]:
    """Round and clip `x` to f + 2 bits, and raise `excess` to the square of the part cut off."""
    rounded = rint(x)
    clipped = minimum(maximum(rounded, -2 * one), 2 * one - 1)
    return clipped, maximum(excess, (rounded - clipped) * (rounded - clipped))
