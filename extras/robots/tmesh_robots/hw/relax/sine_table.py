"""The sine and cosine of an angle, from a table."""

from typing import Any

import numpy as np
from amaranth import Array, Cat, Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_robots.hw.relax.formats import TURN
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS, SINE_BITS, cosine, sine

#: The steps of an eighth of a turn, and the bits of the angles that share one coarse value.
_OCTANT, _FINE_BITS = 1 << ANGLE_BITS - 3, 6

#: The bits by which a value exceeds its coarse value.
_REST_BITS = 9


class SineTable(wiring.Component):
    """Gives `tmesh_robots.relax.golden.logarithms.sine` and `cosine` of one angle in each cycle.

    Members
    -------
    i: the angle
    o: its `TURN`, `latency` cycles later

    Numerics
    --------
    A turn has 2¹⁴ angles. Both results have 14 fraction bits, and hold ±1 without overflow.
    Measured over all angles: they are within 1.5 · 2⁻¹⁴.

    Resources
    ---------
    By symmetry, an eighth of a turn suffices. LUTs hold a coarse value for each 64 angles, and
    2 block RAMs the rest.
    """

    latency = BlockMemory.latency + 4

    def __init__(self) -> None:
        super().__init__({"i": In(ANGLE_BITS), "o": Out(TURN)})

    def elaborate(self, platform: Any) -> Module:
        m, angles = Module(), np.arange(_OCTANT)
        values = np.array([sine(angles), cosine(angles)]).reshape(2, -1, 1 << _FINE_BITS)
        coarse = values.min(axis=2)
        low, high = (values - coarse[..., None]).reshape(2, -1)
        table = (low | high << _REST_BITS).tolist()
        m.submodules.rests = rests = BlockMemory(width=2 * _REST_BITS, depth=_OCTANT, table=table)

        # The angle to the nearer axis. The diagonal lies just beyond the table.
        within, octant = self.i[:-2], self.i[-3:]
        index = Signal(range(_OCTANT), reset_less=True)
        is_diagonal = within == _OCTANT
        m.d.sync += index.eq(Mux(octant[0], -within, within))
        m.d.comb += rests.address.eq(index)
        group = add_delays(m, index[_FINE_BITS:], 1, reset_less=True)[-1]
        magnitudes = [Signal(SINE_BITS + 1, name=n, reset_less=True) for n in ("near", "far")]
        diagonal = add_delays(m, is_diagonal, 3, reset_less=True)[-1]
        for n, magnitude in enumerate(magnitudes):
            base = Signal(SINE_BITS + 1, reset_less=True)
            m.d.sync += base.eq(Array(coarse[n].tolist())[group])
            total = base + rests.value.word_select(n, _REST_BITS)
            m.d.sync += magnitude.eq(Mux(diagonal, int(sine(np.array(_OCTANT))), total))

        flags = Cat(octant[0] ^ octant[1], octant[2], octant[1] ^ octant[2])
        *_, early, late = add_delays(m, flags, 5, reset_less=True)
        for n, output in enumerate((self.o.sin, self.o.cos)):
            chosen = Signal(SINE_BITS + 1, reset_less=True)
            value = Signal(output.shape(), reset_less=True)
            m.d.sync += [
                chosen.eq(Mux(early[0], magnitudes[1 - n], magnitudes[n])),
                value.eq(Mux(late[1 + n], -chosen, chosen)),
            ]
            m.d.comb += output.eq(value)
        return m
