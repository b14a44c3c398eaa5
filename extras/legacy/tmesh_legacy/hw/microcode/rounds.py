"""Microcode of the commands UPDATE, INTERFERE, EVOLVE and AUDIT."""

from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Counter, Status
from tmesh.support.errors import InvalidInput
from tmesh_legacy.hw.microcode import layout
from tmesh_legacy.hw.microcode.instruction import Access, Flow, Operand, Operation, Register
from tmesh_legacy.hw.microcode.layout import Page
from tmesh_legacy.hw.microcode.macros import OTHER, WRITE, Macros, reading
from tmesh_legacy.resident import fractions


class Rounds(Macros):
    """The microcode of the commands UPDATE, INTERFERE, EVOLVE and AUDIT.

    Its results equal those of the integer model in `tmesh_legacy.resident.fractions`.
    """

    def _round(self) -> None:
        """Emit the packet parser and the reply code shared by UPDATE, INTERFERE and EVOLVE.

        The parser leaves the packet's option bits in the register BITS, and jumps to the code of
        the specific command.
        """
        p = self._p
        self._command(Command.UPDATE, Command.INTERFERE, Command.EVOLVE)
        p.store(Register.PLACE)
        p.write(Page.LIST)
        p.branch(Flow.GET)
        # From bit 0, BITS gets `squarings` (two bits), the flags `dephase` and `both`, and the low
        # four bits of the operator's number.
        p.branch(Flow.CALL, "asked")
        self._dispatch({Command.UPDATE: "others"})
        p.load(Register.COUNT)
        p.subtract(1)
        p.branch(Flow.IF_NOT_ZERO, "bad value")
        self._dispatch({Command.INTERFERE: "others"})
        p.set(Operand.HIGH)
        self._shift(3)
        p.do(Operation.FLOOR)
        p.store(Register.U)
        p.set(1024, Register.U)
        self._shift(2)
        p.do(Operation.NEGATE)
        p.add(Operand.HIGH)
        p.branch(Flow.IF_NOT_ZERO, "bad address")
        p.load(Register.BITS)
        p.do(*[Operation.HALVE] * 4)
        p.branch(Flow.IF_NOT_NEGATIVE, "operator")
        p.add(16)
        p.label("operator")
        p.store(Register.FORM)
        self._constant(self._config.operators, Operation.SUBTRACT)
        p.branch(Flow.IF_NOT_NEGATIVE, "bad address")
        self._constant(self._layout.operators)
        p.add(layout.OPERATOR, Register.FORM)
        p.store(Register.FORM)

        p.label("others")
        self._point(Page.LIST + 1)
        p.load(Register.COUNT)
        p.branch(Flow.IF_ZERO, "complete")
        p.do(Operation.SET_L)
        p.label("another")
        p.branch(Flow.IF_LAST, "bad length")
        p.branch(Flow.GET)
        p.branch(Flow.CALL, "agent")
        p.emit(**WRITE)
        p.branch(Flow.LOOP, "another")
        p.label("complete")
        p.branch(Flow.IF_NOT_LAST, "bad length")
        self._dispatch({Command.UPDATE: "update"})
        p.read(Page.LIST + 1)
        p.set(Operand.MEMORY)
        p.store(Register.OTHER_PLACE)
        self._dispatch({Command.INTERFERE: "interfere"})
        p.branch(Flow.JUMP, "evolve")

        p.label("answer")
        self._keep(Page.RESULT, Register.PLACE)
        for n in range(3):
            p.read(Page.RESULT + n)
            p.set(Operand.MEMORY)
            self._put(self._body(n))
        p.branch(Flow.JUMP, "reply")

    def _audit(self) -> None:
        """Emit the microcode of AUDIT, which checks an agent's claimed update of its opinion.

        The code averages the opinions in the packet and purifies the mean. Its reply says whether
        the result equals the claim.
        """
        p = self._p
        self._command(Command.AUDIT)
        p.branch(Flow.CALL, "asked")
        p.load(Register.COUNT)
        p.add(1)
        p.do(Operation.SET_L)
        p.store(Register.W)
        p.set(0)
        for n in range(2):
            p.write(Page.RESULT + n)
        p.do(Operation.SET_B)
        p.label("opinion")
        p.branch(Flow.CALL, "number")
        p.do(Operation.ADD_B, Operation.SET_B)
        p.branch(Flow.LOOP, "opinion")
        p.branch(Flow.CALL, "number")
        p.write(Page.SECOND)
        p.branch(Flow.IF_NOT_LAST, "bad length")
        p.branch(Flow.CALL, "divide")
        p.write(Page.RESULT + 2)
        p.branch(Flow.CALL, "settle")
        p.read(Page.RESULT + 2)
        p.set(Operand.MEMORY)
        self._put(self._body(2))
        p.read(Page.RESULT + 2)
        p.set(Operand.MEMORY, **reading(Page.SECOND))
        p.subtract(Operand.MEMORY)
        p.branch(Flow.IF_NOT_ZERO, "reply")
        p.set(1)
        p.write(Page.VALUE)
        p.branch(Flow.JUMP, "reply")

        # A = the next opinion.
        p.label("number")
        p.branch(Flow.IF_LAST, "bad length")
        p.branch(Flow.GET)
        p.branch(Flow.IF_FITS, "opinion fits")
        p.branch(Flow.JUMP, "bad value")
        p.label("opinion fits")
        p.set(Operand.LOW)
        p.branch(Flow.RETURN)

        # Split a `packets.ROUND`: the number of others into COUNT, the higher fields into BITS.
        p.label("asked")
        self._split_low(Register.BITS, Register.COUNT)
        p.load(Register.BITS)
        p.do(Operation.HALVE, Operation.HALVE, Operation.QUADRUPLE, Operation.NEGATE)
        p.add(1, Register.BITS)
        p.store(Register.SQUARINGS)
        p.branch(Flow.RETURN)

    def _quotient(self) -> None:
        """Emit the routine that divides the accumulator by register B, in fixed point.

        It rounds and clips the result as the integer model does, in `fractions.quotient`.
        """
        p = self._p
        p.label("quotient")
        p.branch(Flow.IF_NOT_NEGATIVE, "magnitude")
        p.do(Operation.NEGATE)
        p.branch(Flow.CALL, "magnitude")
        p.emit(Operation.NEGATE, flow=Flow.RETURN)
        p.label("magnitude")
        p.do(Operation.SUBTRACT_B, Operation.SUBTRACT_B)
        p.branch(Flow.IF_NOT_NEGATIVE, "beyond")
        p.do(Operation.ADD_B, Operation.ADD_B, Operation.CLEAR_Q)
        p.emit(Operation.REPEAT, repeat=self._config.f + 1)
        p.label("digit")
        p.emit(Operation.DIVIDE, flow=Flow.LOOP, to="digit")
        p.do(Operation.SUBTRACT_B)
        p.branch(Flow.IF_NEGATIVE, "down")
        p.branch(Flow.IF_NOT_ZERO, "up")
        p.do(Operation.FROM_Q)
        p.branch(Flow.IF_ODD, "one more")
        p.branch(Flow.RETURN)
        p.label("down")
        p.emit(Operation.FROM_Q, flow=Flow.RETURN)
        p.label("up")
        p.do(Operation.FROM_Q)
        p.label("one more")
        p.add(1)
        p.emit(Operation.SATURATE, flow=Flow.RETURN)
        p.label("beyond")
        p.set(Operand.UNIT)
        p.do(Operation.DOUBLE)
        p.emit(Operation.SATURATE, flow=Flow.RETURN)

    def _settle(self) -> None:
        """Emit the routine that purifies the Bloch vector in `Page.RESULT`, and limits its length.

        Purifying replaces the state ρ by ρ²/Tr ρ², as often as the register SQUARINGS says. The
        result equals that of the integer model, `fractions.settle`.
        """
        p = self._p
        p.label("settle")
        p.load(Register.SQUARINGS)
        p.label("squaring")
        p.branch(Flow.IF_ZERO, "squared")
        p.store(Register.COUNT)
        p.branch(Flow.CALL, "square")
        p.add(Operand.UNIT, Register.UNIT)
        p.do(Operation.SET_B)
        for n in range(3):
            p.read(Page.RESULT + n)
            p.set(Operand.MEMORY, Register.UNIT)
            p.do(Operation.DOUBLE)
            p.branch(Flow.CALL, "quotient")
            p.write(Page.RESULT + n)
        p.load(Register.COUNT)
        p.subtract(1)
        p.branch(Flow.JUMP, "squaring")
        p.label("squared")
        self._constant(fractions.longest(self._config.f))
        p.write(Page.LIMIT)
        p.branch(Flow.CALL, "renormalise")
        self._count(Counter.ROUNDS)
        p.branch(Flow.JUMP, "note")

    def _update(self) -> None:
        p = self._p
        p.label("update")
        for n in range(2):
            p.load(Register.BITS)
            p.do(Operation.HALVE, Operation.HALVE)
            p.branch(Flow.IF_ODD, f"dephased {n}")
            p.set(n)
            p.branch(Flow.CALL, "mean")
            p.branch(Flow.JUMP, f"component {n}")
            p.label(f"dephased {n}")
            p.set(0)
            p.label(f"component {n}")
            p.write(Page.RESULT + n)
        p.set(2)
        p.branch(Flow.CALL, "mean")
        p.write(Page.RESULT + 2)
        p.branch(Flow.CALL, "settle")
        # S(diag ρ): the length is |z|, with the fraction bits of `fractions.observe`.
        p.read(Page.RESULT + 2)
        p.set(Operand.MEMORY)
        p.branch(Flow.IF_NOT_NEGATIVE, "outcome")
        p.set(1)
        p.write(Page.VALUE)
        p.read(Page.RESULT + 2)
        p.set(Operand.MEMORY)
        p.do(Operation.NEGATE)
        p.label("outcome")
        self._shift(5)
        self._stash(Page.LENGTH)
        p.branch(Flow.CALL, "entropy")
        self._put(self._body(3))
        p.branch(Flow.JUMP, "answer")

        # A = the mean of component number A over the states in the list.
        p.label("mean")
        p.store(Register.V)
        p.set(0)
        p.do(Operation.SET_B)
        p.load(Register.COUNT)
        p.add(1)
        p.do(Operation.SET_L)
        p.store(Register.W)
        self._constant(self._layout.page(Page.LIST))
        p.label("member")
        p.do(Operation.POINT)
        p.add(1)
        p.store(Register.U, access=Access.READ)
        p.set(Operand.MEMORY)
        p.add(1, Register.V)
        p.do(Operation.POINT)
        p.emit(access=Access.READ)
        p.set(Operand.MEMORY)
        p.do(Operation.ADD_B, Operation.SET_B)
        p.load(Register.U)
        p.branch(Flow.LOOP, "member")
        # A = B / W.
        p.label("divide")
        p.do(Operation.FROM_B)
        self._stash(Page.SUM)
        p.set(Operand.UNIT, Register.W)
        p.do(Operation.SET_B)
        self._unstash(Page.SUM)
        p.branch(Flow.JUMP, "quotient")

    def _interfere(self) -> None:
        """Emit the microcode of INTERFERE, which merges two stored states by a swap test.

        For their Bloch vectors a and b, the result is 2(a + b)/(3 + a·b), exactly as in
        `fractions.interfere`.
        """
        p = self._p
        p.label("interfere")
        p.branch(Flow.CALL, "load")
        p.read(Page.OWN)
        p.set(Operand.MEMORY, Register.X, **reading(Page.OWN + 1))
        p.add(Operand.MEMORY, Register.Y, **reading(Page.OWN + 2))
        p.add(Operand.MEMORY, Register.Z)
        p.add(Operand.UNIT, Register.UNIT)
        # Clamp 1 + a·b at 0, so that the denominator 3 + a·b is at least 2.
        p.branch(Flow.IF_NOT_NEGATIVE, "enough")
        p.set(0)
        p.label("enough")
        p.add(Operand.UNIT, Register.UNIT)
        p.add(Operand.UNIT, Register.UNIT)
        p.do(Operation.SET_B)
        # A quarter of it, f + 2 bits rounded half to even: one more than ROUND takes away.
        p.do(Operation.HALVE, Operation.FLOOR)
        p.branch(Flow.IF_ODD, "odd")
        p.do(Operation.FROM_B)
        p.subtract(1)
        p.branch(Flow.JUMP, "even")
        p.label("odd")
        p.do(Operation.FROM_B)
        p.label("even")
        p.add(Operand.UNIT)
        p.add(Operand.UNIT)
        p.do(Operation.HALVE, Operation.FLOOR)
        self._put(self._body(3))
        for n, other in enumerate(OTHER):
            p.read(Page.OWN + n)
            p.set(Operand.MEMORY, Register.UNIT)
            p.add(Operand.UNIT, other)
            p.do(Operation.DOUBLE)
            p.branch(Flow.CALL, "quotient")
            p.write(Page.RESULT + n)
        p.branch(Flow.CALL, "settle")
        p.branch(Flow.JUMP, "answer")

    def _evolve(self) -> None:
        """Emit the microcode of EVOLVE, which applies any operator, unitary or not, to two states.

        Each new state is divided by its trace, exactly as in `fractions.weigh`. If the trace is too
        small to divide by, the command fails with the status VANISHED.
        """
        p = self._p
        p.label("evolve")
        # If both agents are updated, the second is computed first. Its trace alone decides whether
        # the command fails.
        self._if_both("both")
        p.branch(Flow.JUMP, "first")
        p.label("both")
        p.branch(Flow.CALL, "load exchanged")
        self._form(7)
        p.branch(Flow.CALL, "row")
        self._least_weight(Operation.SUBTRACT)
        p.branch(Flow.IF_NEGATIVE, "vanished")
        self._least_weight(Operation.ADD)
        p.do(Operation.SET_B)
        self._form(3)
        p.branch(Flow.CALL, "components")
        p.branch(Flow.CALL, "settle")
        self._copy_result()
        p.label("first")
        p.branch(Flow.CALL, "load")
        self._form(6)
        p.branch(Flow.CALL, "row")
        self._least_weight(Operation.SUBTRACT)
        p.branch(Flow.IF_NOT_NEGATIVE, "weighty")
        self._if_both("least")
        p.branch(Flow.JUMP, "vanished")
        p.label("least")
        p.set(0)
        p.label("weighty")
        self._least_weight(Operation.ADD)
        p.do(Operation.SET_B, Operation.ROUND, Operation.CLIP)
        self._put(self._body(3))
        self._form(0)
        p.branch(Flow.CALL, "components")
        p.branch(Flow.CALL, "settle")
        self._if_both("keep second")
        p.branch(Flow.JUMP, "answer")
        p.label("keep second")
        self._keep(Page.SECOND, Register.OTHER_PLACE)
        p.branch(Flow.JUMP, "answer")
        p.label("vanished")
        p.set(Status.VANISHED)
        p.write(Page.STATUS)
        p.branch(Flow.JUMP, "reply")

        p.label("components")
        for n in range(3):
            p.branch(Flow.CALL, "row")
            p.branch(Flow.CALL, "quotient")
            p.write(Page.RESULT + n)
        p.branch(Flow.RETURN)

    def _least_weight(self, operation: Operation) -> None:
        """Emit an instruction that adds EVOLVE's minimum trace to the accumulator, or subtracts it.

        The command EVOLVE divides states by their trace, and fails if the trace is below a minimum.
        `operation` is ADD or SUBTRACT. Raises `InvalidInput` if the microcode's minimum differs
        from that of the integer model, `fractions.least_weight`.
        """
        # The instruction forms the minimum as a product of two built-in constants.
        product = (1 << self._config.f) * layout.OPERATOR
        if fractions.least_weight(self._config.f) != product:
            least = fractions.least_weight(self._config.f)
            raise InvalidInput(f"the least weight must be {product} in microcode, not {least}")
        self._p.emit(operation, Operand.UNIT, Register.OPERATOR)

    def _if_both(self, label: str) -> None:
        """Emit a jump to `label` if the current command has the flag ``both`` set.

        The command EVOLVE applies an operator to two agents' states. With this flag it stores both
        new states, and otherwise only the first.
        """
        self._p.load(Register.BITS)
        self._p.do(*[Operation.HALVE] * 3)
        self._p.branch(Flow.IF_ODD, label)

    def _form(self, row: int) -> None:
        """Emit microcode that points the address register P at one row of a stored operator.

        The operator is the one that the current EVOLVE command applies. It is stored as eight rows
        of coefficients, and `row` selects one.
        """
        self._p.load(Register.FORM)
        self._p.add(row * layout.ROW)
        self._p.do(Operation.POINT)
