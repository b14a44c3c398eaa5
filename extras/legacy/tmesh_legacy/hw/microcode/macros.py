"""Macros for instruction sequences that the microcode uses repeatedly."""

from typing import Any

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import Argument, Command
from tmesh.core.isa.packets import Counter
from tmesh_legacy.hw.microcode import layout
from tmesh_legacy.hw.microcode.assembler import Assembler
from tmesh_legacy.hw.microcode.instruction import Access, Flow, Operand, Operation, Register
from tmesh_legacy.hw.microcode.layout import Layout, Page

#: The registers of the vector that is contracted first, and of that contraction's result.
OTHER, LEFT = (Register.X, Register.Y, Register.Z), (Register.U, Register.V, Register.W)

#: Keyword arguments that add a read or write at P to another instruction.
READ: dict[str, Any] = {"access": Access.READ_NEXT}
WRITE: dict[str, Any] = {"access": Access.WRITE_NEXT}


def reading(at: int) -> dict[str, Any]:
    """Return keyword arguments for `Assembler.emit` that make an instruction also read a variable.

    `at` is the variable's offset in the microcode's memory area for variables. The enumeration
    `Page` lists these offsets.
    """
    return {"access": Access.READ_AT, "at": at}


class Macros:
    """The base class of the microcode generators, with macros for common instruction sequences.

    The macros store a Bloch vector as three 16-bit words of memory: x, y and z. A value wider than
    16 bits takes two words, the low one first.
    """

    def __init__(self, config: CoreConfig) -> None:
        self._config, self._layout = config, Layout(config)
        self._p = Assembler()

    def _constant(self, value: int, operation: Operation = Operation.SET) -> None:
        """Emit code that sets the accumulator to the unsigned 16-bit constant `value`.

        With another `operation`, the code adds or subtracts the constant instead.
        """
        high, low = divmod(value, layout.OPERATOR)
        self._p.emit(operation, high, Register.OPERATOR)
        if low:
            then = Operation.ADD if operation == Operation.SET else operation
            self._p.emit(then, low)

    def _point(self, at: int) -> None:
        """Emit code that loads the address register with the address of a microcode variable.

        `at` is the variable's offset, as listed in `Page`.
        """
        self._constant(self._layout.page(at))
        self._p.do(Operation.POINT)

    def _put(self, at: int) -> None:
        """Emit code that stores the accumulator as a 32-bit integer in a microcode variable.

        `at` is the variable's offset, as listed in `Page`. The integer takes two 16-bit words, the
        low one first. The code overwrites the accumulator.
        """
        p = self._p
        p.write(at)
        p.do(Operation.HALVE, Operation.FLOOR)
        p.write(at + 1)

    def _body(self, n: int) -> int:
        """Return the offset of the microcode variable that holds integer `n` of a reply's body.

        The microcode builds each reply in its memory area for variables. The offset counts 16-bit
        words from the start of that area.
        """
        return Page.BODY + layout.INTEGER * n

    def _stash(self, at: int) -> None:
        """Emit code that saves the accumulator in a two-word variable, for `_unstash` to restore.

        `at` is the variable's offset, as listed in `Page`. The code overwrites the accumulator.
        """
        p = self._p
        p.write(at)
        # Both words are read back as signed, so subtract the low word before taking the high one.
        p.read(at)
        p.subtract(Operand.MEMORY)
        p.do(Operation.HALVE, Operation.FLOOR)
        p.write(at + 1)

    def _unstash(self, at: int) -> None:
        """Emit code that reloads the accumulator from the variable in which `_stash` saved it.

        `at` is the variable's offset, as listed in `Page`.
        """
        p = self._p
        p.read(at + 1)
        p.set(Operand.MEMORY, Register.UNIT)
        p.emit(Operation.QUADRUPLE, **reading(at))
        p.add(Operand.MEMORY)

    def _shift(self, places: int) -> None:
        """Emit code that shifts the accumulator left by `places` bits."""
        self._p.do(*[Operation.QUADRUPLE] * (places // 2), *[Operation.DOUBLE] * (places % 2))

    def _keep(self, source: int, place: Register) -> None:
        """Emit code that copies a Bloch vector from a microcode variable to an agent's state.

        `source` is the variable's offset, as listed in `Page`. The register `place` holds the
        address of the state.
        """
        p = self._p
        p.load(place)
        p.do(Operation.POINT)
        for n in range(3):
            p.read(source + n)
            p.set(Operand.MEMORY)
            p.emit(**WRITE)

    def _command(self, *commands: Command) -> None:
        """Emit the start of a microcode routine: a jump label for each command, and packet checks.

        The emitted code refuses a packet with an invalid argument, or with a missing or unexpected
        body. All `commands` share this code, so they must take the same kind of argument. Either
        all of them or none must have a body.

        If the argument names an agent, the code leaves the address of that agent's state in the
        accumulator. Otherwise the accumulator is undefined.
        """
        p, spec = self._p, commands[0].spec
        for command in commands:
            p.label(entry(command))
        p.branch(Flow.IF_LAST if spec.has_body else Flow.IF_NOT_LAST, "bad length")
        if spec.argument == Argument.AGENT:
            p.branch(Flow.CALL, "agent")
        elif spec.argument.selects:
            self._argument_below(spec.argument.count(self._config))

    def _split_low(self, upper: Register, lower: Register) -> None:
        """Emit code that puts the two low bytes of the last received word into two registers.

        `upper` gets bits 8 to 15 as a signed number, and `lower` gets bits 0 to 7.
        """
        p = self._p
        p.set(Operand.LOW, Register.OPERATOR)
        p.do(Operation.FLOOR)
        p.store(upper)
        p.set(256, upper)
        p.do(Operation.NEGATE)
        p.add(Operand.LOW)
        p.store(lower)

    def _argument_below(self, limit: int) -> None:
        """Emit code that refuses the packet unless its last received word is in [0, `limit`).

        The accumulator then holds that word minus `limit`.
        """
        p = self._p
        p.set(Operand.HIGH)
        p.branch(Flow.IF_NOT_ZERO, "bad address")
        p.set(Operand.LOW)
        p.branch(Flow.IF_NEGATIVE, "bad address")
        self._constant(limit, Operation.SUBTRACT)
        p.branch(Flow.IF_NOT_NEGATIVE, "bad address")

    def _dispatch(self, commands: dict[Command, str]) -> None:
        """Emit a switch on the command being executed; `commands` maps commands to jump labels.

        For a command that is not in the map, execution continues after the switch.
        """
        p, before = self._p, 0
        p.load(Register.COMMAND)
        for command, label in commands.items():
            p.subtract(command - before)
            p.branch(Flow.IF_ZERO, label)
            before = command

    def _count(self, counter: Counter, flow: Flow = Flow.CALL) -> None:
        self._point(Page.COUNTERS + layout.COUNTER * counter)
        self._p.branch(flow, "count")

    def _copy_result(self) -> None:
        p = self._p
        for n in range(3):
            p.read(Page.RESULT + n)
            p.set(Operand.MEMORY)
            p.write(Page.SECOND + n)


def entry(command: Command) -> str:
    """Return the jump label of the microcode routine that executes `command`."""
    return f"command {command.name}"
