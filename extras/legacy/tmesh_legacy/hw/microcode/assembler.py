"""The assembler of the microcoded engine."""

import dataclasses
from typing import Any

from tmesh.support.errors import InvalidInput
from tmesh_legacy.hw.microcode.instruction import (
    IMMEDIATE_BITS,
    LAYOUT,
    Access,
    Flow,
    Operand,
    Operation,
    Register,
)

#: An immediate operand lies in [−REACH, REACH).
REACH = 1 << (IMMEDIATE_BITS - 1)


@dataclasses.dataclass(frozen=True)
class Instruction:
    """One instruction before encoding. The immediate is a number or a label."""

    operation: Operation
    operand: Operand
    register: Register
    access: Access
    flow: Flow
    immediate: int | str


class Assembler:
    """Assembles a program for the microcoded engine from instructions and labels.

    An instruction has one immediate field, which holds a constant, an address or a jump target.
    Raises ``ValueError`` if an instruction needs two immediates or one that does not fit, and for a
    duplicate or missing label.
    """

    def __init__(self) -> None:
        self._instructions: list[Instruction] = []
        self._labels: dict[str, int] = {}
        self._fresh = 0

    def label(self, name: str) -> None:
        """Attach the label `name` to the next instruction emitted, so that jumps can target it."""
        if name in self._labels:
            raise InvalidInput(f"label {name!r} exists twice")
        self._labels[name] = len(self._instructions)

    def fresh(self) -> str:
        """Return a new, unique label."""
        self._fresh += 1
        return f".{self._fresh}"

    def emit(
        self,
        operation: Operation = Operation.KEEP,
        operand: Operand | int = 0,
        register: Register = Register.ONE,
        *,
        access: Access = Access.NONE,
        at: int | None = None,
        flow: Flow = Flow.NEXT,
        to: str | None = None,
        repeat: int | None = None,
    ) -> None:
        """Append one instruction to the microcode program.

        operation, operand, register: the arithmetic and its inputs. `operand` may be a constant.
        access, at: a memory read or write, and the address of the variable to access.
        flow, to, repeat: the control flow, the label to jump to, and the count of a loop.

        An instruction has only one immediate field. So at most one of `at`, `to`, `repeat` and a
        constant operand may be given.
        """
        wanted: list[int | str] = [value for value in (at, to, repeat) if value is not None]
        if not isinstance(operand, Operand):
            if operation in (Operation.SET, Operation.ADD, Operation.SUBTRACT):
                if not -REACH <= operand < REACH:
                    raise InvalidInput(f"operand {operand} is beyond {IMMEDIATE_BITS} bits")
                wanted.append(operand)
            operand = Operand.IMMEDIATE
        if len(wanted) > 1:
            raise InvalidInput(f"one word cannot have the immediates {wanted}")
        immediate = wanted[0] if wanted else 0
        self._instructions.append(
            Instruction(operation, operand, register, access, flow, immediate)
        )

    def set(self, operand: Operand | int, register: Register = Register.ONE, **rest: Any) -> None:
        """Emit an instruction that sets the accumulator A to `operand` × `register`."""
        self.emit(Operation.SET, operand, register, **rest)

    def add(self, operand: Operand | int, register: Register = Register.ONE, **rest: Any) -> None:
        """Emit an instruction that adds `operand` × `register` to the accumulator A."""
        self.emit(Operation.ADD, operand, register, **rest)

    def subtract(
        self, operand: Operand | int, register: Register = Register.ONE, **rest: Any
    ) -> None:
        """Emit an instruction that subtracts `operand` × `register` from the accumulator A."""
        self.emit(Operation.SUBTRACT, operand, register, **rest)

    def load(self, register: Register) -> None:
        """Emit an instruction that copies `register` to the accumulator A."""
        self.set(1, register)

    def store(self, register: Register, **rest: Any) -> None:
        """Emit an instruction that copies the accumulator A to `register`."""
        self.emit(Operation.STORE, register=register, **rest)

    def do(self, *operations: Operation) -> None:
        """Emit one instruction for each of `operations`, which must need no operands."""
        for operation in operations:
            self.emit(operation)

    def branch(self, flow: Flow, to: str | None = None) -> None:
        """Emit a control-flow instruction of the kind `flow`, such as a jump to the label `to`.

        A branch that tests the accumulator for zero gets a no-op before it, because the hardware's
        zero flag lags by one instruction.
        """
        if flow in (Flow.IF_ZERO, Flow.IF_NOT_ZERO):
            self.emit()
        self.emit(flow=flow, to=to)

    def read(self, at: int) -> None:
        """Emit an instruction that reads a variable into the memory's output register, M.

        `at` is the variable's address within the microcode's variable area, as listed in `Page`.
        """
        self.emit(access=Access.READ_AT, at=at)

    def write(self, at: int) -> None:
        """Emit an instruction that writes the accumulator to a variable in memory.

        `at` is the variable's address within the microcode's variable area, as listed in `Page`.
        """
        self.emit(access=Access.WRITE_AT, at=at)

    def words(self) -> list[int]:
        """Assemble the program, and return its machine words.

        Instructions are first rescheduled, because the hardware's multiplier delivers each product
        one cycle late.
        """
        scheduled, addresses = self._scheduled()
        return [_encode(instruction, addresses) for instruction in scheduled]

    def _scheduled(self) -> tuple[list[Instruction], dict[str, int]]:
        """Adjust the program to the multiplier, whose product arrives one cycle after its factors.

        Each multiply-accumulate instruction is split in two: the first selects the factors, and the
        second adds the product to the accumulator. Where possible, the second is merged with the
        program's next instruction.

        Returns the new instructions, and the address of each label among them.
        """
        labels: dict[int, list[str]] = {}
        for name, place in self._labels.items():
            labels.setdefault(place, []).append(name)
        result: list[Instruction] = []
        addresses: dict[str, int] = {}
        waiting: Operation | None = None
        for place, source in enumerate([*self._instructions, None]):
            if waiting is not None and (
                source is None or place in labels or not _can_share_word(source)
            ):
                result.append(dataclasses.replace(_NOTHING, operation=waiting))
                waiting = None
            addresses |= dict.fromkeys(labels.get(place, ()), len(result))
            if source is None:
                break
            factors, flow = source.operation in PRODUCTS, source.flow
            if not factors:
                taken = waiting if waiting is not None else source.operation
                result.append(dataclasses.replace(source, operation=taken))
                waiting = None
                continue
            first = dataclasses.replace(source, operation=waiting or Operation.KEEP, flow=Flow.NEXT)
            result.append(first)
            waiting = source.operation
            if flow != Flow.NEXT:
                target = source.immediate if isinstance(source.immediate, str) else 0
                result.append(
                    dataclasses.replace(_NOTHING, operation=waiting, flow=flow, immediate=target)
                )
                result[-2] = dataclasses.replace(
                    first, immediate=0 if isinstance(source.immediate, str) else source.immediate
                )
                waiting = None
        return result, addresses


