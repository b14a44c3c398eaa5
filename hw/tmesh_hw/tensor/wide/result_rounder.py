"""Rounds the result of any block of the pipeline to quads."""

import functools
import operator
from typing import Any, NamedTuple

from amaranth import C, Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden import algebra
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.tensor.arithmetic import clip_number, round_even
from tmesh_hw.tensor.formats import JOINT, PRODUCT, RESULT_QUAD, STEPPED, STREAMED, TRACES, quads
from tmesh_hw.tensor.timetable import copy_bit

#: The bits below a result's last place that decide its rounding: a guard bit, and a sticky bit.
_GUARD_BITS = 2

#: The cycles from the reading of a quad until it is rounded and clipped.
_ROUNDING = 6


class _Output(NamedTuple):
    """The result of one block."""

    quads: list[Any]
    turns: list[Value]  #: for each quad, a pulse in the cycle before it is read
    shift: int  #: the guard bits that its numbers lack
    saturated: Value


class ResultRounder(wiring.Component):
    """The pipeline's second exit. It taps one block, and gives one quad of its result in a cycle.

    All of Y takes two results of the MAC. The first has three quads, and the second the fourth.

    Members
    -------
    taps: the result that is wanted; see `STREAMED`. It must not change while any is in flight.
    has_slack: the result is in Q(1,17), and may clip by `algebra.SLACK` steps without a flag
    product, joint, traces, stepped: the outputs of the four blocks
    turns: bit n is high in the cycle before `o` has the quad n of a result
    o: a `RESULT_QUAD`
    has_notes: `o` is in the cycle after a result's last quad. It has a step's notes, or zeros.
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "taps": In(STREAMED),
                "has_slack": In(1),
                "product": In(pulses(PRODUCT)),
                "joint": In(pulses(JOINT)),
                "traces": In(pulses(TRACES)),
                "stepped": In(pulses(STEPPED)),
                "turns": Out(4),
                "o": Out(RESULT_QUAD),
                "has_notes": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        flow = Dataflow(m, platform, "round")
        outputs = self._list_outputs(m)
        flagged = Cat(output.turns[0] & output.saturated for output in outputs).any()
        flags = flow.enter(add_delays(m, flagged, 1)[-1])
        clips = []
        for place, result in enumerate(self.o.quad):
            chosen = [self._choose_number(m, flow, output, place) for output in outputs]
            wide = flow.stage(lambda *each: functools.reduce(operator.or_, each), *chosen)
            rounded = round_even(flow, wide, _GUARD_BITS)
            number, flag = clip_number(flow, rounded, algebra.SLACK)
            flow.leave(_ROUNDING, [(result, number)])
            flags.append(flag)
            clips.append(flow.stage(lambda x: exceeds(x, WIDTH), rounded))
        (is_strict,) = flow.enter(~self.has_slack)
        flags += [flow.wire(operator.and_, clip, is_strict) for clip in clips]
        saturated = flow.wire(lambda *bits: Cat(bits).any(), *flags)
        flow.leave(_ROUNDING, [(self.o.saturated, saturated)])
        vanishes = self.stepped.valid & self.stepped.payload.vanished
        m.d.comb += self.o.vanished.eq(delay_pulse(m, vanishes, 1 + _ROUNDING)[-1])
        return m

    def _list_outputs(self, m: Module) -> list[_Output]:
        """List the output of each block, and drive `turns` and `has_notes`."""
        is_second = Signal()
        conjugates = self.joint.valid & self.taps.CONJUGATE
        with m.If(conjugates):
            m.d.sync += is_second.eq(~is_second)
        kron = delay_pulse(m, self.product.valid & self.taps.KRON, 2)
        first = delay_pulse(m, conjugates & ~is_second, 2)
        second = delay_pulse(m, conjugates & is_second, 2)
        trace = delay_pulse(m, self.traces.valid & self.taps.PARTIAL_TRACE, 2)
        step = delay_pulse(m, self.stepped.valid & self.taps.STEP, 2)

        turns = Cat((kron | first | trace | step)[:2], first[2], second[1])
        ends = (kron | second | trace | step)[2]
        m.d.comb += [
            self.turns.eq(add_delays(m, turns, _ROUNDING)[-1]),
            self.has_notes.eq(delay_pulse(m, ends, 1 + _ROUNDING)[-1]),
        ]

        product = self.product.payload
        traces = [self._shorten_quad(m, quad, 1)[-1] for quad in self.traces.payload.traces]
        stepped = self.stepped.payload
        notes = [stepped.weight, C(0), C(0), stepped.vanished]
        return [
            _Output(list(quads(2)(product.row)), list(kron[:2]), _GUARD_BITS, product.saturated),
            self._tap_mac(m, first, second),
            _Output(traces, list(trace[:2]), 0, self.traces.payload.saturated),
            _Output([*stepped.states, notes], list(step), _GUARD_BITS, stepped.saturated),
        ]

    def _tap_mac(self, m: Module, first: Value, second: Value) -> _Output:
        """Return the four quads of Y. `first` and `second` are the pulses of its two results."""
        joint = self.joint.payload
        delayed = [self._shorten_quad(m, quad, 1 + n) for n, quad in enumerate(joint.y)]
        oldest = [line[-1] for line in delayed]
        return _Output([*oldest, delayed[2][-2]], [*first, second[1]], 0, joint.saturated)

    def _shorten_quad(self, m: Module, quad: Any, cycles: int) -> list[Any]:
        """Cut a `quad` down to its guard bits. Return its delays up to `cycles`."""
        guard = FRACTION - 1
        numbers = [Cat(number[:guard].any(), number[guard:]) for number in quad]
        short = quads(1, len(numbers[0]))(Cat(numbers))[0]
        return add_delays(m, short, cycles, reset_less=True)

    def _choose_number(self, m: Module, flow: Dataflow, output: _Output, place: int) -> Tap:
        """Return the number at `place` of the quad that has its turn, or zero."""
        numbers = [quad[place].as_unsigned() for quad in output.quads]
        turns = (copy_bit(m, turn) for turn in output.turns)
        (chosen,) = flow.enter(onehot_mux(turns, numbers).as_signed())
        return flow.wire(lambda x: x.shift_left(output.shift), flow.register(chosen))
