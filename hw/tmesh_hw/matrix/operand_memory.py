"""Small LUT memories that give each multiplier its own copy of the matrix entries it needs."""

import itertools
from typing import Any

from amaranth import C, Cat, Module
from amaranth.lib import data, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out


class OperandMemory(wiring.Component):
    """Stores 4×4 matrices so that all multipliers of `EntrywiseMac` can read them at once.

    The multipliers form groups, called units, and each unit computes an inner product of four
    terms. Every multiplier gets a separate small memory, with only the entries for its terms.

    Parameters
    ----------
    shape: shape of a matrix entry.
    units: groups of multipliers.
    lanes: multipliers per unit, 1, 2 or 4.
    slots: matrices stored.
    loads: entries written per cycle.

    Members
    -------
    write: ``{entries: loads × shape, place, valid: 1}``. Writes `loads` consecutive entries, from
       entry number `place` · `loads` on.
    address: each unit's read address. From the highest bits down, it selects a matrix, a row, and
       a group of `lanes` entries in that row.
    value: the entry for each multiplier of each unit, read combinationally
    """

    def __init__(
        self, *, shape: data.Layout, units: int, lanes: int, slots: int, loads: int
    ) -> None:
        self.units, self.lanes, self.loads = units, lanes, loads
        self._depth = 16 * slots // lanes
        self._shape = shape
        write = {
            "entries": data.ArrayLayout(shape, loads),
            "place": range(16 * slots // loads),
            "valid": 1,
        }
        super().__init__(
            {
                "write": In(data.StructLayout(write)),
                "address": In(data.ArrayLayout(range(self._depth), units)),
                "value": Out(data.ArrayLayout(data.ArrayLayout(shape, lanes), units)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        write, skipped = self.write, (self.loads - 1).bit_length()
        place = Cat(C(0, skipped), write.place) if skipped else write.place
        lane_bits = (self.lanes - 1).bit_length()
        for unit, lane in itertools.product(range(self.units), range(self.lanes)):
            memory = Memory(
                shape=self._shape.size,
                depth=self._depth,
                init=[],
                attrs={"ram_style": "distributed"},
            )
            m.submodules[f"memory{unit}_{lane}"] = memory
            port, read = memory.write_port(), memory.read_port(domain="comb")
            # The lanes take the entries in turn.
            hit = place[skipped:lane_bits] == lane // self.loads
            m.d.comb += [
                port.addr.eq(place[lane_bits:]),
                port.data.eq(write.entries[lane % self.loads].as_value()),
                port.en.eq(write.valid & hit if self.loads < self.lanes else write.valid),
                read.addr.eq(self.address[unit]),
                self.value[unit][lane].as_value().eq(read.data),
            ]
        return m
