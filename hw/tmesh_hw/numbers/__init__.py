"""Fixed-point values in gateware: rounding, saturation, complex layouts."""

from .complex import Complex, matrix
from .onehot_mux import onehot_mux
from .rounding import round_shift, saturate

__all__ = ["Complex", "matrix", "onehot_mux", "round_shift", "saturate"]
