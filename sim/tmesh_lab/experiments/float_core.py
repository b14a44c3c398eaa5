"""A speed baseline: the core's work in fusing frames, written in floating-point NumPy."""

import numpy as np

from tmesh.core.devices import open_device
from tmesh.core.golden.reference import SWAP, dagger
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.fusion.core import CountingCore


class FloatCore(CountingCore):
    """A floating-point NumPy stand-in for the core, as a speed baseline for `tmesh.fusion.gossip`.

    It uses Kronecker products, matmul and LAPACK. Links that share no agent (one colour of the
    mesh's edge colouring) form one batch. Numbers are rounded to fixed point only when a call
    returns.
    """

    def __init__(self) -> None:
        super().__init__(open_device("model"))

    def run_sweeps(self, qubits: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        states = self._to_complex(qubits)
        w, x, y, z = links.rotations.T / 2**self.f
        u = np.stack([w - 1j * z, -y - 1j * x, y - 1j * x, w + 1j * z], axis=-1).reshape(-1, 2, 2)
        exchanges = _kron(u, dagger(u)) @ SWAP
        starts = np.flatnonzero(np.diff(links.colours)) + 1
        batches = list(zip(np.split(links.pairs, starts), np.split(exchanges, starts), strict=True))
        for cosine, sine in couplings / 2**self.f:
            for pairs, exchange in batches:
                first, second = pairs.T
                unitary = (cosine * np.eye(4) - 1j * sine * exchange)[:, None]
                joint = unitary @ _kron(states[first], states[second]) @ dagger(unitary)
                # Traces multiply, so an error of their size or phase would double in each step.
                joint *= 1 / np.einsum("...ii", joint)[..., None, None]
                states[first] = joint[..., ::2, ::2] + joint[..., 1::2, 1::2]
                states[second] = joint[..., :2, :2] + joint[..., 2:, 2:]
        return self._to_integers(states)

    def join_qubits(self, a: IntArray, b: IntArray) -> IntArray:
        return self._to_integers(_kron(self._to_complex(a), self._to_complex(b)))

    def find_dominant(self, mixtures: IntArray) -> tuple[IntArray, IntArray]:
        """Return the dominant eigenvector of each density matrix, and zeros in place of entropies.

        The core's interface also returns entropies, but gossip does not use them.
        """
        vectors = np.linalg.eigh(self._to_complex(mixtures))[1]
        return self._to_integers(vectors[..., -1]), np.zeros(len(mixtures), dtype=np.int64)

    def _to_complex(self, numbers: IntArray) -> ComplexArray:
        return np.asarray((numbers[..., 0] + 1j * numbers[..., 1]) / 2**self.f)

    def _to_integers(self, numbers: ComplexArray) -> IntArray:
        return np.rint(np.stack([numbers.real, numbers.imag], axis=-1) * 2**self.f).astype(np.int64)


def _kron(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    product = a[..., :, None, :, None] * b[..., None, :, None, :]
    return product.reshape(*product.shape[:-4], 4, 4)
