"""`tmesh.density` and `tmesh.bloch`, which carry the values of `States`."""

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray, states
from tmesh.core.tensor.exact.states import States, find_exact, has_value, wrap

#: Takes the eight parts of a 2×2 matrix to its Bloch vector.
_TO_VECTOR = 2 * np.eye(8)[:, [4, 5, 0]] - np.outer([1, 0, 0, 0, 0, 0, 1, 0], [0, 0, 1])


def density(r: npt.ArrayLike) -> States:
    """Return the density matrices ρ = ½(I + r·σ) (..., 2, 2) of Bloch vectors (..., 3).

    The map is linear: a vector longer than 1 has a matrix, too, with a negative eigenvalue. Raises
    ``ValueError`` for another shape, complex numbers or NaN.
    """
    shown = states.density(r)
    return wrap(shown, states.density(find_exact(r)) if has_value(r) else None)


def bloch(rho: npt.ArrayLike) -> FloatArray:
    """Return the Bloch vectors (..., 3), r_k = Tr(ρ σ_k), of Hermitian matrices (..., 2, 2).

    Those of `States` are `States` too. Raises ``ValueError`` for another shape, NaN, or a matrix
    that is not Hermitian.
    """
    shown = states.bloch(rho)
    if not has_value(rho):
        return wrap(shown) if isinstance(rho, States) else shown
    parts = np.asarray(States(rho).exact if isinstance(rho, list | tuple) else find_exact(rho))
    parts = np.ascontiguousarray(parts, np.complex128).reshape(-1, 4).view(np.float64)
    return wrap(shown, np.einsum("mp,pk->mk", parts, _TO_VECTOR).reshape(shown.shape))
