"""The golden model of the partial trace."""

from tmesh.core.numeric import IntArray


def partial_trace(x: IntArray, keep: int) -> IntArray:
    """Reduce two-qubit matrices to the 2×2 matrices of qubit `keep` (0 or 1), without rounding.

    `x` is (..., 4, 4, 2), with real and imaginary parts on the last axis.
    """
    tensor = x.reshape(*x.shape[:-3], 2, 2, 2, 2, 2)
    if keep == 0:
        return tensor[..., :, 0, :, 0, :] + tensor[..., :, 1, :, 1, :]
    return tensor[..., 0, :, 0, :, :] + tensor[..., 1, :, 1, :, :]
