"""`tmesh.density` and `tmesh.bloch`, which carry the values of `States`."""

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray, states
from tmesh.core.tensor.exact.states import States, find_exact, has_value, wrap
from tmesh.core.tensor.operands.matrices import convert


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
    exact = convert("rho", find_exact(rho))
    vectors = np.empty_like(shown)
    vectors[..., :2] = 2 * exact[..., 1, :1].view(np.float64)
    vectors[..., 2] = exact[..., 0, 0].real - exact[..., 1, 1].real
    return wrap(shown, vectors)
