"""Executes the commands whose operands come in the packet, and whose results go to the reply."""

import functools
import operator
from typing import Any, NamedTuple

from amaranth import C, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, OPERATOR_QUADS, PACKED, WIDTH, Notes
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers import matrix, onehot_mux
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.arithmetic import clip_number, join_flags, round_even
from tmesh_hw.tensor.formats import (
    JOINT,
    PRODUCT,
    QUAD,
    STEPPED,
    TRACES,
    fetch_layout,
    quads,
)
from tmesh_hw.tensor.timetable import Timetable, copy_bit

#: Which of its commands a `Streamer` executes, one-hot.
STREAMED = struct(KRON=1, CONJUGATE=1, PARTIAL_TRACE=1, STEP=1)

#: The cycles between the two passes of CONJUGATE. The first one's results leave in that time.
_SECOND_PASS = 16

#: The cycles from a quad's turn until it is rounded and clipped.
_ROUNDING = 6


class Streamer(wiring.Component):
    """Holds a record's operands for the blocks, and turns one block's result into quads.

    CONJUGATE takes two passes through the MAC, since one gives only three quads of Y. The link to
    the host is slower than all of that, so a record starts only when the last one's operands are
    used.

    Parameters
    ----------
    operators: the capacity of the `OperatorMemory`.
    lead: the cycles from a `fetch` until the MAC has taken X.

    Members
    -------
    command: see `STREAMED`. It may change only while `idle`.
    i: pulses of ``{quad, address}``: a quad of a record, and its operator; only while `accepts`
    fetch: pulses that start a pass. a, b, x: its operands.
    product, joint, traces, stepped: the outputs of the four blocks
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
                "fetch": Out(pulses(fetch_layout(operators))),
                "a": Out(QUAD),
                "b": Out(QUAD),
                "x": Out(matrix(4, WIDTH)),
                "product": In(pulses(PRODUCT)),
                "joint": In(pulses(JOINT)),
                "traces": In(pulses(TRACES)),
                "stepped": In(pulses(STEPPED)),
                "o": Out(pulses(QUAD)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        starts = self._start_passes(m)
        ends = self._send_results(m, platform)
        unanswered = Signal(3)
        m.d.sync += [
            unanswered.eq(unanswered + starts - ends),
            self.idle.eq((unanswered == 0) & ~starts),
        ]
        return m

    def _start_passes(self, m: Module) -> Value:
        """Collect each record's operands, and fetch its operator. Return a pulse for each."""
        command, count, starts = self.command, Signal(2), Signal()
        entered = add_delays(m, self.i.payload, 1, reset_less=True)[-1]
        arrivals = Timetable(m, self.i.valid, 1)
        held = Signal(quads(4), reset_less=True)
        for quad, newer in zip(held, [*list(held)[1:], entered.quad], strict=True):
            with m.If(arrivals.during([1])):
                m.d.sync += quad.eq(newer)
        is_last = self.i.valid & count[0] & (count[1] | command.KRON | command.STEP)
        with m.If(self.i.valid):
            m.d.sync += count.eq(Mux(is_last, 0, count + 1))
        m.d.sync += starts.eq(is_last)
        m.d.comb += [self.a.eq(held[2]), self.b.eq(held[3])]
        self._mirror_operand(m, [number for quad in held for number in quad])

        repeats = delay_pulse(m, starts & command.CONJUGATE, _SECOND_PASS)[-1]
        m.d.sync += [
            self.fetch.valid.eq(starts | repeats),
            self.fetch.payload.exchanges.eq(repeats),
        ]
        with m.If(starts):
            m.d.sync += self.fetch.payload.operand.eq(entered.address * OPERATOR_QUADS)
        is_used = delay_pulse(m, repeats | (starts & ~command.CONJUGATE), self._lead)[-1]
        with m.If(is_last | is_used):
            m.d.sync += self.accepts.eq(~is_last)
        return starts

    def _mirror_operand(self, m: Module, numbers: list[Value]) -> None:
        """Drive `x` with the Hermitian matrix of the packed `numbers`."""
        for (i, j, part), number in zip(PACKED[4], numbers, strict=True):
            name, mirrored = "im" if part else "re", number
            if part:
                clips = (number == -1 << WIDTH - 1).replicate(WIDTH)  # −2 has no negative
                mirrored = add_delays(m, (-number)[:WIDTH] ^ clips, 1, reset_less=True)[-1]
            m.d.comb += [self.x[i][j][name].eq(number), self.x[j][i][name].eq(mirrored)]

    def _send_results(self, m: Module, platform: Any) -> Value:
        """Send the quads of the command's block one by one. Return a pulse for each record."""
        flow, (outputs, ends) = Dataflow(m, platform, "round"), self._list_outputs(m)
        numbers, flags = [], []
        for place in range(4):
            chosen = [_choose_number(m, flow, output, place) for output in outputs]
            wide = flow.stage(lambda *each: functools.reduce(operator.or_, each), *chosen)
            number, flag = clip_number(flow, round_even(flow, wide, FRACTION))
            numbers.append(number)
            flags.append(flag)
        flagged = Cat(output.turns[0] & output.saturated for output in outputs).any()
        flags += flow.enter(add_delays(m, flagged, 1)[-1])
        quad, saturated = Signal(QUAD), Signal()
        flow.leave(
            _ROUNDING, [*zip(quad, numbers, strict=True), (saturated, join_flags(flow, flags))]
        )

        turns = Cat(ends, *(output.turns for output in outputs))
        is_quad, is_notes = (delay_pulse(m, bit, 1 + _ROUNDING)[-1] for bit in (turns.any(), ends))
        result, has_saturated = Signal(QUAD, reset_less=True), Signal()
        m.d.sync += [result.eq(quad), self.o.valid.eq(is_quad)]
        with m.If(is_notes):
            m.d.sync += [result[Notes.SATURATED].eq(has_saturated), has_saturated.eq(0)]
        with m.Elif(is_quad & saturated):
            m.d.sync += has_saturated.eq(1)
        m.d.comb += self.o.payload.eq(result)
        return is_notes

    def _list_outputs(self, m: Module) -> tuple[list["_Output"], Value]:
        """List the output of each block, and return a pulse for the turn of a record's notes."""
        command, is_second = self.command, Signal()
        conjugates = self.joint.valid & command.CONJUGATE
        with m.If(conjugates):
            m.d.sync += is_second.eq(~is_second)
        kron, first, second, trace, step = (
            delay_pulse(m, pulse, 2)
            for pulse in (
                self.product.valid & command.KRON,
                conjugates & ~is_second,
                conjugates & is_second,
                self.traces.valid & command.PARTIAL_TRACE,
                self.stepped.valid & command.STEP,
            )
        )
        product, joint, traces, stepped = (
            block.payload for block in (self.product, self.joint, self.traces, self.stepped)
        )
        notes = [stepped.weight, C(0), C(0), stepped.vanished]
        outputs = [
            _Output(quads(2)(product.row), list(kron[:2]), FRACTION, product.saturated),
            _Output(joint.y, [*first[:2], first[2] | second[0]], 0, joint.saturated),
            _Output(traces.traces, list(trace[:2]), 0, traces.saturated),
            _Output([*stepped.states, notes], list(step), FRACTION, stepped.saturated),
        ]
        return outputs, kron[2] | second[1] | trace[2] | step[2]


class _Output(NamedTuple):
    """The result of one pass through a block."""

    quads: Any
    turns: list[Value]  #: for each quad, a pulse in the cycle before it is read
    shift: int  #: the bits that its numbers lack of 32 fraction bits
    saturated: Value


def _choose_number(m: Module, flow: Dataflow, output: _Output, place: int) -> Tap:
    """Return, a stage later, the number at `place` of the quad that has its turn; or zero."""
    numbers = [quad[place].as_unsigned() for quad in output.quads]
    turns = (copy_bit(m, turn) for turn in output.turns)
    (chosen,) = flow.enter(onehot_mux(turns, numbers).as_signed())
    return flow.wire(lambda x: x.shift_left(output.shift), flow.register(chosen))
