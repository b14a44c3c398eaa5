"""A CORDIC unit, pipelined or iterative, that rotates vectors or finds their length and angle."""

import functools
from collections.abc import Callable
from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import cordic
from tmesh.core.tensor.golden.cordic import GUARD, HALF, CordicFormat, WideCordicFormat
from tmesh.support import checks
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.vendor import vendor_of


def count_stages(fmt: CordicFormat) -> int:
    """Count the cycles of an operation of a `Cordic`.

    Two cycles load the input and bring it into the range in which CORDIC converges. Each CORDIC
    iteration then takes one cycle, and the final correction of the vector's length takes three,
    or four in a wide format.
    """
    return 2 + fmt.iterations + _count_levels(fmt)


def _count_levels(fmt: CordicFormat) -> int:
    """Count the levels of the tree of adders that corrects the length."""
    return (len(fmt.compensation) - 1).bit_length()


class Cordic(wiring.Component):
    """A CORDIC unit: rotates a vector (x, y) by the angle z, or finds its length and angle.

    Angles are in half turns, so 1 means 180°. With ``i.vectoring`` low, the output is the input
    vector rotated by ``i.z``, which may be any angle. With it high, ``o.x`` is the vector's length
    with the sign of x, and ``o.z`` is the angle atan(y/x). The CORDIC gain is compensated in both
    modes.

    Coordinates are in Q(4, f+6), and angles in Q(1, f+8). The vector must be shorter than 4.8, or
    the result wraps. Up to a length of 2, a rotated coordinate is off by at most 0.95 LSB of
    Q(2, f), and a length by 0.2 LSB.

    The latency is f + 8 cycles. The unit takes one operation per cycle, or one at a time if it is
    iterative. It uses no multipliers.

    Parameters
    ----------
    f: fraction bits of the datapath's Q(2, f), 4 to 16.
    iterative: one stage used again and again, instead of a stage for each micro-rotation.

    Members
    -------
    i: stream of ``{x, y: signed(f+10), z: signed(f+9), vectoring: 1}``
    o: stream of ``{x, y: signed(f+10), z: signed(f+9)}``
    """

    _FORMAT = CordicFormat

    def __init__(self, *, f: int, iterative: bool = False) -> None:
        self.format = self._FORMAT(f)
        self.iterative = checks.flag("iterative", iterative)
        self._words = {"x": signed(self.format.width), "y": signed(self.format.width)}
        self._words["z"] = signed(self.format.angle + 1)
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout({**self._words, "vectoring": 1}))),
                "o": Out(stream.Signature(data.StructLayout(self._words))),
            }
        )

    @property
    def latency(self) -> int:
        """The clock cycles from input to result."""
        return count_stages(self.format)

    @property
    def interval(self) -> int:
        """Cycles between operations."""
        return self.latency if self.iterative else 1

    def model(
        self, x: IntArray, y: IntArray, z: IntArray, vectoring: bool
    ) -> tuple[IntArray, IntArray, IntArray]:
        """Return the integers x, y and z that the hardware outputs for these inputs."""
        return cordic.transform(x, y, z, vectoring, self.format)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        if self.iterative:
            self._add_iteration(m, platform)
        else:
            self._add_pipeline(m, platform)
        return m

    def _create_state(self, name: str) -> data.View:
        flags = {"vectoring": 1, "negative": 1, "positive": len(self._words)}
        layout = data.StructLayout({**self._words, **flags})
        # Kept: equal bits of `positive` would be merged again.
        return Signal(layout, name=name, reset_less=True, attrs={"keep": 1})

    def _read_input(self) -> dict[str, Any]:
        """Return the input's fields by name, plus a flag `negative`.

        The flag marks an input outside the range in which CORDIC converges: a vector with x < 0, or
        a rotation beyond ±90°. The next stage turns such an input by 180°.
        """
        i, top = self.i.payload, self.format.angle
        negative = Mux(i.vectoring, i.x[-1], i.z[top] ^ i.z[top - 1])
        words = {"x": i.x, "y": i.y, "z": i.z}
        return {**words, "vectoring": i.vectoring, "negative": negative}

    def _fold(self, state: data.View) -> dict[str, Any]:
        """Bring an input into the range in which CORDIC converges, by turning it 180° if needed.

        Finding a vector's angle converges only for x ≥ 0, and rotating a vector only for angles
        within ±90°. Returns the vector (x, y), the angle z and the control flags, by name.
        """
        top, negative = self.format.angle, state.negative
        flip = negative.replicate(self.format.width)
        positive = Mux(state.vectoring, state.y[-1] ^ negative, ~(state.z[top] ^ negative))
        return {
            "x": state.x ^ flip,
            "y": state.y ^ flip,
            "z": Mux(state.vectoring, 0, Cat(state.z[:top], state.z[top] ^ negative)),
            "vectoring": state.vectoring,
            "negative": negative,
            "positive": positive.replicate(len(self._words)),
        }

    @staticmethod
    def _micro_rotate(
        m: Module, state: data.View, shift: Callable[[Value], Value], angle: Value, platform: Any
    ) -> dict[str, Any]:
        """Build one CORDIC iteration, which turns the vector (x, y) in `state` by ±`angle`.

        `shift` divides a word by 2^n, and `angle` is the fixed-point value of atan(2^−n). Returns
        the next state's fields by name: x, y, the angle accumulator z, and the control flags.
        """
        x_sign, y_sign, z_sign = state.positive
        vendor = vendor_of(platform)
        # The highest bit that a shift drops becomes a carry: rounding costs no cell.
        x, y = (shift(Cat(C(0, 1), word).as_signed()) for word in (state.x, state.y))
        turned_y = vendor.add_subtract(m, state.y, x[1:], y_sign, half=x[0], inverted=True)
        z = vendor.add_subtract(m, state.z, Cat(angle, C(0, 1)), z_sign)
        return {
            "x": vendor.add_subtract(m, state.x, y[1:], x_sign, half=y[0]),
            "y": turned_y,
            "z": z,
            "vectoring": state.vectoring,
            "negative": state.negative,
            # The next iteration's direction: a copy for each of the three adders, to limit fan-out.
            "positive": Mux(state.vectoring, turned_y[-1], ~z[-1]).replicate(len(state.positive)),
        }

    def _compensate_gain(self, m: Module, state: data.View, advance: ValueLike) -> Value:
        """Add the pipeline stages that undo the growth of a vector during the CORDIC iterations.

        They multiply x and y of `state` by the inverse of the CORDIC gain, with shifts and adders.
        Returns the scaled x and y, and the angle z delayed to match.
        """
        o = Signal(data.StructLayout(self._words), reset_less=True)
        wide = self.format.width + GUARD
        z, negative = state.z, state.vectoring & state.negative
        terms = {}
        for word in ("x", "y"):
            scaled = Cat(C(0, GUARD), state[word]).as_signed()
            shifted = [(sign, scaled >> shift) for sign, shift in self.format.compensation]
            # The low bits of the largest term are zero: half an LSB for rounding fits there.
            largest = shifted[0][1] >> (GUARD - 1)
            shifted[0] = (1, Cat(C(HALF, GUARD - 1), largest).as_signed())
            terms[word] = shifted
        for level in range(_count_levels(self.format)):
            last = level == _count_levels(self.format) - 1
            for word, values in terms.items():
                sums = []
                if len(values) % 2:
                    values.append((values[-1][0], C(0, signed(1))))
                for n, ((s, a), (t, b)) in enumerate(zip(values[::2], values[1::2], strict=True)):
                    # A pair of negative terms is subtracted later, as a whole.
                    total = a + b if s == t else (a - b if s > t else b - a)
                    sign = -1 if s == t == -1 else 1
                    if last:
                        flip = negative & (word == "x")
                        rounded = (total if sign > 0 else -total) >> GUARD
                        flipped = rounded ^ Mux(flip, -1, 0)
                        with m.If(advance):
                            m.d.sync += o[word].eq(flipped)
                        continue
                    register = Signal(signed(wide), name=f"sum_{word}{level}_{n}", reset_less=True)
                    with m.If(advance):
                        m.d.sync += register.eq(total)
                    sums.append((sign, register))
                terms[word] = sums
            after_z = o.z if last else Signal.like(z, name=f"z_{level}", reset_less=True)
            after = Signal(name=f"negative_{level}", reset_less=True)
            with m.If(advance):
                m.d.sync += [after_z.eq(z), after.eq(negative)]
            z, negative = after_z, after
        return o

    def _add_pipeline(self, m: Module, platform: Any) -> None:
        advance = Signal()
        valid = Signal(self.latency)
        m.d.comb += [
            advance.eq(~self.o.valid | self.o.ready),
            self.i.ready.eq(advance),
            self.o.valid.eq(valid[-1]),
        ]
        taken, state = self._create_state("taken"), self._create_state("folded")
        with m.If(advance):
            m.d.sync += valid.eq((valid << 1) | self.i.valid)
            m.d.sync += [taken[name].eq(value) for name, value in self._read_input().items()]
            m.d.sync += [state[name].eq(value) for name, value in self._fold(taken).items()]
        for n, angle in enumerate(self.format.angles):
            after = self._create_state(f"turned{n}")
            shift = functools.partial(Value.__rshift__, other=n)
            turned = self._micro_rotate(m, state, shift, C(angle, self.format.angle), platform)
            with m.If(advance):
                m.d.sync += [after[name].eq(value) for name, value in turned.items()]
            state = after
        m.d.comb += self.o.payload.eq(self._compensate_gain(m, state, advance))

    def _add_iteration(self, m: Module, platform: Any) -> None:
        # The operation's cycle, one-hot: a shift by a binary count takes twice the logic levels.
        cycle = Signal(self.latency)
        turns = cycle[1 : 1 + self.format.iterations]
        is_turning = Signal()
        busy = Signal()
        state = self._create_state("state")
        m.d.comb += [
            self.o.valid.eq(cycle[-1]),
            self.i.ready.eq(~busy | (self.o.valid & self.o.ready)),
            self.o.payload.eq(self._compensate_gain(m, state, ~self.o.valid)),
        ]

        def shift(word: Value) -> Value:
            return onehot_mux(turns, [word >> n for n in range(len(turns))]).as_signed()

        angle = onehot_mux(turns, [C(angle, self.format.angle) for angle in self.format.angles])
        m.d.sync += cycle.eq(Cat(self.i.valid & self.i.ready, cycle))
        with m.If(self.o.valid & ~self.o.ready):
            m.d.sync += cycle[-1].eq(1)
        m.d.sync += is_turning.eq(cycle[0] | (is_turning & ~turns[-1]))
        with m.If(cycle[0]):
            m.d.sync += [state[name].eq(value) for name, value in self._fold(state).items()]
        with m.Elif(is_turning):
            turned = self._micro_rotate(m, state, shift, angle, platform)
            m.d.sync += [state[name].eq(value) for name, value in turned.items()]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += busy.eq(0)
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += busy.eq(1)
            m.d.sync += [state[name].eq(value) for name, value in self._read_input().items()]


class WideCordic(Cordic):
    """A `Cordic` that also takes the formats beyond 16 fraction bits of `WideCordicFormat`."""

    _FORMAT = WideCordicFormat
