"""The golden model of the fixed-point step, which chains the models of its blocks.

The step applies a 4×4 operator U to two qubit states a and b. It computes Y = U(a⊗b)U†,
takes both partial traces Tr_i, and divides them by the weight p = Tr Y. The numerators of this
division are the Bloch components of each Tr_i. First, the numerators and p are scaled by the power
of two, 2^s, that brings p into [½, 1). The table shows where values are rounded:

===========  =====================  =======================================  ==================
value        format                 rounded                                  overflow
===========  =====================  =======================================  ==================
U, a, b      Q(2, f)                by the host, to f fraction bits          refused by the host
K = a ⊗ b    Q(1, f+1)              once, from the full product              clips, flagged
T = U K      Q(1, f+1)              once, from the full 4-term sum           clips, flagged
Y = T U†     2f+1 fraction bits     never (full width)                       cannot
Tr Y, Tr_i   2f+1 fraction bits     never (full width)                       cannot
numerators   Q(1, f+1), scaled      once, after scaling by 2^s (½ ≤ 2^s p)   clips, flagged
1/(2^s p)    f+2 fraction bits      truncated, from p truncated to f+5 bits  clips at 2 − 2^-(f+2)
results      Q(2, f)                once, from the full product              cannot
===========  =====================  =======================================  ==================

A result is a density matrix, whose entries hold half of each Bloch component. A component's
rounding error is therefore halved in the result.
"""

import dataclasses

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.algebra import identity
from tmesh.core.tensor.golden.kronecker import kron
from tmesh.core.tensor.golden.mac import operator_mac
from tmesh.core.tensor.golden.normalise import Normalised, normalise
from tmesh.core.tensor.golden.partial_trace import partial_trace


def evolve(u: IntArray, a: IntArray, b: IntArray, f: int) -> Normalised:
    """Apply the 4×4 operator U = `u` to the qubit states `a` and `b`, as the core does.

    `u` is (..., 4, 4, 2), and `a` and `b` are (..., 2, 2, 2). All are in Q(2, f), with real and
    imaginary parts on the last axis.

    The result's `weight` is the trace of U(a⊗b)U†. Its `states` are the two partial traces divided
    by that weight: the new a and b, stacked as (..., 2, 2, 2, 2).
    """
    k, k_flag = kron(a, b, f, fine=True)
    y, t_flag = operator_mac(u, k, u, f, hermitian=True)
    result = normalise(np.stack([partial_trace(y, 0), partial_trace(y, 1)], axis=-4), f)
    return dataclasses.replace(result, saturated=result.saturated | k_flag | t_flag)


def square(a: IntArray, f: int) -> Normalised:
    """Purify the qubit state ρ = `a` to ρ²/Tr ρ², with the same bits as the core.

    The core reuses its datapath for two qubits, so the result holds two states. The first is
    ρ²/Tr ρ², and the second is always |0⟩⟨0|. The square is exact, and only the division by the
    trace rounds.
    """
    eye = identity(2, f)
    # The datapath computes L X R†, here with L = I, X = ρ ⊗ |0⟩⟨0| and R = ρ ⊗ I.
    zero_state = eye * np.array([[1, 0], [0, 0]])[..., None]
    k, clipped = kron(a, zero_state, f, fine=True)
    right, _ = kron(a, eye, f, fine=False)  # these two are exact
    y, _ = operator_mac(identity(4, f), k, right, f, hermitian=True)
    result = normalise(np.stack([partial_trace(y, 0), partial_trace(y, 1)], axis=-4), f)
    return dataclasses.replace(result, saturated=result.saturated | clipped)
