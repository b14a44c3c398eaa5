"""Sweeps: combining the qubits of neighbouring agents along every link of a mesh in turn.

Each agent holds its qubits in its own frame. A link (i, j) has a 2×2 unitary u that rotates a qubit
from j's frame into i's. A sweep applies to the two ends of each link a partial swap by the angle η:

    U = cos η · I − i sin η · G,    G = F† SWAP F = (u ⊗ u†) SWAP,    F = I ⊗ u.

G exchanges the two qubits and turns each into the frame of its new holder.

On the core, applying U to one pair of qubits is the command EVOLVE: Kronecker product, 4×4 matrix
products, partial trace and normalisation. `tmesh.core.tensor.golden.fixed.evolve` defines its bits.
"""

import dataclasses

import numpy as np

from tmesh.core.numeric import IntArray, round_shift
from tmesh.core.tensor.golden import algebra, kronecker


@dataclasses.dataclass(frozen=True)
class ColouredLinks:
    """The links of a mesh in the order in which gossip visits them, each with its rotation.

    A link's rotation converts between the frames of its two agents. The links are sorted into
    groups, called colours. Links of one colour share no agent, so they can run in parallel.
    """

    pairs: IntArray  #: (m, 2): the agents i and j
    rotations: IntArray  #: (m, 4): unit quaternions in Q(2, f), from j's frame into i's
    colours: IntArray  #: (m,), ascending: links of one colour share no agent
    #: (m,): if a sweep has several couplings, the one that each link takes
    weights: IntArray | None = None

    def select_couplings(self, couplings: IntArray) -> IntArray:
        """Return each link's cos η and sin η, (m, 2), from the `couplings` of one sweep."""
        if self.weights is None:
            return np.broadcast_to(couplings, (len(self.pairs), 2))
        return couplings[self.weights]


def build_exchanges(rotations: IntArray, f: int) -> IntArray:
    """Build each link's swap operator G = (u ⊗ u†) SWAP, (m, 4, 4, 2), in Q(2, f).

    u is the 2×2 unitary of the link's unit quaternion in `rotations` (m, 4). G exchanges two
    agents' qubits, and turns each into the frame of its new holder.
    """
    w, x, y, z = rotations.T
    # u = w I − i (x σx + y σy + z σz)
    u = np.stack([w, -z, -y, -x, y, -x, w, z], axis=-1).reshape(-1, 2, 2, 2)
    product, _ = kronecker.kron(u, algebra.dagger(u), f, fine=False)
    return product[:, :, [0, 2, 1, 3]]


def build_operators(
    exchanges: IntArray, cosine: int | IntArray, sine: int | IntArray, f: int
) -> IntArray:
    """Build each link's partial swap U = cos η · I − i sin η · G, (m, 4, 4, 2), in Q(2, f).

    G is the link's full swap operator in `exchanges`. The angle η, given by its `cosine` and
    `sine`, sets how strongly U mixes the qubits at the link's two ends. Each may be an array (m,).
    """
    scaled = round_shift(np.asarray(sine)[..., None, None, None] * exchanges, f)
    diagonal = np.asarray(cosine)[..., None, None] * np.eye(4, dtype=np.int64)
    return np.stack([diagonal + scaled[..., 1], -scaled[..., 0]], axis=-1)
