"""Checks a request for the closed loop, since compiled code would write beyond its arrays."""

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import WEIGHTS, WIDTH
from tmesh.core.tensor.golden.instructions import Instruction, LoopRequest, Sweep, Weigh
from tmesh.core.tensor.golden.weigh import RESIDUAL_BITS
from tmesh.support.errors import InvalidInput

_LOWEST = -1 << WIDTH - 1


def check_request(request: LoopRequest) -> LoopRequest:
    """Return `request` with contiguous arrays, or raise `InvalidInput`."""
    qubits = _check_shape("qubits", request.qubits, AXES, 4)
    rotations = _check_shape("rotations", request.rotations, 4)
    links = _check_shape("links", request.links, 4)
    limits = np.array([len(qubits), len(qubits), len(rotations), WEIGHTS], np.uint64)
    if (links.view(np.uint64) >= limits).any() or (links[:, 0] == links[:, 1]).any():
        raise InvalidInput(
            f"each link must have two of the {len(qubits)} agents, one of the {len(rotations)} "
            f"rotations, and a level from 0 to {WEIGHTS - 1}"
        )
    numbers, thresholds = [qubits, rotations], []
    for instruction in request.program:
        if isinstance(instruction, Sweep):
            numbers.append(_check_shape("couplings", instruction.couplings, WEIGHTS, 2))
        elif isinstance(instruction, Weigh):
            if len(_check_shape("thresholds", instruction.thresholds)) != WEIGHTS:
                raise InvalidInput(f"a Weigh must have {WEIGHTS} thresholds")
            thresholds.append(instruction.thresholds)
        elif not isinstance(instruction, Instruction):
            raise InvalidInput(f"a program must hold instructions, not {instruction!r}")
    if np.count_nonzero(np.concatenate(numbers, axis=None) - _LOWEST >> WIDTH):
        raise InvalidInput("qubits, rotations and couplings must lie within Q(2,16)")
    if np.count_nonzero(np.array(thresholds, np.int64) >> RESIDUAL_BITS):
        raise InvalidInput(f"thresholds must be from 0 to below 2^{RESIDUAL_BITS}")
    return LoopRequest(qubits, rotations, links, request.program)


def _check_shape(name: str, array: IntArray, *row: int) -> IntArray:
    """Return `array` contiguous, if it is int64 and has at least one row of that shape."""
    if not isinstance(array, np.ndarray):
        raise InvalidInput(f"{name} must be an array, not a {type(array).__name__}")
    if array.dtype != np.int64 or array.shape[1:] != row or not (array.ndim and len(array)):
        wanted = ", ".join(map(str, ("k ≥ 1", *row)))
        raise InvalidInput(f"{name} must be int64 ({wanted}), not {array.dtype} {array.shape}")
    return np.ascontiguousarray(array)
