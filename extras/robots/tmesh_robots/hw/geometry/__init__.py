"""The datapaths for maps: gossip in the Pauli basis, registration, and quaternion products.

PauliSweeps:  LinkMemory ─▶ LinkScheduler ─▶ LinkDatapath, or FoldedDatapath on a small FPGA
LinkDatapath: AxesMemory, RotationMatrix ─▶ PauliStep ─▶ AxesMemory
PauliStep:    VectorMac ─▶ PauliKronecker ─▶ PauliPartialTrace ─▶ VectorMac ─▶ VectorMac
Align:        Moments ─▶ Covariance ─▶ HornSolver
Compose:      VectorMac
"""

from .align import Align
from .compose import Compose
from .pauli_sweeps import PauliSweeps

__all__ = ["Align", "Compose", "PauliSweeps"]
