"""Eigenvalues, eigenvectors and entropy of Hermitian matrices.

`HermitianJacobi` diagonalises a matrix by Jacobi rotations on CORDIC units, with a schedule that is
fixed when the gateware is generated. `Eigensystem` answers the core's commands with it.
"""

from .eigensystem import Eigensystem
from .entropy import Entropy
from .packed_solver import TriangleJacobi
from .solver import HermitianJacobi

__all__ = ["Eigensystem", "Entropy", "HermitianJacobi", "TriangleJacobi"]
