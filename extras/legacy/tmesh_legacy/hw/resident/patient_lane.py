"""A lane that combines Bloch vectors (`PauliLane`), wrapped so that its streams can stall."""

from typing import Any

from amaranth import Module, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray
from tmesh_hw.blocks import Queue
from tmesh_legacy.hw.resident.pauli_lane import PauliLane


class PatientLane(wiring.Component):
    """A `PauliLane`, which combines two Bloch vectors, wrapped so that its output can stall.

    It is meant for use in other designs. A pair of vectors is accepted only if the output queue
    will have room for the result. An input that loads a coefficient of the lane's operator waits
    until the pipeline is empty.
    """

    #: Cycles between vectors.
    interval = 1

    def __init__(self, *, f: int) -> None:
        self.f, self._lane = f, PauliLane(f=f)
        command, result = (port.payload.shape() for port in (self._lane.i, self._lane.o))
        self._results = Queue(result, depth=64)
        super().__init__({"i": In(stream.Signature(command)), "o": Out(stream.Signature(result))})

    @property
    def latency(self) -> int:
        """Cycles from input to result: the lane's latency plus the output queue's."""
        return self._lane.latency + self._results.latency

    @staticmethod
    def has_result(operand: data.View) -> Value:
        """Return a bit that is high if the lane will output a result for the input `operand`.

        An input is either a pair of Bloch vectors to combine, or a coefficient to load into the
        lane's operator. Only a pair of vectors gives a result.
        """
        return ~operand.load

    def model(self, c: IntArray, own: IntArray, other: IntArray) -> tuple[IntArray, BoolArray]:
        """Combine the Bloch vectors `own` and `other` (m, 3), with exactly the hardware's rounding.

        `c` (3, 4, 4) holds the integer coefficients of the two-qubit operator to apply. Returns the
        new values of `own` (m, 3), and an overflow flag for each.
        """
        return self._lane.model(c, own, other)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.lane, m.submodules.results = lane, results = self._lane, self._results
        wiring.connect(m, results.o, wiring.flipped(self.o))
        # The queue holds one less than its depth, and its `ready` falls one entry earlier.
        max_owed = results.depth - 2
        owed, inside = Signal(range(max_owed + 1)), Signal(range(self._lane.latency + 1))
        enters, leaves = Signal(), self.o.valid & self.o.ready
        load = self.i.payload.load
        m.d.comb += [
            self.i.ready.eq((load & (inside == 0)) | (~load & (owed != max_owed))),
            lane.i.payload.eq(self.i.payload),
            lane.i.valid.eq(self.i.valid & self.i.ready),
            enters.eq(lane.i.valid & ~load),
            results.i.payload.eq(lane.o.payload),
            results.i.valid.eq(lane.o.valid),
        ]
        m.d.sync += owed.eq(owed + enters - leaves)
        with m.If(enters):
            m.d.sync += inside.eq(lane.latency)
        with m.Elif(inside != 0):
            m.d.sync += inside.eq(inside - 1)
        return m
