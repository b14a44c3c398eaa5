"""What the tables of fusion share.

A table is a series of rows, which are dicts from column title to value.
"""

import numpy as np

from tmesh.core.numeric import FloatArray

Row = dict[str, str | int | float]


def compute_rms(errors: FloatArray) -> float:
    """Return the root mean square of `errors`."""
    return float(np.sqrt(np.mean(errors**2)))
