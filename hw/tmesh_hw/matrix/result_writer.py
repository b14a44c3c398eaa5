"""The last stage of `TwoBodyDatapath`, which collects matrix entries into complete replies."""

import itertools
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Normalise
from tmesh_hw.matrix.entrywise_mac import ORDER, UPPER, EntrywiseMac
from tmesh_hw.matrix.entrywise_partial_trace import EntrywisePartialTrace
from tmesh_hw.numbers import Complex, matrix, round_shift, saturate
from tmesh_hw.numbers.pipeline import add_delays

#: Entries of both traces, as indices of the reply, in the order in which they are rounded.
_TRACE_ENTRIES = [(2 * n + i, 2 * n + j) for n in (0, 1) for i, j in ((0, 0), (1, 1), (0, 1))]


def result_layout(f: int) -> data.StructLayout:
    """Return the layout of the matrix datapath's reply, for numbers with `f` fraction bits.

    - y: a 4×4 matrix. If the result is a pair of 2×2 matrices, they are its diagonal blocks.
    - weight: for normalised states, their common trace before normalisation; otherwise 0.
    - saturated: set if a number overflowed.
    - vanished: set if that trace was too small to divide by.
    """
    width = f + 2
    return data.StructLayout(
        {"y": matrix(4, width), "weight": signed(width), "saturated": 1, "vanished": 1}
    )


