"""Normalisation of reduced density matrices whose trace is close to 1, without a divider."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of
from tmesh_legacy.hw.sweeps.formats import QUBIT, STEP_CYCLES, qubit_layout
from tmesh_legacy.hw.sweeps.traced_mac import traces_layout
from tmesh_legacy.sweeps.unit_model import count_window_bits


class TangentNormalise(wiring.Component):
    """Divides two 2×2 matrices by their common trace without a divider, if the trace is near 1.

    For a trace of 1 + ε with a small ε, the quotient x / (1 + ε) is x − εx to within rounding. One
    multiplication and one addition thus replace each division. The two matrices share three
    multipliers. The result equals that of `tmesh.core.tensor.golden.fixed.normalise` bit for bit.

    The class attribute `latency` gives the cycles from an input to its first result. `interval`
    gives the fewest cycles between two inputs.

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    i: both matrices and their trace, in `traces_layout`, at most once in `interval` cycles
    o: the two normalised matrices, in consecutive cycles, in the field `qubit`. ``o.valid`` is high
       only for the first. The flag `skipped` is set for both after an overflow, or if the trace is
       too far from 1.
    """

    #: The cycle after the input in which the first qubit's numerators are rounded.
    _ROUNDED = 3

    latency, interval = _ROUNDED + MULTIPLY_LATENCY + 2, STEP_CYCLES

    def __init__(self, *, f: int) -> None:
        self.f = f
        result = data.StructLayout({"qubit": qubit_layout(f), "skipped": 1})
        super().__init__({"i": In(pulses(traces_layout(f))), "o": Out(pulses(result))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, vendor = self.f, vendor_of(platform)
        at = delay_pulse(m, self.i.valid, self.latency)
        traces = hold(m, self.i.payload, at[0])
        below, correction, outside = self._split_gain(m, traces.weight)
        late_below, invalid = Signal(reset_less=True), Signal(reset_less=True)
        m.d.sync += [late_below.eq(below), invalid.eq(outside | traces.overflow)]

        result, overflows = Signal.like(self.o.payload, reset_less=True), []
        for name in QUBIT:
            numerator = Mux(at[1], traces.ends[0][name], traces.ends[1][name])
            numerator = numerator if name == "z" else numerator << 1
            doubled = Signal(signed(len(numerator) + 1), name=f"doubled_{name}", reset_less=True)
            scaled = Signal(signed(len(doubled) - f), name=f"scaled_{name}", reset_less=True)
            narrow = scaled[: f + 2].as_signed()
            shifted = vendor.delay_line(m, Mux(late_below, narrow, narrow << 1), MULTIPLY_LATENCY)
            product = Signal(signed(2 * f + 6), name=f"product_{name}", reset_less=True)
            m.d.sync += [
                doubled.eq(Mux(below, numerator << 1, numerator)),
                scaled.eq(round_shift(doubled, f + 1)),
                product.eq((shifted << (f + 2)) + vendor.multiply(m, narrow, correction)),
                result.qubit[name].eq(round_shift(product, f + 4)),
            ]
            overflows.append(exceeds(scaled, f + 2))

        # An overflow in the second qubit also keeps the first one from being written.
        faults = delay_pulse(m, invalid | Cat(overflows).any(), MULTIPLY_LATENCY + 1)
        with m.If(at[self.latency - 1]):
            m.d.sync += result.skipped.eq(faults[-2:].any())
        m.d.comb += [self.o.payload.eq(result), self.o.valid.eq(at[self.latency])]
        return m

    def _split_gain(self, m: Module, weight: Value) -> tuple[Value, Value, Value]:
        """Add logic that approximates 1/`weight` without a divider, for a trace `weight` near 1.

        A weight below 1 is doubled first, as in the reference model. The reciprocal is then ½ plus
        a small correction. For any other weight, it is 1 plus a small correction. Returns three
        signals:

        - A flag that `weight` is below 1.
        - The signed correction, which is valid one cycle later than the two flags.
        - A flag that `weight` is too far from 1 for this approximation.
        """
        f = self.f
        # `fixed.normalise` doubles a weight below 1, and truncates the result to an integer p. Its
        # gain is ⌊2^(2f+7) / p⌋, which has two branches near a weight of 1:
        # - p = 2^(f+4) + d gives 2^(f+3) − ⌈d/2⌉ while d² < p, but at most 2^(f+3) − 1;
        # - p = 2^(f+5) − e gives 2^(f+2) + ⌊e/8⌋ while e² < p.
        window = f + 1 + count_window_bits(f)
        one = 1 << (2 * f + 1 - window)
        outside = (weight >> window != one) & (weight >> window != one - 1)
        # Within the window, these bits are −e below 1, and 2d or 2d + 1 from 1 on.
        excess = weight[f - 4 : window + 1].as_signed()
        below = excess[-1]
        correction = Signal(excess.shape(), reset_less=True)
        with m.If(below):
            m.d.sync += correction.eq(-excess >> 3)
        with m.Elif(excess >> 1 == 0):
            m.d.sync += correction.eq(-1)
        with m.Else():
            m.d.sync += correction.eq(-(excess >> 1) >> 1)
        return below, correction, outside
