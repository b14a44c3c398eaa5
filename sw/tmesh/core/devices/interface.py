"""`Device`, the interface that all devices share. Each of its base classes holds one job."""

import abc
import dataclasses
from typing import Self

from tmesh.core.config import CoreConfig
from tmesh.core.devices.matrices import MatrixOperations
from tmesh.core.devices.resident import ResidentStates


@dataclasses.dataclass(frozen=True)
class DeviceInfo:
    """A device's name, configuration and capabilities.

    - arithmetic: how the device combines states. ``float64`` is floating point. ``matrix`` is the
      core's datapath for 4×4 matrices, ``pauli`` its datapath for Bloch vectors, and
      ``pauli+matrix`` means both.
    - lanes: the number of parallel datapaths for Bloch vectors. A core without these reports the
      number of lanes in its matrix datapath, which is 0 if it is folded.
    - capacity: the most states that the device can store.
    - clock_hz: the clock rate for converting cycles into time; None without a core.
    - digest: the digest of the core's build; empty without a core.
    """

    device: str
    config: CoreConfig
    arithmetic: str
    lanes: int
    capacity: int
    clock_hz: float | None
    digest: str


class Device(MatrixOperations, ResidentStates):
    """The interface of all devices: operations on batches of matrices, and on resident states.

    Matrix calls compute Kronecker products, evolution, interference, purification and spectra.
    Resident states are Bloch vectors that stay on the device, where gossip combines them.

    Arguments are array-like. Matrices broadcast over leading axes like NumPy; calls on resident
    states take agents by number. Results are complex128 or float64. Bad input raises ``ValueError``
    naming the argument, and the device stays usable. Threads may share it: their calls take turns.

    A matrix may also be a QuTiP ``Qobj`` or a Qiskit operator. Qubit 0 is the left factor of a ⊗ b,
    as in QuTiP; Qiskit's is the right one. Rounding may have moved a density matrix's trace and
    eigenvalues by up to 2⁻⁷, so that a device accepts the results of long circuits.
    """

    @property
    @abc.abstractmethod
    def info(self) -> DeviceInfo:
        """Configuration, format and build of the device."""

    @property
    def cycles(self) -> int | None:
        """The core's clock cycles spent on all calls so far; None for a device without a core."""
        return None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Release the device's resources; a second call does nothing."""
