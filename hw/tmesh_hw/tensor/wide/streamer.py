"""Executes the commands whose operands come in the packet, and whose results go to the reply."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import OPERATOR_QUADS, Notes
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import OPERAND_QUAD, QUAD, RESULT_QUAD, STREAMED, fetch_layout

#: The cycles between the two products of CONJUGATE. The first one's results leave in that time.
_SECOND_PRODUCT = 16


class Streamer(wiring.Component):
    """Sends each record through the pipeline, and appends its notes to the result.

    CONJUGATE takes two products of the MAC, since one gives only three quads of Y. The link to the
    host is slower than all of that, so a record starts only when the last one's operands are used.

    Parameters
    ----------
    operators: the capacity of the `OperatorMemory`.
    lead: the cycles from a `fetch` until the MAC has taken X.

    Members
    -------
    command: see `STREAMED`. It may change only while `idle`.
    i: pulses of ``{quad, address}``: a quad of a record, and its operator; only while `accepts`
    operands: pulses of those quads, for the `OperandRegister`
    fetch: pulses that start a product
    turns, result, has_notes: the outputs of the `ResultRounder`
    o: pulses of the result's quads, and then of its notes
    """

    def __init__(self, *, operators: int, lead: int) -> None:
        self._lead = lead
        super().__init__(
            {
                "command": In(STREAMED),
                "i": In(pulses(struct(quad=QUAD, address=range(operators)))),
                "accepts": Out(1, init=1),
                "idle": Out(1, init=1),
                "operands": Out(pulses(OPERAND_QUAD)),
                "fetch": Out(pulses(fetch_layout(operators))),
                "turns": In(4),
                "result": In(RESULT_QUAD),
                "has_notes": In(1),
                "o": Out(pulses(QUAD)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        starts = self._start_products(m)
        ends = self._send_results(m)
        unanswered = Signal(3)
        m.d.sync += [
            unanswered.eq(unanswered + starts - ends),
            self.idle.eq((unanswered == 0) & ~starts),
        ]
        return m

    def _start_products(self, m: Module) -> Value:
        """Count each record's operands, and fetch its operator. Return a pulse for each."""
        command, count, starts = self.command, Signal(2), Signal()
        address = add_delays(m, self.i.payload.address, 1, reset_less=True)[-1]
        is_last = self.i.valid & count[0] & (count[1] | command.KRON | command.STEP)
        with m.If(self.i.valid):
            m.d.sync += count.eq(Mux(is_last, 0, count + 1))
        m.d.sync += starts.eq(is_last)
        m.d.comb += [
            self.operands.payload.quad.eq(self.i.payload.quad),
            self.operands.payload.is_last.eq(count.all()),
            self.operands.valid.eq(self.i.valid),
        ]

        repeats = delay_pulse(m, starts & command.CONJUGATE, _SECOND_PRODUCT)[-1]
        m.d.sync += [
            self.fetch.valid.eq(starts | repeats),
            self.fetch.payload.exchanges.eq(repeats),
        ]
        with m.If(starts):
            m.d.sync += self.fetch.payload.operand.eq(address * OPERATOR_QUADS)
        is_used = delay_pulse(m, repeats | (starts & ~command.CONJUGATE), self._lead)[-1]
        with m.If(is_last | is_used):
            m.d.sync += self.accepts.eq(~is_last)
        return starts

    def _send_results(self, m: Module) -> Value:
        """Send each result's quads and notes. Return a pulse for each record."""
        is_quad = delay_pulse(m, self.turns.any() & ~self.idle, 1)[-1]
        is_notes = self.has_notes & ~self.idle
        result, has_saturated = Signal(QUAD, reset_less=True), Signal()
        m.d.sync += [result.eq(self.result.quad), self.o.valid.eq(is_quad | is_notes)]
        with m.If(is_notes):
            m.d.sync += [result[Notes.SATURATED].eq(has_saturated), has_saturated.eq(0)]
        with m.Elif(is_quad & self.result.saturated):
            m.d.sync += has_saturated.eq(1)
        m.d.comb += self.o.payload.eq(result)
        return delay_pulse(m, is_notes, 1)[-1]
