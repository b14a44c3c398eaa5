"""Numbers: array types, and fixed-point formats with rounding and saturation.

`tmesh.core.numeric.states` converts between density matrices and Bloch vectors.
"""

from tmesh.core.numeric.formats import (
    MULTIPLIER_WIDTH,
    BoolArray,
    ComplexArray,
    FloatArray,
    IntArray,
    Q,
    any_flag,
    round_shift,
    saturate,
)

__all__ = [
    "MULTIPLIER_WIDTH",
    "BoolArray",
    "ComplexArray",
    "FloatArray",
    "IntArray",
    "Q",
    "any_flag",
    "round_shift",
    "saturate",
]
