"""The interface through which fusion computes on a device, and counts the work done.

Operands and results are batches of fixed-point integers.
"""

from typing import TYPE_CHECKING

import numpy as np

from tmesh.fusion import states
from tmesh.golden import fixed, quaternions
from tmesh.golden.sweeps import ColouredLinks
from tmesh.isa.opcodes import Opcode
from tmesh.numeric import IntArray, round_shift

if TYPE_CHECKING:
    from tmesh.devices import Device

BLOCKS = ("kronecker", "mac", "partial_trace", "jacobi", "entropy")

#: The blocks that each command passes through.
_PATHS = {
    Opcode.KRON: ("kronecker",),
    Opcode.CONJUGATE: ("mac",),
    Opcode.EVOLVE: ("kronecker", "mac", "partial_trace"),
    Opcode.EIGENVALUES_4: ("jacobi", "entropy"),
    Opcode.EIGENVECTORS_2: ("jacobi", "entropy"),
    Opcode.EIGENVECTORS_4: ("jacobi", "entropy"),
}


class CountingCore:
    """Runs the matrix operations of one fusion on a device, and counts them.

    `operations` holds how often each hardware block was used, such as the Kronecker product or the
    eigensolver. Matrices and entropies are integers in Q(2, f). Rotations are integer quaternions,
    in the format of `tmesh.golden.quaternions`.
    """

    def __init__(self, device: "Device") -> None:
        self._device = device
        self.f = device.config.f
        self.operations = dict.fromkeys(BLOCKS, 0)

    def open_model(self) -> "CountingCore":
        """Return a bit-identical software core, for diagnostics that must not use the device."""
        from tmesh.devices import open_device

        return CountingCore(open_device("model", self._device.config))

    def join_qubits(self, a: IntArray, b: IntArray) -> IntArray:
        """Return the Kronecker products a ⊗ b, (..., 4, 4, 2), of qubits (..., 2, 2, 2).

        The last axis holds real and imaginary parts. The leading axes of `a` and `b` broadcast.
        """
        operands = fixed.block_diagonal(a, b)
        reply = self._run_command(Opcode.KRON, None, operands.reshape(-1, 4, 4, 2))
        return reply.y.reshape(operands.shape)

    def carry_rotations(self, a: IntArray, b: IntArray) -> IntArray:
        """Compose the rotations `a` and `b`, quaternions (m, 4), and return density matrices.

        Each product q = a·b is returned as the matrix q qᵀ. The array is (m, 4, 4, 2), with real
        and imaginary parts in the last axis. The core computes q qᵀ as U (b bᵀ) U†, where the
        matrix U multiplies a quaternion by `a` from the left.
        """
        left = quaternions.to_left_matrix(round_shift(a, quaternions.BITS - self.f))
        u, rho = states.to_complex(left), states.to_projectors(b, self.f)
        return self._run_command(Opcode.CONJUGATE, u, rho).y

    def compose_rotations(self, a: IntArray, b: IntArray) -> IntArray:
        """Return the products a·b of unit quaternions (m, 4), computed on the core.

        A product may come out negated, which is the same rotation.
        """
        projectors = self.carry_rotations(a, b)[..., 0]
        # Every row of q qᵀ is a multiple of q. The longest has the largest diagonal entry.
        longest = np.argmax(np.diagonal(projectors, axis1=1, axis2=2), axis=1)
        return quaternions.normalise(projectors[np.arange(len(projectors)), longest])

    def run_sweeps(self, qubits: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        """Mix the `qubits` of neighbouring agents by gossip, and return the new qubits.

        A sweep is one pass over all `links`. `couplings` has a row for each sweep: the cosine and
        sine of an angle that sets how strongly it mixes. `tmesh.Device.run_sweeps` lists the shapes
        and formats.
        """
        self._count_commands(Opcode.EVOLVE, len(couplings) * len(links.pairs) * qubits.shape[1])
        return self._device.run_sweeps(qubits, links, couplings)

    def find_dominant(self, mixtures: IntArray) -> tuple[IntArray, IntArray]:
        """Return the dominant eigenvector and the entropy of each of m density matrices.

        `mixtures` is (m, k, k, 2), with real and imaginary parts in the last axis. The eigenvectors
        are (m, k, 2), and the entropies (m,).
        """
        size = mixtures.shape[1]
        operands = np.zeros((len(mixtures), 4, 4, 2), dtype=np.int64)
        operands[:, :size, :size] = mixtures
        opcode = Opcode.EIGENVECTORS_2 if size == 2 else Opcode.EIGENVECTORS_4
        reply = self._run_command(opcode, None, operands)
        return reply.y[:, :size, size - 1], reply.entropy

    def measure_entropies(self, mixtures: IntArray) -> IntArray:
        """Return the entropy, in nats, of each of m density matrices.

        `mixtures` is (m, 4, 4, 2), with real and imaginary parts in the last axis.
        """
        return self._run_command(Opcode.EIGENVALUES_4, None, mixtures).entropy

    def _run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        self._count_commands(opcode, len(x))
        return self._device.run_command(opcode, u, x)

    def _count_commands(self, opcode: Opcode, count: int) -> None:
        for block in _PATHS[opcode]:
            self.operations[block] += count
