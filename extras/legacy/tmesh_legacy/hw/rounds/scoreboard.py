"""A scoreboard that keeps a command from reading a state before an earlier one has written it."""

import operator
from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import place_layout


class Scoreboard(wiring.Component):
    """Tells whether a state may be read, or whether an earlier command has yet to write it.

    Commands claim the addresses that they will write, and release them in the same order. Before a
    read, the caller puts the address on `place` and raises `compares`. From the next cycle on,
    `conflict` is high until all earlier claims of that address are released.

    Parameters
    ----------
    rows: the number of rows in each memory bank of states.
    claims: the capacity, in claimed addresses. The input port `claims` only shares its name.

    Members
    -------
    place: a state's address
    compares: input bit; compare `place` with all claims in this cycle
    claims: input bit; claim `place` in this cycle
    conflict: the address that was last compared is still claimed
    room: another address may be claimed
    release: input bit; release the oldest claim, because its state is written
    """

    def __init__(self, *, rows: int, claims: int) -> None:
        if operator.index(claims) < 1:
            raise InvalidInput(f"claims must be at least 1, not {claims!r}")
        self.count = claims
        super().__init__(
            {
                "place": In(place_layout(rows)),
                "compares": In(1),
                "claims": In(1),
                "conflict": Out(1),
                "room": Out(1),
                "release": In(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        places = [
            Signal(self.place.shape(), name=f"place{k}", reset_less=True) for k in range(self.count)
        ]
        claimed, compared, released = (
            Signal(self.count, name=name) for name in ("claimed", "compared", "released")
        )
        # The slots of the next claim and of the next release.
        into, out_of = (Signal(self.count, name=n, init=1) for n in ("into", "out_of"))
        takes, frees = (
            slot & happens.replicate(self.count)
            for slot, happens in ((into, self.claims), (out_of, self.release))
        )
        m.d.comb += [
            self.conflict.eq((compared & claimed).any()),
            self.room.eq(~(claimed & into).any()),
        ]
        # A state can be read two cycles after it is written.
        m.d.sync += [released.eq(frees), claimed.eq((claimed & ~released) | takes)]
        with m.If(self.compares):
            m.d.sync += compared.eq(Cat(place == self.place for place in places) & claimed)
        for k, place in enumerate(places):
            with m.If(takes[k]):
                m.d.sync += place.eq(self.place)
        for slot, moves in ((into, self.claims), (out_of, self.release)):
            with m.If(moves):
                m.d.sync += slot.eq(slot.rotate_left(1))
        return m
