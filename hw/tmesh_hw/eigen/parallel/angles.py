"""The gateware of `tmesh.core.tensor.golden.rotation_table`."""

from typing import Any

import numpy as np
from amaranth import C, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import MULTIPLIER_WIDTH, IntArray
from tmesh.core.tensor.golden import rotation_table as golden
from tmesh.core.tensor.golden.rotation_table import LOG_BITS, RATIOS, SINE_BITS
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.eigen.parallel.formats import SolverShapes
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays

#: The cycles of a logarithm, and from the difference of two logarithms to the table's entry.
_LOGARITHM = 3
_LOOKUP = 1 + BlockMemory.latency


class AngleUnit(wiring.Component):
    """Looks up the rotation that nearly diagonalises a Hermitian 2×2 block, one in each cycle.

    Members
    -------
    block: only its upper triangle is read
    rotation: the result, `latency` cycles later. It leaves an adder, so a register should follow.
    """

    latency = 1 + _LOGARITHM + 1 + _LOOKUP + 1

    def __init__(self, shapes: SolverShapes) -> None:
        self._fine_bits = shapes.fine_bits
        self._bias = shapes.bias
        self._entry = struct(
            larger=SINE_BITS,
            smaller=SINE_BITS,
            versine=MULTIPLIER_WIDTH,
            is_fine=shapes.rotation["is_fine"].width,
        )
        super().__init__({"block": In(shapes.block), "rotation": Out(shapes.rotation)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        gap = _delay(m, self.block[1][1][0] - self.block[0][0][0])
        re, im = (_delay(m, part - self._bias) for part in self.block[0][1])
        address, is_steep = _find_address(m, *(_take_log(m, x) for x in (gap, re, im)))
        words = self._list_words()
        table = BlockMemory(width=self._entry.size, depth=len(words), table=words)
        m.submodules.table = table
        m.d.comb += table.address.eq(_delay(m, address))

        entry = self._entry(table.value)
        swaps = _delay(m, is_steep, _LOOKUP)
        for sine, part, magnitude in (
            (self.rotation.s_re, re, Mux(swaps, entry.smaller, entry.larger)),
            (self.rotation.s_im, im, Mux(swaps, entry.larger, entry.smaller)),
        ):
            negates = _delay(m, part[-1] ^ gap[-1], _LOGARITHM + 1 + _LOOKUP)
            complement = _delay(m, magnitude ^ negates.replicate(len(sine)))
            m.d.comb += sine.eq(complement + complement[-1])
        m.d.comb += self.rotation.h.eq(_delay(m, entry.versine))
        if self._fine_bits:
            m.d.comb += self.rotation.is_fine.eq(_delay(m, entry.is_fine))
        return m

    def _list_words(self) -> list[int]:
        """Pack the table, with each ratio in the row that its two's complement names."""
        larger, _, versine = table = golden.build_table(self._fine_bits)
        is_fine = (larger < 2**SINE_BITS) & (versine < 2**MULTIPLIER_WIDTH) & (self._fine_bits > 0)
        fields = [*np.where(is_fine, table, table >> self._fine_bits), is_fine]
        words = np.tensordot([1 << field.offset for _, field in self._entry], fields, 1)
        return [int(word) for word in np.roll(words, RATIOS[0], axis=0).flat]


def _delay(m: Module, value: Value, cycles: int = 1) -> Value:
    return add_delays(m, value, cycles, reset_less=True)[-1]


def _find_address(m: Module, log_gap: Value, log_re: Value, log_im: Value) -> tuple[Value, Value]:
    """Return the table's address, and whether the imaginary part is the larger, a cycle later."""
    slope = _delay(m, log_re - log_im)
    is_steep = slope[-1]
    distance = _drop_sign(slope)[1:]
    bits = (len(golden.COLUMNS) - 1).bit_length()
    column = Mux(distance[bits:].any(), 0, _look_up(golden.COLUMNS, distance[:bits]))

    are_small = (log[LOG_BITS:].matches(*range(golden.MIN_PIVOT_LOG)) for log in (log_re, log_im))
    is_zero = _delay(m, Cat(are_small).all())
    difference = Mux(is_steep, _delay(m, log_im - log_gap), _delay(m, log_re - log_gap))
    ratio = difference[LOG_BITS - golden.RATIO_BITS :]
    is_beyond = ~ratio[-1] & ratio[RATIOS[-1].bit_length() : -1].any()
    row = Mux(is_zero, RATIOS[0] % len(RATIOS), Mux(is_beyond, RATIOS[-1], ratio[:-1]))
    return Cat(column, row), is_steep


def _take_log(m: Module, x: Value) -> Value:
    """Find the leading nibble of |x|, then its leading bit, and then the logarithm's fraction."""
    padded = Cat(C(0, LOG_BITS), 1, _drop_sign(x)[golden.IGNORED_BITS :])
    starts = range(0, len(padded) - LOG_BITS, 4)
    coarse = Signal(struct(window=LOG_BITS + 4, nibble=range(len(starts))), reset_less=True)
    for nibble, start in enumerate(starts):
        window = padded[start : start + len(coarse.window)]
        with m.If(window[LOG_BITS:].any()):
            m.d.sync += [coarse.window.eq(window), coarse.nibble.eq(nibble)]
    fine = Signal(struct(mantissa=LOG_BITS, bit=range(4)), reset_less=True)
    for bit in range(4):
        with m.If(coarse.window[LOG_BITS + bit] if bit else 1):
            m.d.sync += [fine.mantissa.eq(coarse.window[bit:]), fine.bit.eq(bit)]
    fraction = _look_up(golden.LOG_FRACTIONS, fine.mantissa)
    return _delay(m, Cat(fraction, fine.bit, _delay(m, coarse.nibble)))


def _drop_sign(x: Value) -> Value:
    return x[:-1] ^ x[-1].replicate(len(x) - 1)


def _look_up(table: IntArray, index: Value) -> Value:
    """Read a small `table` as one truth table for each bit, which synthesis keeps in LUTs."""
    planes = (table >> bit & 1 for bit in range(int(table.max()).bit_length()))
    return Cat(C.cast(Cat(plane.tolist())).bit_select(index, 1) for plane in planes)
