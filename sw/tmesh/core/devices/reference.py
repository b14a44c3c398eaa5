"""The float64 device, against which the fixed-point devices are measured."""

import numpy as np

from tmesh.core.devices import operands
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.devices.matrices import MINIMUM_WEIGHT, check_weight
from tmesh.core.golden import bounds, fixed, reference
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, Q


class ReferenceDevice(Device):
    """A device that computes in float64 with NumPy, and rounds nothing to the core's format."""

    name = "reference"

    @property
    def info(self) -> DeviceInfo:
        return DeviceInfo(self.name, self.config, "float64", 0, self.config.capacity, None, "")

    def _kron(self, a: ComplexArray, b: ComplexArray) -> ComplexArray:
        return reference.kron(a, b)

    def _conjugate(self, u: ComplexArray, x: ComplexArray) -> ComplexArray:
        return reference.conjugate(u, x)

    def _partial_trace(self, x: ComplexArray, keep: int) -> ComplexArray:
        return reference.partial_trace(x, keep)

    def _evolve(
        self, u: ComplexArray, a: ComplexArray, b: ComplexArray
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        p = reference.weight(u, a, b)
        near = mark_borderline(p, self._q)
        if np.any(near):
            u_near, a_near, b_near = (operands.integers(x[near], self._q) for x in (u, a, b))
            core = fixed.evolve(u_near, a_near, b_near, self._q.f)
            p[near] = np.where(core.vanished, 0.0, np.maximum(p[near], MINIMUM_WEIGHT))
        check_weight(p)
        return reference.evolve(u, a, b)

    def _purify(self, a: ComplexArray, kappa: int) -> ComplexArray:
        return reference.purify(a, kappa)

    def _purity(self, a: ComplexArray) -> FloatArray:
        return reference.trace(a @ a).real

    def _eigvalsh(self, x: ComplexArray) -> FloatArray:
        return np.asarray(np.linalg.eigvalsh(x), dtype=np.float64)

    def _eigh(self, x: ComplexArray) -> tuple[FloatArray, ComplexArray]:
        values, vectors = np.linalg.eigh(x)
        return np.asarray(values, dtype=np.float64), vectors

    def _entropy(self, x: ComplexArray) -> FloatArray:
        return reference.entropy(x)


def mark_borderline(p: FloatArray, q: Q) -> BoolArray:
    """Flag the traces `p` so near 2⁻⁸ that the core's rounding could put them on either side.

    A device refuses to normalise a state whose trace is below 2⁻⁸. For the flagged traces, the
    float64 device asks the integer model, so that all devices refuse the same inputs. `q` is the
    core's number format.
    """
    # The margin covers the core's error and the rounding of the operands. The cap matters only in
    # formats below 11 bits, where the core's weight is too coarse to trust.
    margin = min(4 * bounds.WEIGHT * q.lsb, MINIMUM_WEIGHT / 2)
    return np.abs(p - MINIMUM_WEIGHT) <= margin
