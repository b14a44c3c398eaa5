"""The programs of the serial eigensolver, which moves one word in each instruction."""

import enum
import functools
import itertools
from typing import NamedTuple

from tmesh.core.tensor.commands import PACKED
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.eigen.operations import Operand, OperationList, UnitOperation
from tmesh_hw.tensor.jacobi_lane import PAIRS
from tmesh_hw.tensor.microcode import PLACES

#: The words of the solver's memory. Each number of a result lies at its place, and others above.
WORDS = 128

#: The instructions from a store to the first one that can load its word.
_DISTANCE = BlockMemory.latency + 2


class Action(enum.IntEnum):
    """What an instruction does, with the registers x, y and angle, and the word at its address."""

    NOTHING = 0
    LOAD_X = 1  #: with the flag, a load takes the word's bitwise complement
    LOAD_Y = 2
    ADD_ANGLE = 3
    LOAD_SORTED = 4  #: load x from the column that has the rank in the address's low bits
    VECTOR = 5  #: run the CORDIC
    ROTATE = 6  #: with the flag, by half of the angle
    COMPARE = 7  #: note whether x < y, for one of the `PAIRS`
    STORE_X = 8  #: these three store the CORDIC's results
    STORE_Y = 9
    STORE_Z = 10
    STORE_SUM = 11  #: x + y; with the flag, half of it
    STORE_DIFFERENCE = 12
    STORE_CONSTANT = 13  #: the flag, as a number
    STORE_INPUT = 14
    SEND = 15  #: give x as the result's number at this place; with the flag, as its last one


class Instruction(NamedTuple):
    """One step of a program."""

    action: Action
    address: int = 0
    flag: bool = False


_LOADS = {"x": Action.LOAD_X, "a": Action.LOAD_X, "y": Action.LOAD_Y, "b": Action.LOAD_Y}
_LOADS |= {"phi": Action.ADD_ANGLE, "psi": Action.ADD_ANGLE}


class _Assembler:
    """Turns an `OperationList` into instructions, and gives each live operand a word."""

    def __init__(self, n: int, vectors: bool) -> None:
        self.instructions: list[Instruction] = []
        self._stored_at: dict[int, int] = {}
        recording = OperationList(n, vectors, PACKED[n])
        results = dict(enumerate(recording.values))
        for column, entries in enumerate(recording.columns):
            for part, word in enumerate(itertools.chain(*entries)):
                if part != 1:  # the first row of the eigenvectors is real
                    results[4 * max(part, 1) + column] = word
        self._addresses = {word: place for place, word in results.items()}
        assert len(self._addresses) == len(results), "each result needs a word of its own"
        assert all(word.is_computed and not word.inverted for word in self._addresses)
        self._free = list(range(PLACES, WORDS))
        self._last_uses = {
            _drop_inversion(word): number
            for number, operation in enumerate(recording.operations)
            for word in operation.operands.values()
        } | dict.fromkeys([recording.zero, *self._addresses], len(recording.operations))

        self._store(Action.STORE_CONSTANT, recording.zero)
        self._store(Action.STORE_CONSTANT, recording.one, flag=True)
        for word in recording.inputs:
            self._store(Action.STORE_INPUT, word)
        for number, operation in enumerate(recording.operations):
            self._run(number, operation)
        self._sort(n)
        self._send(n, count=4 * (2 * n if vectors else 1))

    def _run(self, number: int, operation: UnitOperation) -> None:
        for port, word in operation.operands.items():
            self._load(_LOADS[port], self._addresses[_drop_inversion(word)], word.inverted)
        for word in dict.fromkeys(map(_drop_inversion, operation.operands.values())):
            if self._last_uses[word] == number:
                self._free.append(self._addresses[word])
        flags = operation.flags
        if operation.unit == "adder":
            banks = "sum", "difference"
        elif flags.get("vectoring"):
            self.instructions.append(Instruction(Action.VECTOR))
            banks = "x", "z"
        else:
            self.instructions.append(Instruction(Action.ROTATE, flag=flags["halve_angle"]))
            banks = "x", "y"
        for bank in banks:
            action = Action[f"STORE_{bank.upper()}"]
            self._store(action, Operand(bank, number), flags.get("halve", False))

    def _sort(self, n: int) -> None:
        for i, j in reversed(PAIRS if n == 4 else PAIRS[:1]):
            self._load(Action.LOAD_X, j)
            self._load(Action.LOAD_Y, i)
            self.instructions.append(Instruction(Action.COMPARE))
        self.instructions += [Instruction(Action.NOTHING)] * _DISTANCE

    def _send(self, n: int, count: int) -> None:
        for place in range(count):
            if place % 4 < n:
                self._load(Action.LOAD_SORTED, place)
            else:
                self._load(Action.LOAD_X, self._addresses[OperationList.zero])
            self.instructions.append(Instruction(Action.SEND, place, place == count - 1))

    def _load(self, action: Action, address: int, flag: bool = False) -> None:
        wait = self._stored_at.get(address, -_DISTANCE) + _DISTANCE - len(self.instructions)
        self.instructions += [Instruction(Action.NOTHING)] * wait
        self.instructions.append(Instruction(action, address, flag))

    def _store(self, action: Action, word: Operand, flag: bool = False) -> None:
        """Store a `word`, unless it is a result that nothing uses."""
        if word not in self._last_uses:
            return
        if word not in self._addresses:
            self._addresses[word] = self._free.pop()  # the latest, which keeps the ROM regular
        self._stored_at[self._addresses[word]] = len(self.instructions)
        self.instructions.append(Instruction(action, self._addresses[word], flag))


def _drop_inversion(word: Operand) -> Operand:
    return ~word if word.inverted else word


@functools.cache
def assemble_programs() -> list[list[Instruction]]:
    """Return the program of each `TASK`."""
    tasks = itertools.product((False, True), (4, 2))
    return [_Assembler(n, vectors).instructions for vectors, n in tasks]
