"""The base of the stores that compute in the core's fixed-point arithmetic."""

import numpy as np

from tmesh.core.devices.interface import Device
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor import operands, results
from tmesh.core.tensor.golden import fixed
from tmesh_legacy.resident import arguments, fractions
from tmesh_legacy.resident.store import Observation, StateStore


class IntegerStore(StateStore):
    """A store that holds integers in Q(2, f), and counts saturations on its device."""

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self._device = device

    def _joint_state(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> ComplexArray:
        operator, first, second = (operands.integers(x, self._q) for x in (u, a, b))
        x = fixed.block_diagonal(first, second)
        reply = self._device.run_command(Opcode.JOINT, operator, x)
        return results.convert_matrices(reply.y, self._q)

    def _observation(self, seen: fractions.Observation) -> Observation:
        q = self.config.q
        rest = (1 << q.f) - seen.diagonal
        return Observation(
            eigenvalues=q.value(seen.eigenvalues),
            entropy=q.value(seen.entropy),
            purity=q.value(seen.purity),
            diagonal=q.value(np.stack([seen.diagonal, rest], axis=1)),
        )

    def _form(self, c: FloatArray) -> IntArray:
        return arguments.form(c, self._q)
