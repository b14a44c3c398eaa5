"""Checks a request for the closed loop, since compiled code would write beyond its arrays."""

from collections.abc import Iterable
from typing import Self

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import WEIGHTS, WIDTH
from tmesh.core.tensor.golden.instructions import Instruction, LoopRequest, Sweep, Weigh
from tmesh.core.tensor.golden.weigh import RESIDUAL_BITS
from tmesh.support.errors import InvalidInput

_LOWEST = -1 << WIDTH - 1


class CheckedProgram(tuple[Instruction, ...]):
    """Valid instructions with their own arrays. A driver encodes each such object only once."""

    __hash__ = object.__hash__
    __eq__ = object.__eq__

    sweeps: int  #: the number of all its sweeps

    def __new__(cls, instructions: Iterable[Instruction]) -> Self:
        if isinstance(instructions, Instruction) or not isinstance(instructions, Iterable):
            raise InvalidInput(f"a program must be a list, not a {type(instructions).__name__}")
        program = super().__new__(cls, map(_check_instruction, instructions))
        program.sweeps = sum(len(each.couplings) for each in program if isinstance(each, Sweep))
        return program


def check_request(request: LoopRequest) -> LoopRequest:
    """Return `request` with contiguous arrays and a `CheckedProgram`, or raise `InvalidInput`."""
    if not isinstance(request, LoopRequest):
        raise InvalidInput(f"request must be a LoopRequest, not a {type(request).__name__}")
    qubits = _check_numbers("qubits", request.qubits, AXES, 4)
    rotations = _check_numbers("rotations", request.rotations, 4)
    links = _check_shape("links", request.links, 4)
    limits = np.array([len(qubits), len(qubits), len(rotations), WEIGHTS], np.uint64)
    is_beyond = links.view(np.uint64) >= limits
    is_loop = links[:, 0] == links[:, 1]
    if np.count_nonzero(is_beyond) or np.count_nonzero(is_loop):
        row = (is_beyond.any(axis=1) | is_loop).argmax()
        raise InvalidInput(
            f"each link must have two of the {len(qubits)} agents, one of the {len(rotations)} "
            f"rotations, and a level from 0 to {WEIGHTS - 1}; links[{row}] is {links[row].tolist()}"
        )
    program = request.program
    if not isinstance(program, CheckedProgram):
        program = CheckedProgram(program)
    return LoopRequest(qubits, rotations, links, program)


def _check_instruction(instruction: Instruction) -> Instruction:
    if isinstance(instruction, Sweep):
        couplings = _check_numbers("couplings", instruction.couplings, WEIGHTS, 2)
        return Sweep(couplings.copy(), bool(instruction.is_weighed))
    if isinstance(instruction, Weigh):
        thresholds = _check_shape("thresholds", instruction.thresholds)
        if len(thresholds) != WEIGHTS or np.count_nonzero(thresholds >> RESIDUAL_BITS):
            raise InvalidInput(
                f"thresholds must be {WEIGHTS} integers of {RESIDUAL_BITS} bits without a sign"
            )
        return Weigh(thresholds.copy(), bool(instruction.adds_base))
    if not isinstance(instruction, Instruction):
        raise InvalidInput(f"a program must hold instructions, not a {type(instruction).__name__}")
    return instruction


def _check_numbers(name: str, array: IntArray, *row: int) -> IntArray:
    array = _check_shape(name, array, *row)
    if np.count_nonzero(array - _LOWEST >> WIDTH):
        raise InvalidInput(f"{name} must lie within Q(2,16)")
    return array


def _check_shape(name: str, array: IntArray, *row: int) -> IntArray:
    """Return `array` contiguous, if it is int64 and has at least one row of that shape."""
    if not isinstance(array, np.ndarray):
        raise InvalidInput(f"{name} must be an array, not a {type(array).__name__}")
    if array.dtype != np.int64 or array.shape[1:] != row or not (array.ndim and len(array)):
        wanted = ", ".join(map(str, ("k ≥ 1", *row)))
        raise InvalidInput(f"{name} must be int64 ({wanted}), not {array.dtype} {array.shape}")
    return np.ascontiguousarray(array)
