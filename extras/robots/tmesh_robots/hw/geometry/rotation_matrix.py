"""The conversion of a link's quaternion to its rotation matrix."""

import itertools
from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import Pipeline, delay_pulse
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY
from tmesh_robots.hw.geometry.folding import gather, pick
from tmesh_robots.hw.geometry.formats import narrow, numbers


def _list_ports(f: int) -> dict[str, wiring.Member]:
    return {"rotation": In(numbers(f, 4)), "matrix": Out(numbers(f, 3, 3)), "overflow": Out(1)}


class RotationMatrix(wiring.Component):
    """Converts a quaternion in each cycle, like `core.geometry.golden.pauli_sweeps.to_matrices`.

    Its ten multipliers halve the memory of links, which would otherwise hold matrices.

    Members
    -------
    rotation: the quaternion (w, x, y, z) in Q(2, f)
    matrix: its matrix, `latency` cycles later
    overflow: high if `matrix` does not fit Q(2, f)
    """

    latency = MULTIPLY_LATENCY + 2

    def __init__(self, *, f: int) -> None:
        self._f = f
        super().__init__(_list_ports(f))

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        pipeline = Pipeline(m, platform)
        matrix = Signal.like(self.matrix)
        factors = itertools.combinations_with_replacement(self.rotation, 2)
        ww, wx, wy, wz, xx, xy, xz, yy, yz, zz = itertools.starmap(pipeline.multiply, factors)
        rows = [
            [(ww + xx) - (yy + zz), (xy - wz) << 1, (xz + wy) << 1],
            [(xy + wz) << 1, (ww + yy) - (xx + zz), (yz - wx) << 1],
            [(xz - wy) << 1, (yz + wx) << 1, (ww + zz) - (xx + yy)],
        ]
        rounded = [
            pipeline.register(round_shift(pipeline.register(entry), self._f))
            for entry in itertools.chain(*rows)
        ]
        result = Cat(matrix, narrow(m, itertools.chain(*matrix), rounded))
        m.d.comb += Cat(self.matrix, self.overflow).eq(pipeline.end(result, self.latency))
        return m


#: Each entry of the matrix, by rows, as the sum or difference of two sums of two products.
_ENTRIES = (
    *("ww xx - yy zz", "xy xy - wz wz", "xz xz + wy wy"),
    *("xy xy + wz wz", "ww yy - xx zz", "yz yz - wx wx"),
    *("xz xz - wy wy", "yz yz + wx wx", "ww zz - xx yy"),
)


class FoldedRotationMatrix(wiring.Component):
    """A `RotationMatrix` that computes one entry in each cycle, with four multipliers.

    `rotation` must hold for nine cycles from a pulse on `start`. The outputs then hold from
    `latency` cycles after that pulse until the next result.
    """

    _rounded = MULTIPLY_LATENCY + 3
    latency = _rounded + len(_ENTRIES)

    def __init__(self, *, f: int) -> None:
        self._f = f
        super().__init__({**_list_ports(f), "start": In(1)})

    def elaborate(self, platform: Any) -> Module:
        m, vendor = Module(), vendor_of(platform)
        age = delay_pulse(m, self.start, self.latency - 1)
        turns, terms = age[: len(_ENTRIES)], [entry.split() for entry in _ENTRIES]
        components = dict(zip("wxyz", self.rotation, strict=True))

        def multiply(place: int) -> Value:
            a, b = (pick(turns, (components[t[place][side]] for t in terms)) for side in range(2))
            return vendor.multiply(m, *a, *b)

        left, right = (vendor.delay_line(m, multiply(n) + multiply(n + 1), 1) for n in (0, 3))
        subtracts = Cat(age[MULTIPLY_LATENCY + 1 + n] for n, t in enumerate(terms) if t[2] == "-")
        total = vendor.add_subtract(m, Cat(left, left[-1]).as_signed(), right, subtracts.any())
        rounded = vendor.delay_line(m, round_shift(vendor.delay_line(m, total, 1), self._f), 1)
        entry, flag = Signal(numbers(self._f, 1)), Signal(NamedArray(1, 1))
        m.d.comb += [
            flag.eq(narrow(m, entry, [rounded])),
            self.matrix.eq(gather(m, age[self._rounded :], entry).as_value()),
            self.overflow.eq(gather(m, age[self._rounded :], flag).as_value().any()),
        ]
        return m
