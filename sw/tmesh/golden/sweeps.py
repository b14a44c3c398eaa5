"""Sweeps: combining the qubits of neighbouring agents along every link of a mesh in turn.

Each agent holds its qubits in its own frame. A link (i, j) has a 2×2 unitary u that rotates a qubit
from j's frame into i's. A sweep applies to the two ends of each link a partial swap by the angle η:

    U = cos η · I − i sin η · G,    G = F† SWAP F = (u ⊗ u†) SWAP,    F = I ⊗ u.

G exchanges the two qubits and turns each into the frame of its new holder.

On the core, applying U to one pair of qubits is the command EVOLVE: Kronecker product, 4×4 matrix
products, partial trace and normalisation. A large mesh needs millions of these commands, so
`run_sweeps` uses a compiled loop. It matches their model, `tmesh.golden.fixed.evolve`, bit for bit.
"""

import dataclasses

import numpy as np

from tmesh.compiled import compiled
from tmesh.golden import fixed
from tmesh.golden.fixed import SLACK
from tmesh.numeric import IntArray, round_shift


@dataclasses.dataclass(frozen=True)
class ColouredLinks:
    """The links of a mesh in the order in which gossip visits them, each with its rotation.

    A link's rotation converts between the frames of its two agents. The links are sorted into
    groups, called colours. Links of one colour share no agent, so they can run in parallel.
    """

    pairs: IntArray  #: (m, 2): the agents i and j
    rotations: IntArray  #: (m, 4): unit quaternions in Q(2, f), from j's frame into i's
    colours: IntArray  #: (m,), ascending: links of one colour share no agent


def build_exchanges(rotations: IntArray, f: int) -> IntArray:
    """Build each link's swap operator G = (u ⊗ u†) SWAP, (m, 4, 4, 2), in Q(2, f).

    u is the 2×2 unitary of the link's unit quaternion in `rotations` (m, 4). G exchanges two
    agents' qubits, and turns each into the frame of its new holder.
    """
    w, x, y, z = rotations.T
    # u = w I − i (x σx + y σy + z σz)
    u = np.stack([w, -z, -y, -x, y, -x, w, z], axis=-1).reshape(-1, 2, 2, 2)
    product, _ = fixed.kron(u, fixed.dagger(u), f, fine=False)
    return product[:, :, [0, 2, 1, 3]]


def build_operators(exchanges: IntArray, cosine: int, sine: int, f: int) -> IntArray:
    """Build each link's partial swap U = cos η · I − i sin η · G, (m, 4, 4, 2), in Q(2, f).

    G is the link's full swap operator in `exchanges`. The angle η, given by its `cosine` and
    `sine`, sets how strongly U mixes the qubits at the link's two ends.
    """
    scaled = round_shift(sine * exchanges, f)
    return np.stack([cosine * np.eye(4, dtype=np.int64) + scaled[..., 1], -scaled[..., 0]], axis=-1)


def pack_qubits(states: IntArray, f: int) -> IntArray:
    """Reduce each 2×2 density matrix ρ to the three numbers ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁.

    `states` has the shape (..., 2, 2, 2), with real and imaginary parts on the last axis. The
    result has the shape (..., 3). Both are integers with `f` fraction bits.
    """
    return np.concatenate([states[..., 0, 0, :1] - (1 << (f - 1)), states[..., 0, 1, :]], axis=-1)


def unpack_qubits(qubits: IntArray, f: int) -> IntArray:
    """Rebuild 2×2 density matrices ρ from `qubits` (..., 3): ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁.

    The result has the shape (..., 2, 2, 2), with real and imaginary parts on the last axis. All
    numbers are integers with `f` fraction bits. This is the inverse of `pack_qubits`.
    """
    z, re, im = np.moveaxis(qubits, -1, 0)
    half, zero = 1 << (f - 1), np.zeros_like(z)
    entries = [half + z, zero, re, im, re, -im, half - z, zero]
    return np.stack(entries, axis=-1).reshape(*z.shape, 2, 2, 2)


