"""The 4×4 multiply-accumulate unit with one lane, which computes Y = U X U† row by row."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import PACKED, WIDTH
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh_hw.numbers import Complex
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.arithmetic import clip_number
from tmesh_hw.tensor.formats import JOINT_WIDTH, Format
from tmesh_hw.tensor.narrow.bursts import LEAD, SLOTS, bursts
from tmesh_hw.tensor.narrow.kronecker import ENTRY, X_ORDER
from tmesh_hw.tensor.shared.carry_save_sums import CarrySaveSums
from tmesh_hw.tensor.shared.chained_sums import ChainedSums
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import vendor_of

#: The order in which the rows of U come: for the first product, and for the second.
ROWS = (0, 2, 1, 3), (0, 1, 3, 2)

#: The entry of Y, as a row, a column and a part, in the slots of `o` that have a new one.
Y_SLOTS = {
    **{0: (0, 0, 0), 1: (0, 2, 0), 2: (0, 2, 1)},
    **{4: (2, 2, 0), 5: (0, 1, 0), 6: (0, 1, 1)},
    **{8: (1, 1, 0), 9: (2, 3, 0), 10: (2, 3, 1)},
    **{12: (3, 3, 0), 13: (1, 3, 0), 14: (1, 3, 1)},
    **{21: (0, 3, 0), 22: (0, 3, 1), 25: (1, 2, 0), 26: (1, 2, 1)},
}

#: The column of T in each cycle of a product.
_COLUMNS = [slot % 4 for slot in range(SLOTS)]

#: The cycle of a burst in which its last number comes. A product's own cycles count from there.
_LOADED = LEAD + SLOTS - 1

#: The cycle of a product in which its first entry has its operands.
_STARTED = 2

#: An entry of T needs the entries of U that come up to this many cycles before or after its own.
_REACH = 3


class NarrowMac(wiring.Component):
    """Computes Y = U X U† for a Hermitian X, with one entry of T = U X in each cycle.

    It has the sums of products of a `TensorMac`, and so 17 multipliers. X rests in registers, and U
    streams past it from its memory, so a new U costs no cycle. Each row of T gives a diagonal entry
    of Y, and one entry beside the diagonal. One *product* thus gives all that the partial traces
    need, and a second one, with U's rows in another order, gives the rest.

    Members
    -------
    repeats: each X gets both products, in 32 slots. It must not change while any is in flight.
    i: bursts of X, from a `NarrowKronecker`
    u: U's entries, from `u_lag` cycles after the start of `i` on, with the rows as in `ROWS`
    o: bursts of Y's exact numbers. Each four slots hold a diagonal entry, both parts of another
       entry, and that diagonal entry again; see `Y_SLOTS`.

    Timing
    ------
    The latency is 38 cycles. Standard cells keep the sums in carry-save form, and take 29.

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.mac`.
    """

    u_lag = _LOADED + _STARTED - _REACH

    def __init__(self) -> None:
        super().__init__(
            {
                "repeats": In(1),
                "i": In(bursts(ENTRY)),
                "u": In(Complex(WIDTH)),
                "o": Out(bursts(signed(JOINT_WIDTH))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, sums = Module(), _choose_sums(platform)
        t_cycle = _STARTED + sums.first_stage
        terms_cycle = t_cycle + sums.second_stage
        latency = _LOADED + terms_cycle + 5 - LEAD
        loading = Timetable(m, self.i.starts, max(latency, _LOADED + SLOTS))
        begins = loading[_LOADED] | (loading[_LOADED + SLOTS] & self.repeats)
        times = Timetable(m, begins, terms_cycle + SLOTS + 1)
        u = add_delays(m, self.u, 2 * _REACH, reset_less=True)

        t, clips = self._compute_t(m, platform, times, u, self._store_x(m, loading))
        self._sum_rows(m, times, terms_cycle, self._compute_terms(m, platform, times, u, t))
        to_t = _LOADED + t_cycle - LEAD
        clips &= times.spell(t_cycle, (1, [1] * SLOTS))
        saturated = delay_pulse(m, self.i.saturated, to_t)[-1] | clips
        m.d.comb += [
            self.o.starts.eq(loading[latency]),
            self.o.saturated.eq(delay_pulse(m, saturated, latency - to_t)[-1]),
        ]
        return m

    def _store_x(self, m: Module, loading: Timetable) -> dict[tuple[int, int, int], Any]:
        """Return a register for each row, column and part of X's upper triangle."""
        x = {}
        for slot, place in enumerate(X_ORDER):
            entry = self.i.number
            if slot < SLOTS - 1:  # it waits while the last X is in use
                entry = loading.hold(LEAD + slot, entry)
            x[PACKED[4][place]] = register = Signal(ENTRY, name=f"x{place}", reset_less=True)
            with m.If(loading[_LOADED]):
                m.d.sync += register.eq(entry)
        return x

    def _compute_t(
        self, m: Module, platform: Any, times: Timetable, u: list[Any], x: dict[Any, Any]
    ) -> tuple[Any, Value]:
        """Return each cycle's entry of T, and whether it clipped. `u` is U's delay line."""
        # Term k of column c is U[c ⊕ k] · X[c ⊕ k, c], so term 0 always has the diagonal.
        left = [
            times.choose(_STARTED, [_REACH + c - (c ^ k) for c in _COLUMNS], u) for k in range(4)
        ]
        right = [Signal(Complex(WIDTH), name=f"factor{k}", reset_less=True) for k in range(4)]
        entries, registers = list(x), list(x.values())
        for k, factor in enumerate(right):
            places = [entries.index((min(c, c ^ k), max(c, c ^ k), 0)) for c in _COLUMNS]
            m.d.sync += factor.re.eq(times.choose(_STARTED - 1, places, registers).value)
            if k:
                places = [entries.index((*entries[place][:2], 1)) for place in places]
                im = times.choose(_STARTED - 1, places, registers)
                is_below = times.spell(_STARTED - 1, (1, [int(c ^ k > c) for c in _COLUMNS]))
                flipped = im.value ^ is_below.replicate(WIDTH)
                m.d.sync += factor.im.eq(flipped + (is_below & ~im.is_edge))

        flow, sums = Dataflow(m, platform, "t"), _choose_sums(platform)
        t = Signal(Complex(WIDTH))
        flags = Signal(2)
        totals = sums.round_dot(m, flow, left, right)
        for part, flag, total in zip((t.re, t.im), flags, totals, strict=True):
            clipped = clip_number(flow, total, SLACK)
            flow.leave(sums.first_stage, zip((part, flag), clipped, strict=True))
        return t, flags.any()

    def _compute_terms(
        self, m: Module, platform: Any, times: Timetable, u: list[Any], t: Any
    ) -> list[Value]:
        """Return each cycle's term of a diagonal entry of Y, and both parts of its other term.

        The first row of T pairs with the second of U. The next two pair the row of T before them
        with the row of U after them. The last pairs the row of T before it with its own row of U.
        """
        flow, sums = Dataflow(m, platform, "term"), _choose_sums(platform)
        t_cycle = _STARTED + sums.first_stage

        def delay(entry: Any, cycles: int) -> Any:
            return data.View(entry.shape(), vendor_of(platform).long_delay(m, entry, cycles))

        own = delay(u[-1], sums.first_stage - _REACH)
        following = delay(u[_REACH], sums.first_stage - 4)
        left = times.choose(t_cycle, [0] * 4 + [1] * 12, [t, delay(t, 4)])
        right = times.choose(t_cycle, [0] * 12 + [1] * 4, [following, own])
        taps = sums.multiply_conjugate(m, flow, t, own)[:1]
        taps += sums.multiply_conjugate(m, flow, left, right, imaginary=True)
        terms = [Signal(tap.value.shape(), name="term") for tap in taps]
        flow.leave(sums.second_stage, zip(terms, taps, strict=True))
        return terms

    def _sum_rows(self, m: Module, times: Timetable, first: int, terms: list[Value]) -> None:
        """Sum each row's `terms` from the cycle `first` on, and rotate the three sums past `o`."""
        sums, shown = (
            [Signal(signed(JOINT_WIDTH), name=name, reset_less=True) for _ in terms]
            for name in ("sum", "y")
        )
        restarts = range(first, first + SLOTS, 4)
        for total, term in zip(sums, terms, strict=True):
            m.d.sync += total.eq(Mux(times.during(restarts), 0, total) + term)
        are_done = times.during(cycle + 4 for cycle in restarts)
        m.d.sync += Cat(shown).eq(Mux(are_done, Cat(sums), Cat(shown[1:], shown[0])))
        m.d.comb += self.o.number.eq(shown[0])


def _choose_sums(platform: Any) -> ChainedSums | CarrySaveSums:
    if vendor_of(platform).saves_carries:
        return CarrySaveSums(Format(), has_multiplexers=False, is_deep=False)
    return ChainedSums(Format())
