"""Microcode for receiving packets, for sending replies, and for the non-arithmetic commands."""

from tmesh.core.isa import packets
from tmesh.core.isa.commands import Argument, Command
from tmesh.core.isa.packets import Counter, Status
from tmesh_legacy.hw.microcode import layout
from tmesh_legacy.hw.microcode.instruction import Access, Flow, Operand, Operation, Register
from tmesh_legacy.hw.microcode.layout import Page
from tmesh_legacy.hw.microcode.macros import OTHER, READ, WRITE, Macros, entry, reading


class Commands(Macros):
    """The microcode for receiving packets, sending replies, and the non-arithmetic commands."""

    def _start(self) -> None:
        """Emit the microcode for the engine's start-up, and for the command RESET.

        Both clear the performance counters. After power-up, the start-up code also clears the
        stored states and operators. A hardware reset runs the start-up code again, but keeps those.
        """
        p = self._p
        p.branch(Flow.IF_WARM, "restart")
        self._constant(self._layout.used)
        p.do(Operation.SET_L)
        p.set(0)
        p.do(Operation.POINT)
        p.label("clear")
        p.emit(flow=Flow.LOOP, to="clear", **WRITE)
        p.label("restart")
        p.branch(Flow.CALL, "clear counters")
        p.branch(Flow.JUMP, "receive")
        self._command(Command.RESET)
        p.branch(Flow.CALL, "clear counters")
        p.branch(Flow.JUMP, "reply")
        p.label("clear counters")
        self._point(Page.COUNTERS)
        p.emit(Operation.REPEAT, repeat=layout.COUNTERS)
        p.set(0)
        p.label("clear counter")
        p.emit(flow=Flow.LOOP, to="clear counter", **WRITE)
        p.emit(Operation.CLEAR_CYCLES, flow=Flow.RETURN)

    def _receive(self) -> None:
        """Emit the main loop, which parses a header and jumps to its command or refuses it."""
        p = self._p
        p.label("receive")
        self._point(Page.STATUS)
        p.emit(Operation.REPEAT, repeat=layout.REPLY + 1)  # and the flags
        p.set(0)
        p.label("empty")
        p.emit(flow=Flow.LOOP, to="empty", **WRITE)
        # The test clears the saturation flag.
        p.branch(Flow.IF_SATURATED, "header")
        p.label("header")
        p.branch(Flow.GET)
        p.set(Operand.HIGH)
        p.write(Page.TAG)
        self._split_low(Register.COUNT, Register.COMMAND)  # the version is above
        p.branch(Flow.IF_LAST, "bad length")
        p.branch(Flow.GET)
        p.load(Register.COUNT)
        p.subtract(packets.VERSION)
        p.branch(Flow.IF_NOT_ZERO, "bad version")
        self._dispatch({command: entry(command) for command in Command.of(self._config)})
        for status in (
            Status.UNKNOWN_COMMAND,
            Status.BAD_VERSION,
            Status.BAD_LENGTH,
            Status.BAD_ADDRESS,
            Status.BAD_VALUE,
        ):
            p.label(status.name.lower().replace("_", " "))
            p.set(status)
            p.branch(Flow.JUMP, "refuse")
        p.label("refuse")
        p.write(Page.STATUS)
        p.label("skip")
        p.branch(Flow.IF_LAST, "reply")
        p.branch(Flow.GET)
        p.branch(Flow.JUMP, "skip")

    def _reply(self) -> None:
        p = self._p
        p.label("reply")
        p.read(Page.FLAGS)
        p.set(Operand.MEMORY, Register.OPERATOR)
        p.emit(Operation.DOUBLE, **reading(Page.STATUS))
        p.add(Operand.MEMORY)
        p.write(Page.STATUS)
        self._point(Page.STATUS)
        p.emit(**READ)
        words = layout.REPLY // layout.INTEGER
        for n in range(words):
            p.set(Operand.MEMORY, **READ)
            last = n == words - 1
            p.emit(flow=Flow.PUT_LAST if last else Flow.PUT, **({} if last else READ))
        p.branch(Flow.JUMP, "receive")

        self._command(Command.IDENTIFY)
        p.set(Operand.LOW)
        self._shift(3)
        p.add(layout.identities(self._config.f))
        p.do(Operation.POINT)
        for n in range(layout.REPLY - layout.BODY):
            p.emit(**READ)
            p.set(Operand.TABLE)
            p.write(Page.BODY + n)
        p.branch(Flow.JUMP, "reply")

        self._command(Command.COUNTER)
        p.set(Operand.LOW)
        p.branch(Flow.IF_ZERO, "cycles")
        self._constant(self._layout.page(Page.COUNTERS))
        for _ in range(layout.COUNTER):
            p.add(Operand.LOW)
        p.do(Operation.POINT)
        for n in range(layout.COUNTER):
            p.emit(**READ)
            p.set(Operand.MEMORY)
            p.write(Page.BODY + n)
        p.branch(Flow.JUMP, "reply")
        p.label("cycles")
        p.do(Operation.CYCLES)
        self._put(self._body(0))
        p.do(Operation.FROM_B)
        self._put(self._body(1))
        p.branch(Flow.JUMP, "reply")

        # Increment the counter at P: four words, least significant first.
        p.label("count")
        p.emit(access=Access.READ)
        p.set(Operand.MEMORY)
        p.add(1)
        p.emit(**WRITE)
        p.branch(Flow.IF_ZERO, "count")
        p.branch(Flow.RETURN)

        # A clipped value is counted, and flagged in the reply.
        p.label("note")
        p.branch(Flow.IF_SATURATED, "saturated")
        p.branch(Flow.RETURN)
        p.label("saturated")
        p.set(packets.SATURATED)
        p.write(Page.FLAGS)
        self._count(Counter.SATURATIONS, Flow.JUMP)

    def _gather(self) -> None:
        """Emit the routine that reads a packet's body into the scratch array `Page.LIST`.

        Its caller puts the expected number of integers into the loop counter L. The routine refuses
        the packet if the body has another length, or an integer outside the fixed-point format.
        """
        p = self._p
        p.label("gather")
        self._point(Page.LIST)
        p.set(0)
        p.store(Register.COUNT)  # set if an integer does not fit
        p.label("integer")
        p.branch(Flow.GET)
        p.branch(Flow.IF_FITS, "fits")
        p.set(1)
        p.store(Register.COUNT)
        p.label("fits")
        p.set(Operand.LOW)
        p.emit(flow=Flow.IF_LAST, to="gathered", **WRITE)
        p.branch(Flow.LOOP, "integer")
        p.branch(Flow.JUMP, "bad length")
        p.label("gathered")
        p.branch(Flow.LOOP, "bad length")
        p.load(Register.COUNT)
        p.branch(Flow.IF_NOT_ZERO, "bad value")
        p.branch(Flow.RETURN)

        # A = the address of the state of the agent in W.
        p.label("agent")
        self._argument_below(Argument.AGENT.count(self._config))
        p.set(Operand.LOW)
        p.emit(Operation.QUADRUPLE, flow=Flow.RETURN)

    def _states(self) -> None:
        p = self._p
        self._command(Command.READ_STATE)
        p.do(Operation.POINT)
        for n in range(3):
            p.emit(**READ)
            p.set(Operand.MEMORY)
            self._put(self._body(n))
        p.branch(Flow.JUMP, "reply")

        self._command(Command.WRITE_STATE)
        p.store(Register.PLACE)
        p.emit(Operation.REPEAT, repeat=Command.WRITE_STATE.spec.integers)
        p.branch(Flow.CALL, "gather")
        self._keep(Page.LIST, Register.PLACE)
        p.branch(Flow.JUMP, "reply")

        # Load two states: the agent's own into the page, the other into registers.
        for label, own, other in (
            ("load", Register.PLACE, Register.OTHER_PLACE),
            ("load exchanged", Register.OTHER_PLACE, Register.PLACE),
        ):
            p.label(label)
            p.load(own)
            p.do(Operation.POINT)
            for n in range(3):
                p.emit(**READ)
                p.set(Operand.MEMORY)
                p.write(Page.OWN + n)
            p.load(other)
            p.do(Operation.POINT)
            p.emit(**READ)
            for register in OTHER:
                p.set(Operand.MEMORY, **READ)
                p.store(register)
            p.branch(Flow.RETURN)

    def _write_operator(self) -> None:
        """Emit the microcode of WRITE_OPERATOR, which stores a row of operator coefficients."""
        p = self._p
        self._command(Command.WRITE_OPERATOR)
        self._constant(self._layout.operators)
        p.store(Register.PLACE)
        p.set(Operand.LOW)
        self._shift(4)
        p.add(1, Register.PLACE)
        p.store(Register.PLACE)
        p.emit(Operation.REPEAT, repeat=layout.ROW)
        p.branch(Flow.CALL, "gather")
        p.load(Register.PLACE)
        p.do(Operation.POINT)
        # The first four coefficients are stored last, in the order in which the microcode reads
        # them.
        for n in (*range(4, layout.ROW), *range(4)):
            p.read(Page.LIST + n)
            p.set(Operand.MEMORY)
            p.emit(**WRITE)
        p.branch(Flow.JUMP, "reply")