def run_sweeps(
    states: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run sweeps, which are passes of gossip over all `links`, on the agents' qubits `states`.

    A sweep mixes the qubits at the two ends of each link by a partial swap, whose angle sets the
    strength. `couplings` has one row for each sweep, with the cosine and sine of that angle.
    `states` (agents, qubits, 2, 2, 2) holds 2×2 density matrices as real and imaginary parts, in
    Q(2, f).

    Returns the new states, and the number of partial swaps that saturated. This is the integer
    model of `tmesh.Device.run_sweeps`.
    """
    states, pairs = states.copy(), np.ascontiguousarray(links.pairs)
    exchanges = build_exchanges(links.rotations, f)
    # Allocating in the compiled function would lengthen its compilation.
    scratch = np.zeros((3, 4, 4, 2), dtype=np.int64)
    saturations = 0
    for cosine, sine in couplings.tolist():
        operators = np.ascontiguousarray(build_operators(exchanges, cosine, sine, f))
        saturations += _run_sweep(states, pairs, operators, scratch, f)
    return states, saturations


@compiled
def _run_sweep(states: IntArray, pairs: IntArray, u: IntArray, scratch: IntArray, f: int) -> int:
    """Run one pass of gossip over the agent `pairs` in order, and update `states` in place.

    `u` has a 4×4 unitary for each pair, which mixes the qubits of its two agents. Returns the
    number of these operations that saturated.

    This compiled loop gives the same bits as `tmesh.golden.fixed.evolve`. It omits that function's
    handling of a tiny or overflowing trace, because a unitary keeps the trace near 1.
    """
    k, t, y = scratch[0], scratch[1], scratch[2]
    limit = 1 << (f + 1)

    def round_even(x: int, shift: int) -> int:
        return (x + (1 << (shift - 1)) - 1 + ((x >> shift) & 1)) >> shift

    def clip(x: int) -> int:
        return min(max(x, -limit), limit - 1)

    saturations = 0
    for link in range(len(pairs)):
        for qubit in range(states.shape[1]):
            a, b = states[pairs[link, 0], qubit], states[pairs[link, 1], qubit]
            peak = 0  # the largest of x and ~x over all numbers before clipping

            # K = a ⊗ b
            for row in range(4):
                for column in range(4):
                    a_re, a_im = a[row >> 1, column >> 1, 0], a[row >> 1, column >> 1, 1]
                    b_re, b_im = b[row & 1, column & 1, 0], b[row & 1, column & 1, 1]
                    re = round_even(a_re * b_re - a_im * b_im, f - 1)
                    im = round_even(a_re * b_im + a_im * b_re, f - 1)
                    k[row, column, 0], k[row, column, 1] = clip(re), clip(im)
                    peak = max(peak, re, ~re, im, ~im)

            # T = U K
            for row in range(4):
                for column in range(4):
                    re = im = 0
                    for term in range(4):
                        u_re, u_im = u[link, row, term, 0], u[link, row, term, 1]
                        re += u_re * k[term, column, 0] - u_im * k[term, column, 1]
                        im += u_re * k[term, column, 1] + u_im * k[term, column, 0]
                    re, im = round_even(re, f), round_even(im, f)
                    t[row, column, 0], t[row, column, 1] = clip(re), clip(im)
                    peak = max(peak, re, ~re, im, ~im)

            # The upper triangle of Y = T U†
            for row in range(4):
                for column in range(row, 4):
                    re = im = 0
                    for term in range(4):
                        u_re, u_im = u[link, column, term, 0], u[link, column, term, 1]
                        re += t[row, term, 0] * u_re + t[row, term, 1] * u_im
                        im += t[row, term, 1] * u_re - t[row, term, 0] * u_im
                    y[row, column, 0], y[row, column, 1] = re, im

            # The reciprocal of the weight Tr Y, after scaling that into [1, 2)
            weight = y[0, 0, 0] + y[1, 1, 0] + y[2, 2, 0] + y[3, 3, 0]
            shift = 1 - (weight >> (2 * f + 1))
            gain = min((1 << (2 * f + 7)) // ((weight << shift) >> (f - 3)), 4 * limit - 1)

            # Both partial traces. In an index of Y, the first qubit counts 2 and the second 1.
            for end in range(2):
                kept, traced = 2 - end, 1 + end
                z = round_even((2 * (y[0, 0, 0] + y[traced, traced, 0]) - weight) << shift, f + 1)
                re = round_even((y[0, kept, 0] + y[traced, 3, 0]) << shift, f)
                im = round_even((y[0, kept, 1] + y[traced, 3, 1]) << shift, f)
                peak = max(peak, z, ~z, re, ~re, im, ~im)
                upper = round_even((1 << (2 * f + 3)) + clip(z) * gain, f + 4)
                re, im = round_even(clip(re) * gain, f + 4), round_even(clip(im) * gain, f + 4)
                state = states[pairs[link, end], qubit]
                state[0, 0, 0], state[1, 1, 0] = upper, (1 << f) - upper
                state[0, 1, 0], state[0, 1, 1] = re, im
                state[1, 0, 0], state[1, 0, 1] = re, -im
            saturations += peak >= limit + SLACK
    return saturations
