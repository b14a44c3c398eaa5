"""The eigensolver's ring: a pipeline that matrices loop through, once per Jacobi step."""

import itertools
from typing import Any

from amaranth import C, Module, Mux, Signal, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden import jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks.cordic import Cordic
from tmesh_hw.numbers import matrix
from tmesh_legacy.hw.ring.jacobi_step import JacobiStep, Key
from tmesh_legacy.hw.ring.ring_control import RingControl
from tmesh_legacy.hw.ring.ring_timing import RingTiming
from tmesh_legacy.hw.ring.schedule import Schedule
from tmesh_legacy.hw.ring.timeline import Timeline, Word


class JacobiRing(wiring.Component):
    """Diagonalises Hermitian n×n matrices like `golden.jacobi`, with unsorted eigenvalues.

    It is a pipeline for one Jacobi step whose output feeds its input, so a matrix loops until it is
    done. The pipeline never stalls, so the caller must have room for each result. ``i.ready`` is
    high only in the cycle in which the offered matrix enters. That matrix's result is valid for one
    cycle, after a delay in cycles that the method ``self.timing.latency`` returns.

    Parameters
    ----------
    f: fraction bits of the input, which is in Q(2, f).
    n: rows of a matrix: 2, 4 or 8.
    units: the number of CORDIC units.
    iterative: use an iterative CORDIC instead of a pipelined one, for one matrix at a time.
    vectors: build the logic for eigenvectors.
    compact: omit the registers that one matrix at a time does not need. It requires `iterative`.

    Members
    -------
    i: stream of ``{x: n×n Complex(f+2), small: 1, vectors: 1}``. With `small`, only the top left
       2×2 block of x is used. With `vectors` low, the eigenvectors may be skipped.
    o: ``{values: n signed, vectors: n×n Complex, saturated: 1, small: 1}``; the eigenvectors are
       columns
    o_valid: `o` holds a result
    """

    def __init__(
        self, *, f: int, n: int, units: int, iterative: bool, vectors: bool, compact: bool = False
    ) -> None:
        self.n, self.f, self.vectors, self._compact = n, f, vectors, compact
        self.format = CordicFormat(f)
        self._cordics = [Cordic(f=f, iterative=iterative) for _ in range(units)]
        # An operand is a sum, so a register precedes the unit. With eigenvectors there are many
        # operands, and selecting one takes two cycles, which a 4×4 step can spare.
        self._chosen_late = vectors and not iterative
        latency = 1 + self._chosen_late + self._cordics[0].latency
        occupancy = latency if iterative else 1
        self.timing = RingTiming(Schedule(n, vectors, units, latency, occupancy))
        #: The cycle of the interval in which the ring starts after reset.
        self.first = 0
        width = self.format.width
        operand = data.StructLayout({"x": matrix(n, f + 2), "small": 1, "vectors": 1})
        result = {"values": data.ArrayLayout(signed(width), n)}
        if vectors:
            result["vectors"] = matrix(n, width)
        self.result = data.StructLayout({**result, "saturated": 1, "small": 1})
        super().__init__(
            {
                "i": In(stream.Signature(operand)),
                "o": Out(self.result),
                "o_valid": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        timing = self.timing
        line = Timeline(
            m,
            timing.schedule.interval,
            timing.in_flight + 1,
            jumps=timing.iterative,
            first=self.first,
        )
        for u, unit in enumerate(self._cordics):
            m.submodules[f"cordic{u}"] = unit
        control = RingControl(m, self.i, timing, line)
        m.d.sync += self.o_valid.eq(control.leaves)
        words, around = self._add_words(m, line, control)
        step = JacobiStep(timing.schedule, self.format, line, control, words)
        step.operate(
            m, platform, self._cordics, chosen_late=self._chosen_late, compact=self._compact
        )
        after = step.after(m)

        places = jacobi.order(self.n)
        for (name, i, j), value in around.items():
            if name.startswith("vector"):
                m.d.comb += value.eq(after[name, i, places[j]])
            else:
                a, b = places[i], places[j]
                entry = after[name, min(a, b), max(a, b)]
                m.d.comb += value.eq(~entry if name == "im" and a > b else entry)
        result = Signal(self.result, reset_less=True)
        m.d.comb += self.o.eq(result)
        with m.If(line.end):
            m.d.sync += [
                result.saturated.eq(control.ending.saturated | control.saturated),
                result.small.eq(control.ending.small),
            ]
            for (name, i, j), value in around.items():
                if name == "re" and i == j:
                    m.d.sync += result["values"][i].eq(value)
                elif name.startswith("vector"):
                    m.d.sync += result.vectors[i][j][name.removeprefix("vector_")].eq(value)
        return m

    def _add_words(
        self, m: Module, line: Timeline, control: RingControl
    ) -> tuple[dict[Key, Word], dict[Key, Signal]]:
        """Add the registers that hold a matrix and its eigenvectors at the start of a Jacobi step.

        They load either a new input matrix or the result of the previous step. Return two dicts by
        matrix entry: the registers, and the signals that the caller must drive with that result.
        """
        n, scale, x = self.n, self.format.fraction - self.f, control.command.x
        entries: dict[Key, Any] = {("re", i, i): x[i][i].re << scale for i in range(n)}
        for i, j in itertools.combinations(range(n), 2):
            entries["re", i, j], entries["im", i, j] = x[i][j].re << scale, x[i][j].im << scale
        if self.vectors:
            for i, j in itertools.product(range(n), range(n)):
                entries["vector_re", i, j] = C(
                    int(i == j) << self.format.fraction, signed(self.format.width)
                )
                entries["vector_im", i, j] = C(0)
        words: dict[Key, Word] = {}
        around: dict[Key, Signal] = {}
        enters: Any = control.entering
        for number, (key, entry) in enumerate(entries.items()):
            name, shape = "_".join(map(str, key)), signed(self.format.width)
            register = Signal(shape, name=name, reset_less=True)
            around[key] = Signal(shape, name=f"around_{name}")
            if not self.timing.iterative and number % line.SHARED == 0:
                # One register for a few words, to limit fan-out.
                enters = Signal(name="enters", attrs={"keep": 1})
                m.d.sync += enters.eq(control.accepted)
            with m.If(line.end):
                m.d.sync += register.eq(Mux(enters, entry.as_signed(), around[key]))
            words[key] = line.hold(register) if self._compact else line.word(register, 0)
        return words, around
