"""The queue in which the losses of READ_LOSSES wait for the host."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import NamedArray, struct
from tmesh_robots.hw.relax.formats import LOSS, count_cluster_lanes

#: The links that the queue has room for, and how many may be owed when a further one may begin.
_LINKS, _MAX_OWED = 16, 11


class LossQueue(wiring.Component):
    """Takes a loss from all clusters at once, and gives them one by one.

    The lanes cannot stall, so a link begins only if its losses will find room.

    Members
    -------
    promises: a pulse for each link that is issued
    may_issue: low if too many are owed
    i: ``{values, valid: 1}``, with a loss from each cluster
    has_room: while low, no further loss leaves
    o: ``{value, valid: 1}``, at most every other cycle
    is_paid: high once all promised losses have left

    Resources
    ---------
    One `Queue`, with 16 losses for each lane.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._lanes, self._cluster_lanes = config.relax_lanes, count_cluster_lanes(config)
        values = NamedArray(LOSS, self._lanes // self._cluster_lanes)
        super().__init__(
            {
                "promises": In(1),
                "may_issue": Out(1),
                "i": In(struct(values=values, valid=1)),
                "has_room": In(1),
                "o": Out(struct(value=LOSS, valid=1)),
                "is_paid": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, values = Module(), self.i["values"]
        m.submodules.queue = queue = Queue(values.shape(), depth=_LINKS * self._cluster_lanes)
        owed = Signal(range(_LINKS * self._lanes))
        cluster = Signal(range(len(values)))
        pays = Signal()
        m.d.comb += [
            queue.i.payload.eq(values),
            queue.i.valid.eq(self.i.valid),
            queue.o.ready.eq(pays & cluster.all()),
        ]
        m.d.sync += [
            pays.eq(queue.o.valid & self.has_room & ~pays),
            cluster.eq(cluster + pays),
            owed.eq(owed + Mux(self.promises, self._lanes, 0) - pays),
            self.may_issue.eq(owed <= _MAX_OWED * self._lanes),
            self.is_paid.eq(owed == 0),
            self.o.value.eq(queue.o.payload[cluster]),
            self.o.valid.eq(pays),
        ]
        return m
