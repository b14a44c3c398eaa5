"""Von Neumann entropy of eigenvalues."""

from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import entropy
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.core.tensor.golden.entropy import (
    FACTOR,
    LOG_FRACTION,
    MANTISSA,
    PLACE_BITS,
    SEGMENT_BITS,
    SUM_FRACTION,
)
from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.leading_zeros import count_leading_zeros
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of

#: Matrices that may be in flight: enough for full rate even with one eigenvalue each.
_ROOM = 16


def _add_stage_registers(
    m: Module, tags: list[Any], name: str, shape: ShapeLike, first: int, last: int
) -> dict[int, Signal]:
    """Add a chain of registers that carries a value down a pipeline; return them by stage number.

    Register k is an input of stage k. The caller computes the value in stage `first`, and writes
    it to register `first` + 1. Each later stage k, up to `last`, copies it to register k + 1. The
    copy is enabled by ``tags[k].valid``, which is high while stage k holds data.
    """
    registers = {
        k: Signal(shape, name=f"{name}{k}", reset_less=True) for k in range(first + 1, last + 2)
    }
    for k in range(first + 1, last + 1):
        with m.If(tags[k].valid):
            m.d.sync += registers[k + 1].eq(registers[k])
    return registers


class Entropy(wiring.Component):
    """Computes the von Neumann entropy −Σ λ ln λ, in nats, from a matrix's eigenvalues λ.

    Each eigenvalue is first clipped to [0, 1]. Its logarithm is interpolated linearly in a table of
    64 segments. Eigenvalues are in Q(4, f+6), and the result is rounded half to even to Q(2, f).
    For eigenvalues that sum to 1, the error is at most 1e-4 nat plus half an LSB.

    The block takes one matrix every n cycles, has a latency of n + 13 cycles, and uses 2
    multipliers. Results wait in an output queue, so the pipeline never stalls.

    Parameters
    ----------
    f: fraction bits of Q(2, f), 4 to 16.
    n: eigenvalues, 1 to 4 (more could exceed 2 nat).
    carry: shape of data forwarded with the result.

    Members
    -------
    i: stream of ``{values: n × signed(f+10), carry}``
    o: stream of ``{entropy: signed(f+2), carry}``
    """

    def __init__(self, *, f: int, n: int, carry: ShapeLike = 0) -> None:
        self.format = CordicFormat(f)
        self.n = check_choice("n", n, (1, 2, 3, 4))
        self._carry = carry
        values = NamedArray(signed(self.format.width), n)
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout({"values": values, "carry": carry}))),
                "o": Out(
                    stream.Signature(data.StructLayout({"entropy": signed(f + 2), "carry": carry}))
                ),
            }
        )

    @property
    def interval(self) -> int:
        """Cycles between two inputs at full throughput: one per eigenvalue."""
        return self.n

    @property
    def latency(self) -> int:
        """The clock cycles from the input of n eigenvalues to the output of their entropy."""
        # 1 to load, 1 per eigenvalue, 11 pipeline stages, and 1 in the output queue.
        return self.n + 13

    def model(self, values: IntArray) -> IntArray:
        """Compute in software the entropy that this block outputs, bit for bit.

        `values` (..., n) are fixed-point eigenvalues. The result (...,) is in nats, in Q(2, f).
        """
        return entropy.entropy(values, self.format.f)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, fraction = self.format.f, self.format.fraction
        leaves = self.o.valid & self.o.ready
        tag = data.StructLayout({"valid": 1, "first": 1, "last": 1, "carry": self._carry})
        # Stages: 0 clips, 1 counts leading zeros, 2 removes the leading one, 3 to 5
        # interpolate the logarithm, 6 to 8 multiply, 9 and 10 shift back, 11 adds, 12 rounds.
        tags = add_delays(m, Signal(tag, name="tag"), 12)
        value = self._issue(m, tags[0], leaves)
        u, counted, mantissa = (
            Signal(width, name=name, reset_less=True)
            for name, width in (
                ("u", fraction + 1),
                ("counted", fraction + 1),
                ("mantissa", fraction),
            )
        )
        shifts = _add_stage_registers(m, tags, "shift", range(fraction + 1), 1, 9)
        is_zero = _add_stage_registers(m, tags, "is_zero", 1, 1, 8)
        _, shift = count_leading_zeros(u)
        with m.If(tags[0].valid):
            m.d.sync += u.eq(Mux(value < 0, 0, value))
            with m.If((value >= 0) & value[fraction:].any()):
                m.d.sync += u.eq(1 << fraction)
        with m.If(tags[1].valid):
            m.d.sync += [counted.eq(u), shifts[2].eq(shift), is_zero[2].eq(u == 0)]
        with m.If(tags[2].valid):
            m.d.sync += mantissa.eq((counted << shifts[2])[:fraction])

        product = self._multiply(m, platform, tags, mantissa, shifts[3])
        coarse, term, total = (
            Signal(SUM_FRACTION + bits, name=name, reset_less=True)
            for name, bits in (("coarse", 5), ("term", 2), ("total", 2))
        )
        with m.If(tags[9].valid):
            m.d.sync += coarse.eq(Mux(is_zero[9], 0, product >> (shifts[9] & 0b11100)))
        with m.If(tags[10].valid):
            m.d.sync += term.eq(coarse >> shifts[10][:2])
        with m.If(tags[11].valid):
            m.d.sync += total.eq(Mux(tags[11].first, 0, total) + term)
        arrives = tags[12].valid & tags[12].last
        self._offer(m, arrives, round_shift(total, SUM_FRACTION - f), tags[12].carry, leaves)
        return m

    def _issue(self, m: Module, tag: data.View, leaves: ValueLike) -> Value:
        """Add the input stage, which takes a matrix's eigenvalues and emits one per cycle.

        Returns the eigenvalue being emitted. The stage accepts a matrix only if the block's output
        queue will have room for its entropy.

        tag: driven here, with flags that mark the eigenvalue as valid, first or last.
        leaves: high when a result leaves the output queue, which frees a place.
        """
        n = self.n
        values = Signal(self.i.payload.shape()["values"].shape, reset_less=True)
        carry = Signal(self._carry, reset_less=True)
        remaining, room = Signal(range(n + 1)), Signal(range(_ROOM + 1), init=_ROOM)
        enters, left = self.i.valid & self.i.ready, Signal()
        m.d.comb += [
            tag.valid.eq(remaining != 0),
            tag.first.eq(remaining == n),
            tag.last.eq(remaining == 1),
            tag.carry.eq(carry),
        ]
        # Decided in the cycle before; a departure is counted a cycle later.
        m.d.sync += [
            left.eq(leaves),
            room.eq(room + left - enters),
            self.i.ready.eq((room > 1) & ((n == 1) | (~enters & (remaining <= 2)))),
        ]
        with m.If(remaining != 0):
            m.d.sync += remaining.eq(remaining - 1)
            m.d.sync += [values[k].eq(values[k + 1]) for k in range(n - 1)]
        with m.If(enters):
            m.d.sync += [
                remaining.eq(n),
                values.eq(self.i.payload["values"]),
                carry.eq(self.i.payload.carry),
            ]
        return Value.cast(values[0])

    def _multiply(
        self, m: Module, platform: Any, tags: list[Any], mantissa: Signal, shift: Signal
    ) -> Value:
        """Add the stages that compute an eigenvalue λ's entropy term, and return −λ ln λ · 2^shift.

        λ arrives in floating point, as (1 + `mantissa`) · 2^−shift with `mantissa` in [0, 1). The
        caller shifts the result right by `shift` to get −λ ln λ.
        """
        fraction = self.format.fraction
        start, rise = (Array(C(v, LOG_FRACTION) for v in t) for t in entropy.logarithms())
        doubling = Array(C(v, LOG_FRACTION + 4) for v in entropy.doublings(self.format.f))
        segment = mantissa[fraction - SEGMENT_BITS :]
        padded = Cat(C(0, SEGMENT_BITS + PLACE_BITS), mantissa)
        place = padded[fraction : fraction + PLACE_BITS]
        wide = Cat(C(0, MANTISSA), mantissa)[fraction : fraction + MANTISSA]
        above = vendor_of(platform).multiply(
            m, rise[segment][: LOG_FRACTION - SEGMENT_BITS + 1], place
        )
        entry = Signal(LOG_FRACTION, reset_less=True)
        scaled = Signal(LOG_FRACTION + 4, reset_less=True)
        difference = _add_stage_registers(m, tags, "difference", LOG_FRACTION + 4, 4, 5)
        factors = _add_stage_registers(m, tags, "factor", MANTISSA + 1, 3, 5)
        with m.If(tags[3].valid):
            m.d.sync += [
                entry.eq(start[segment]),
                scaled.eq(doubling[shift]),
                factors[4].eq(Cat(wide, 1)),
            ]
        with m.If(tags[4].valid):
            m.d.sync += difference[5].eq(scaled - entry)
        log = (difference[6] - (above >> PLACE_BITS))[LOG_FRACTION - FACTOR : LOG_FRACTION + 4]
        product = vendor_of(platform).multiply(m, factors[6], log)
        return product[MANTISSA + FACTOR - SUM_FRACTION :]

    def _offer(
        self, m: Module, arrives: ValueLike, result: ValueLike, carry: ValueLike, leaves: ValueLike
    ) -> None:
        """Add the FIFO that holds computed entropies until the output stream takes them.

        `result` and its side data `carry` are pushed when `arrives` is high. `leaves` pops an
        entry. The FIFO has room for the results of all matrices in the pipeline.
        """
        m.submodules.results = results = Memory(shape=self.o.payload.shape(), depth=_ROOM, init=[])
        write, read = results.write_port(), results.read_port(domain="comb")
        count = Signal(range(_ROOM + 1))
        m.d.comb += [
            write.en.eq(arrives),
            write.data.entropy.eq(result),
            write.data.carry.eq(carry),
            self.o.payload.eq(read.data),
        ]
        m.d.sync += [
            write.addr.eq(write.addr + arrives),
            read.addr.eq(read.addr + leaves),
            count.eq(count + arrives - leaves),
            self.o.valid.eq(arrives | Mux(leaves, count[1:].any(), count.any())),
        ]
