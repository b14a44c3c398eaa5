"""The interlock that lets no step read a state before an earlier step has written it."""

from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.leading_zeros import count_leading_zeros
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import vendor_of

#: The earlier steps that share one copy of the compared address, and one stage of the search.
_GROUP = 8

#: The cycles from a step's arrival until it is queued with its leeway.
_COMPARED = 6


class StepScheduler(wiring.Component):
    """Launches steps in order, and holds one back while it shares a state with an unfinished one.

    The result is that of strictly sequential steps. Each step is first compared with the `window`
    steps before it. That gives its *leeway*: how many of them, from the latest back, share no state
    with it. Steps finish in order, so it may start once no more than that many are unfinished. The
    comparisons are thus a plain pipeline, and only one small count remains in the loop.

    The scheduler counts the steps that really finish. It is therefore right for any latency behind
    it, and a `window` that is too small only costs speed.

    Parameters
    ----------
    layout: the layout of a step; its field `states` is an array of two addresses.
    interval: the least cycles between two launches, 2 or more.
    window: the most steps that may be unfinished when a further one starts.
    depth: that of the queue in which steps wait.

    Members
    -------
    i: pulses of steps, at most in every other cycle
    room: the queue is less than half full
    o: pulses of the launched steps
    finished: a pulse for each step whose results can be read from the next cycle on
    discards: no step writes its results, so none needs to wait. It must not change while any step
       is unfinished.
    """

    def __init__(
        self, *, layout: data.StructLayout, interval: int, window: int, depth: int = 32
    ) -> None:
        self._interval, self.window, self._depth = interval, window, depth
        super().__init__(
            {
                "i": In(pulses(layout)),
                "room": Out(1),
                "o": Out(pulses(layout)),
                "finished": In(1),
                "discards": In(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = Timetable(m, self.i.valid, _COMPARED)
        layout = struct(step=self.i.payload.shape(), leeway=range(self.window + 1))
        m.submodules.waiting = waiting = Queue(layout, depth=self._depth, in_luts=True)
        m.d.comb += [
            waiting.i.valid.eq(times[_COMPARED]),
            waiting.i.payload.step.eq(vendor_of(platform).delay_line(m, self.i.payload, _COMPARED)),
            waiting.i.payload.leeway.eq(_find_first(m, self._compare_states(m, times))),
        ]
        m.d.sync += self.room.eq(waiting.level < self._depth // 2)

        due, is_due = Signal(layout, reset_less=True), Signal()
        unfinished, launches = Signal(range(self.window + 2)), self.o.valid
        m.d.comb += [waiting.o.ready.eq(launches | ~is_due), self.o.payload.eq(due.step)]
        with m.If(waiting.o.ready):
            m.d.sync += [due.eq(waiting.o.payload), is_due.eq(waiting.o.valid)]
        is_early = delay_pulse(m, launches, self._interval - 2).any()
        m.d.sync += [
            unfinished.eq(unfinished + launches - self.finished),
            launches.eq(is_due & ~is_early & (unfinished <= due.leeway)),
        ]
        return m

    def _compare_states(self, m: Module, times: Timetable) -> Value:
        """Return a register for cycle 4. Its bit k says that the step k + 1 back shares a state.

        The step's first state is compared in cycle 1, and its second one in cycle 2.
        """
        states = add_delays(m, self.i.payload.states, 2, reset_less=True)
        history = times.gather([2], states[2])
        while len(history) < self.window:
            history.append(times.hold(2, history[-1]))
        shares = Signal(self.window, reset_less=True)
        for start in range(0, self.window, _GROUP):
            probe = Signal.like(states[0][0], name="probe", reset_less=True, attrs={"keep": 1})
            m.d.sync += probe.eq(Mux(times[1], states[1][1], states[0][0]))
            is_second = times.during([3])
            for bit, earlier in zip(shares[start:], history[start : start + _GROUP], strict=False):
                equal = add_delays(m, Cat(probe == state for state in earlier), 1, reset_less=True)
                m.d.sync += bit.eq(equal[-1].any() | (bit & is_second))
        with m.If(self.discards):
            m.d.sync += shares.eq(0)
        return shares


def _find_first(m: Module, bits: Value) -> Value:
    """Return the place of the lowest set bit, or the number of `bits`, two cycles later."""
    padded = Cat(bits, C(1, 1), C(0, ~len(bits) % _GROUP))
    groups = [
        add_delays(
            m, Cat(count_leading_zeros(padded[start : start + _GROUP][::-1])), 1, reset_less=True
        )[-1]
        for start in range(0, len(padded), _GROUP)
    ]
    first = Signal(range(len(bits) + 1), reset_less=True)
    for number, group in reversed(list(enumerate(groups))):
        with m.If(group[0]):
            m.d.sync += first.eq(Cat(group[1:], C(number)))
    return first