#: Operations that take a product.
PRODUCTS = (Operation.SET, Operation.ADD, Operation.SUBTRACT)

_NOTHING = Instruction(
    Operation.KEEP, Operand.MEMORY, Register.ONE, Access.NONE, Flow.NEXT, immediate=0
)
_READS = (Access.READ, Access.READ_NEXT, Access.READ_AT)
_BLIND = (Flow.JUMP, Flow.CALL, Flow.RETURN, Flow.LOOP, Flow.IF_LAST, Flow.IF_NOT_LAST)


def _can_share_word(source: Instruction) -> bool:
    """Return whether instruction `source` can share a machine word with a pending accumulation.

    The multiplier delivers each product one cycle late, so adding it to the accumulator would take
    an extra instruction. The assembler saves that cycle by merging the addition into the next
    instruction, `source`. That is possible only if `source` does not need the updated accumulator
    in the same cycle.
    """
    if source.access in (Access.WRITE_NEXT, Access.WRITE_AT):
        return False
    if source.operation in PRODUCTS:
        return True
    if source.operation != Operation.KEEP:
        return False
    return source.flow in _BLIND or (source.flow == Flow.NEXT and source.access in _READS)


def _encode(instruction: Instruction, addresses: dict[str, int]) -> int:
    fields = dataclasses.asdict(instruction)
    if isinstance(instruction.immediate, str):
        if instruction.immediate not in addresses:
            raise InvalidInput(f"there is no label {instruction.immediate!r}")
        fields["immediate"] = addresses[instruction.immediate]
    word = 0
    for name, field in LAYOUT:
        word |= (fields[name] & ((1 << field.width) - 1)) << field.offset
    return word
