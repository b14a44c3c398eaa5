"""Checks the protocol's calls on integers, since compiled code would write beyond their arrays."""

from collections.abc import Iterable
from typing import Self

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import WEIGHTS, WIDTH
from tmesh.core.tensor.golden.instructions import Instruction, LoopRequest, Sweep, Weigh
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.golden.weigh import RESIDUAL_BITS
from tmesh.support import checks
from tmesh.support.compiled import compiled_when_hot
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
    qubits = _check_shape("qubits", request.qubits, AXES, 4)
    rotations = _check_shape("rotations", request.rotations, 4)
    links = _check_shape("links", request.links, 4)
    row = _find_bad_link(to_plain(qubits.ravel()), to_plain(rotations.ravel()), to_plain(links))
    if row < len(links):
        _check_numbers("qubits", qubits, AXES, 4)
        _check_numbers("rotations", rotations, 4)
        raise InvalidInput(
            f"each link must have two of the {len(qubits)} agents, one of the {len(rotations)} "
            f"rotations, and a level from 0 to {WEIGHTS - 1}; links[{row}] is {links[row].tolist()}"
        )
    program = request.program
    if not isinstance(program, CheckedProgram):
        program = CheckedProgram(program)
    return LoopRequest(qubits, rotations, links, program)


def check_links(links: ColouredLinks, agents: int) -> ColouredLinks:
    """Return `links` between different ones of so many `agents`, or raise `InvalidInput`."""
    pairs = checks.numbered("links", checks.rows("links", links.pairs, 2), agents, "agents")
    count = len(checks.different("links", pairs))
    if links.rotations.shape != (count, 4):
        raise InvalidInput(f"rotations must have shape {count, 4}, not {links.rotations.shape}")
    if (weights := links.weights) is not None:
        is_column = weights.shape == (count,) and weights.dtype.kind in "iu"
        if not is_column or np.count_nonzero(weights // WEIGHTS):
            raise InvalidInput(f"weights must be {count} integers from 0 to {WEIGHTS - 1}")
    return ColouredLinks(pairs, links.rotations, links.colours, weights)


def check_couplings(couplings: IntArray, links: ColouredLinks) -> None:
    """Raise `InvalidInput` unless each sweep has a coupling for each weight of the `links`."""
    if links.weights is not None and couplings.shape[1:] != (WEIGHTS, 2):
        raise InvalidInput(f"couplings must have shape (n, {WEIGHTS}, 2), not {couplings.shape}")
    if links.weights is None and len(couplings) and couplings.shape[1:] != (2,):
        raise InvalidInput(f"couplings must have shape (n, 2), not {couplings.shape}")


@compiled_when_hot
def _find_bad_link(qubits: IntArray, rotations: IntArray, links: IntArray) -> int:
    """Return the first bad row of `links`, or their number.

    Returns −1 if a number of the flat `qubits` or `rotations` lies beyond the format.
    """
    for numbers in qubits, rotations:
        for index in range(len(numbers)):
            if not _LOWEST <= numbers[index] < -_LOWEST:
                return -1
    agents = len(qubits) // (4 * AXES)
    limits = agents, agents, len(rotations) // 4, WEIGHTS
    for row in range(len(links)):
        for column in range(4):
            if not 0 <= links[row, column] < limits[column]:
                return row
        if links[row, 0] == links[row, 1]:
            return row
    return len(links)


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