class ResultWriter(wiring.Component):
    """Builds the replies of `TwoBodyDatapath` from the results of its earlier stages.

    A result is a 4×4 matrix, a pair of partial traces, or a pair of normalised states. The first
    two kinds are rounded and clipped here, entry by entry. A Hermitian matrix arrives as its upper
    triangle, and this block fills in the lower one. Normalised states pass unchanged.

    Parameters
    ----------
    mac, traces, normalise: the blocks that produce those three kinds; they define the port layouts.

    Members
    -------
    i: Entries of a 4×4 matrix from `EntrywiseMac`. Their flag ``carry.joint`` marks the matrix as a
       final result; entries without it are ignored.
    traces: Stream of partial traces, ``{r: 2 × 2×2 Complex(2f+8), saturated: 1}``.
    states: Stream of normalised states from `Normalise`.
    o: Stream of ``{y: 4×4 Complex(f+2), weight: signed(f+2), saturated: 1, vanished: 1}``. A pair
       of 2×2 results forms the diagonal blocks of `y`. `saturated` flags an overflow. For states,
       `weight` is their trace before normalisation, and `vanished` flags a trace near zero.
    done: High when a reply with a 4×4 matrix or partial traces leaves.
    """

    def __init__(
        self, *, mac: EntrywiseMac, traces: EntrywisePartialTrace, normalise: Normalise
    ) -> None:
        self.f, self.units = mac.f, mac.units
        both = data.StructLayout({"r": traces.o.payload.shape()["r"].shape, "saturated": 1})
        super().__init__(
            {
                "i": In(mac.o.shape()),
                "traces": In(stream.Signature(both)),
                "states": In(stream.Signature(normalise.o.payload.shape())),
                "o": Out(stream.Signature(result_layout(self.f))),
                "done": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        # Which entry is in which stage.
        tag = {
            "step": range(16 // self.units),
            "direct": 1,
            "piece": range(8),
            "traced": 1,
            "mirrored": 1,
            "last": 1,
            "saturated": 1,
        }
        tags = add_delays(m, Signal(data.StructLayout(tag), name="tag"), 3)
        trace = self._read_traces(m, tags[0])
        rounded, flags = [], []
        for unit in range(self.units):
            parts, clipped = self._round(m, unit, self.traces.valid, trace, tags[2])
            rounded.append(parts)
            flags += clipped
        self._reply(m, self._keep(m, rounded, tags[3]), flags, tags[3])
        return m

    def _read_traces(self, m: Module, tag: data.View) -> data.View:
        """Add logic that serialises an input pair of 2×2 partial traces, one entry per cycle.

        Returns the signal that holds the current entry. It also drives `tag`, the control bits that
        tell later stages where an entry belongs and whether it is the last.
        """
        i, tracing = self.i, self.traces.valid
        piece, last_piece = Signal(range(len(_TRACE_ENTRIES))), len(_TRACE_ENTRIES) - 1
        with m.If(tracing):
            m.d.sync += piece.eq(Mux(piece == last_piece, 0, piece + 1))
        m.d.comb += [
            self.traces.ready.eq(piece == last_piece),
            tag.step.eq(i.step),
            tag.direct.eq(i.valid & i.carry.joint),
            tag.piece.eq(piece),
            tag.traced.eq(tracing),
            tag.mirrored.eq(tracing | i.hermitian),
            tag.last.eq(Mux(tracing, piece == last_piece, i.last)),
            tag.saturated.eq(Mux(tracing, self.traces.payload.saturated, i.saturated & i.last)),
        ]
        r = self.traces.payload.r
        entries = Array(r[p >> 1][p & 1][q & 1].as_value() for p, q in _TRACE_ENTRIES)
        return data.View(Complex(2 * self.f + 8), entries[piece])

    def _round(
        self, m: Module, unit: int, tracing: ValueLike, trace: data.View, tag: data.View
    ) -> tuple[dict[str, Signal], list[Value]]:
        """Add three pipeline stages that round and clip a complex matrix entry to Q(2, f).

        The matrix multiplier delivers several entries per cycle, and `unit` selects one of them.
        While `tracing` is high, the input is instead `trace`, an entry of a partial trace. `tag`
        describes the entry that is in the third stage: its position, and whether its matrix is
        Hermitian.

        Returns a dict with the signals ``re``, ``im`` and ``mirror``, and a list of their overflow
        flags. ``mirror`` is −im, which a Hermitian matrix needs for the entry across the diagonal.
        """
        f, units, i = self.f, self.units, self.i
        steps = range(16 // units)
        diagonal = [s for s in steps if len(set(ORDER[s * units + unit])) == 1]
        is_real = i.hermitian & Cat(i.step == s for s in diagonal).any()
        parts = {}
        for part in ("re", "im"):
            entry = round_shift(i.y[unit][part], f)
            if part == "im":
                entry = entry & ~is_real.replicate(len(entry)).as_signed()
            rounded = Signal(signed(f + 8), name=f"rounded{unit}_{part}", reset_less=True)
            later = Signal.like(rounded, name=f"later{unit}_{part}")
            m.d.sync += [rounded.eq(Mux(tracing, trace[part] >> f, entry)), later.eq(rounded)]
            parts[part] = later
        mirror = Signal(signed(f + 9), name=f"later{unit}_mirror", reset_less=True)
        m.d.sync += mirror.eq(-rounded)
        parts["mirror"] = mirror

        # Entries after the upper triangle, in its last step, are ignored.
        after_last = Cat(tag.step == s for s in steps if s * units + unit >= len(UPPER)).any()
        kept, flags = {}, []
        for name, value in parts.items():
            kept[name] = Signal(signed(f + 2), name=f"{name}{unit}", reset_less=True)
            clipped, flag = saturate(value, f + 2)
            m.d.sync += kept[name].eq(clipped)
            flag &= ~(after_last & tag.direct & tag.mirrored)
            flags.append(flag & tag.mirrored if name == "mirror" else flag)
        return kept, flags

    def _keep(self, m: Module, rounded: list[dict[str, Signal]], tag: data.View) -> data.View:
        """Collect the `rounded` entries in a 4×4 matrix of registers, and return that matrix.

        The lower triangle of a Hermitian result is filled from the upper one.
        """
        y = Signal(matrix(4, self.f + 2), name="y", reset_less=True)
        for number, (p, q) in enumerate(ORDER):
            step, unit = divmod(number, self.units)
            comes = tag.direct & (tag.step == step)
            re, im = rounded[unit]["re"], rounded[unit]["im"]
            if p > q:
                mirror_step, mirror_unit = divmod(UPPER.index((q, p)), self.units)
                comes = tag.direct & Mux(tag.mirrored, tag.step == mirror_step, tag.step == step)
                re = Mux(tag.mirrored, rounded[mirror_unit]["re"], re)
                im = Mux(tag.mirrored, rounded[mirror_unit]["mirror"], im)
            upper = min(p, q), max(p, q)
            if upper in _TRACE_ENTRIES:
                comes |= tag.traced & (tag.piece == _TRACE_ENTRIES.index(upper))
            with m.If(comes):
                m.d.sync += [y[p][q].re.eq(re), y[p][q].im.eq(im)]
        return y

    def _reply(self, m: Module, y: data.View, flags: list[Value], tag: data.View) -> None:
        """Drive the output stream with the result that is ready: a 4×4 matrix, or two 2×2 states.

        The matrix is `y`, and `flags` are the overflow bits from rounding it. The states come from
        the input stream `states`. Earlier pipeline stages ensure that both are never ready at once.
        """
        overflow, saturated, first = Signal(), Signal(), Signal(init=1)
        # Three copies, to limit fan-out: `valid` of the reply, `selected` for its diagonal blocks,
        # and `corners` for the other entries. Traces leave `corners` low.
        valid, selected, corners = (
            Signal(name=name, attrs={"keep": 1}) for name in ("valid", "selected", "corners")
        )
        m.d.sync += overflow.eq(Cat(flags).any())
        with m.If(tag.direct | tag.traced):
            m.d.sync += [
                first.eq(tag.last),
                saturated.eq(overflow | tag.saturated | (saturated & ~first)),
                valid.eq(tag.last),
                selected.eq(tag.last),
                corners.eq(tag.last & ~tag.traced),
            ]
        o, states = self.o.payload, self.states
        m.d.comb += [
            self.done.eq(valid & self.o.ready),
            self.o.valid.eq(valid | states.valid),
            states.ready.eq(self.o.ready & ~valid),
        ]
        with m.If(self.done):
            m.d.sync += [valid.eq(0), selected.eq(0), corners.eq(0)]
        for i, j in itertools.product(range(4), range(4)):
            entry, whole = o.y[i][j].as_value(), y[i][j].as_value()
            if i >> 1 == j >> 1:
                state = states.payload.states[i >> 1][i & 1][j & 1].as_value()
                m.d.comb += entry.eq(Mux(selected, whole, state))
            else:
                m.d.comb += entry.eq(whole & corners.replicate(len(whole)))
        # AND gates: synthesis turns a choice between a value and zero into a reset of many
        # registers.
        m.d.comb += [
            o.weight.eq(states.payload.weight & ~valid.replicate(self.f + 2).as_signed()),
            o.saturated.eq(Mux(valid, saturated, states.payload.saturated)),
            o.vanished.eq(states.payload.vanished & ~valid),
        ]
