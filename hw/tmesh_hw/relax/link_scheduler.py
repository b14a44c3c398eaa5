"""The memory of links, and the order of a sweep."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.relax_records import MIN_LINK_CYCLES
from tmesh_hw.blocks.deep_memory import DeepMemory
from tmesh_hw.relax.formats import ROW_BITS, SWEEP, assign, link_layout, struct
from tmesh_hw.relax.row_feed import ROW_ORDER
from tmesh_hw.relax.slot_numbers import count_lanes, to_body


def issued_layout(config: CoreConfig) -> data.StructLayout:
    """Return a link with two flags: it is not skipped (`live`), and it ends the sweep (`final`)."""
    return struct(**link_layout(config).members, live=1, final=1)


class LinkScheduler(wiring.Component):
    """Issues the links of a sweep one after another, and orders their rows.

    A link takes a cycle for each row, but at least one for each lane, and `MIN_LINK_CYCLES`. Its
    rows fill its last cycles, so that the sums of two links never meet in the lanes.

    Members
    -------
    write: ``{address, value, valid: 1}``; see `link_layout`
    sweep: the running sweep
    starts: a pulse that starts it
    may_issue: while low, no further link begins
    link, issues: the current link, see `issued_layout`, and a pulse in its first cycle
    order: a `ROW_ORDER` for each cycle, one cycle late
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._config = config
        write = struct(address=range(config.relax_links), value=link_layout(config), valid=1)
        super().__init__(
            {
                "write": In(write),
                "sweep": In(SWEEP),
                "starts": In(1),
                "may_issue": In(1),
                "link": Out(issued_layout(config)),
                "issues": Out(1),
                "order": Out(ROW_ORDER),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, config, link, sweep = Module(), self._config, self.link, self.sweep
        layout = link_layout(config)
        m.submodules.links = links = DeepMemory(width=layout.size, depth=config.relax_links)
        address, following = Signal(range(config.relax_links)), layout(links.value)
        m.d.comb += [links.write.eq(self.write.as_value()), links.address.eq(address)]

        # All this settles within the shortest link.
        last_body, least = Signal(range(config.relax_bodies)), Signal(ROW_BITS)
        checks, last_cycle = Signal(6), Signal(ROW_BITS)
        is_live, is_short, is_final = Signal(), Signal(), Signal()
        pairs = following.ends, following.radios
        m.d.sync += [
            last_body.eq(to_body(config, sweep, sweep.last_slot)),
            least.eq(count_lanes(config, sweep) - 1 | MIN_LINK_CYCLES - 1),
            checks.eq(Cat(Cat(a != b, a <= last_body, b <= last_body) for a, b in pairs)),
            is_live.eq(checks.all()),
            is_short.eq(following.last_row < least),
            last_cycle.eq(Mux(is_short, least, following.last_row)),
            is_final.eq(address == sweep.last_link),
        ]

        left, is_due, is_pending, is_running = Signal(ROW_BITS), Signal(init=1), Signal(), Signal()
        m.d.sync += self.issues.eq(0)
        with m.If(self.starts):
            m.d.sync += [
                address.eq(0),
                left.eq(MIN_LINK_CYCLES - 1),
                is_due.eq(0),
                is_pending.eq(1),
            ]
        with m.Elif(~is_due):
            m.d.sync += [left.eq(left - 1), is_due.eq(left == 1)]
        with m.Elif(is_pending & self.may_issue):
            m.d.sync += [*assign(link, following), link.live.eq(is_live), link.final.eq(is_final)]
            m.d.sync += [address.eq(address + 1), left.eq(last_cycle), is_due.eq(0)]
            m.d.sync += [self.issues.eq(1), is_running.eq(1), is_pending.eq(~is_final)]
        with m.Else():
            m.d.sync += is_running.eq(0)
        m.d.sync += [
            *assign(self.order, link),
            self.order.renews.eq(is_running & link.renew & (left == link.last_row)),
            self.order.last.eq(is_running & is_due),
            self.order.valid.eq(is_running & (left <= link.last_row)),
        ]
        return m
