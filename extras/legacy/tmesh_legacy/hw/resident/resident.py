"""The on-chip memory of Bloch vectors, and the lanes that combine them."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.layouts import place_layout, slot_layout
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.resident.interlock import Interlock
from tmesh_legacy.hw.resident.pauli_lane import PauliLane

#: Cycles from a write to a read of it, while idle. Long wires delay both alike.
WRITE_LATENCY = 2


def long_wires(lanes: int) -> bool:
    """Return whether a core with `lanes` lanes is so large that its long wires need registers."""
    return lanes > 1


def read_latency(lanes: int) -> int:
    """Return the cycles from a read address until the state memory outputs that Bloch vector."""
    return long_wires(lanes) + _look_up_latency(lanes)


def _look_up_latency(lanes: int) -> int:
    """Return the cycles from issuing a lane's operation until its operands come from memory."""
    return BlockMemory.latency + 2 * long_wires(lanes)


def distance(lanes: int) -> int:
    """Return the pipeline depth of a lane, in a core with `lanes` lanes.

    That is the number of cycles from issuing an operation until a later one may read its result.
    """
    lane = PauliLane.latency_of(long_wires(lanes))
    return _look_up_latency(lanes) + long_wires(lanes) + lane + WRITE_LATENCY


class Resident(wiring.Component):
    """Keeps the agents' Bloch vectors in on-chip memory, and combines pairs of them in lanes.

    Each lane is a `PauliLane`, which applies a stored two-qubit operator to compute one new vector
    per cycle. An `Interlock` stalls a bundle until the states that it reads are written.

    Agent a is stored in bank a mod `lanes`, at row a // `lanes`. Only lane k writes bank k. To
    provide enough read ports, each bank has `lanes` + 1 copies. Lane k reads the state to update
    from one copy of bank k. For the partner's state, each lane has a further copy of every bank.

    Parameters
    ----------
    f: fraction bits of Q(2, f). lanes: 1 to 3. rows: vectors of a bank.

    Members
    -------
    i: stream of bundles, each with at most one operation for each lane
    form: ``{value: signed(f+2), valid: 1}`` shifts one of the operator's 96 coefficients into every
       lane; only while `idle`
    read: ``{place: {row, bank}, valid: 1}`` reads the state at `place`; only while `idle`
    r: that state, `read_latency` cycles later
    write: ``{place, r: 3 × signed(f+2), valid: 1}`` writes a state; only while
       `idle`. It can be read `WRITE_LATENCY` cycles later.
    idle: no bundle was waiting or in flight in the previous cycle
    held: a bundle is stalled
    issued, saturations: how many operations were issued, and how many results saturated, this cycle
    """

    def __init__(self, *, f: int, lanes: int, rows: int) -> None:
        self.f, self.lanes, self.rows = f, lanes, rows
        self._long_wires = long_wires(lanes)
        self._lanes = [PauliLane(f=f, long_wires=self._long_wires) for _ in range(lanes)]
        row = max(1, (rows - 1).bit_length())
        self._interlock = Interlock(lanes=lanes, row=row, distance=distance(lanes))
        vector = data.ArrayLayout(signed(f + 2), 3)
        self._vector = vector
        place = place_layout(rows)
        super().__init__(
            {
                "i": In(stream.Signature(data.ArrayLayout(slot_layout(row), lanes))),
                "form": In(data.StructLayout({"value": signed(f + 2), "valid": 1})),
                "read": In(data.StructLayout({"place": place, "valid": 1})),
                "write": In(data.StructLayout({"place": place, "r": vector, "valid": 1})),
                "r": Out(vector),
                "idle": Out(1),
                "held": Out(1),
                "issued": Out(range(lanes + 1)),
                "saturations": Out(range(lanes + 1)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.interlock = interlock = self._interlock
        wiring.connect(m, wiring.flipped(self.i), interlock.i)
        read, write, form = (self._cross_wire(m, x) for x in (self.read, self.write, self.form))
        m.d.comb += [
            self.idle.eq(interlock.idle),
            self.held.eq(interlock.held),
        ]

        bundle = interlock.o
        written = data.StructLayout({"row": len(read.place.row), "r": self._vector, "valid": 1})
        writes = [Signal(written, name=f"write{k}", reset_less=True) for k in range(self.lanes)]
        own_vectors = []
        for k, lane in enumerate(self._lanes):
            m.submodules[f"lane{k}"] = lane
            slot = bundle.payload[k]
            own_row = Mux(read.valid, read.place.row, slot.own)
            own = self._add_bank_copy(m, f"own{k}", writes[k], own_row)
            others = [
                self._add_bank_copy(m, f"other{k}_{bank}", writes[bank], slot.other)
                for bank in range(self.lanes)
            ]
            event = Signal(slot.shape(), name=f"event{k}")
            m.d.comb += [event.eq(slot), event.valid.eq(slot.valid & bundle.valid)]
            at_memory = _look_up_latency(self.lanes)
            at_lane = at_memory + self._long_wires
            events = add_delays(m, event, at_lane)
            row = vendor_of(platform).delay_line(m, events[-1].own, lane.latency)
            other = self._select_bank(m, events[at_memory - 1], others)
            own_vectors.append(own)
            own, other = (self._cross_wire(m, x, reset_less=True) for x in (own, other))
            form_here = self._cross_wire(m, form, keep=1)
            self._feed_lane(m, lane, form_here, events[at_lane - 1], events[at_lane], own, other)
            m.d.sync += [
                writes[k].row.eq(row),
                writes[k].r.eq(lane.o.payload.r),
                writes[k].valid.eq(lane.o.valid),
            ]
            here = self._cross_wire(m, self.write.valid & (self.write.place.bank == k), keep=1)
            with m.If(here):
                m.d.sync += [
                    writes[k].row.eq(write.place.row),
                    writes[k].r.eq(write.r),
                    writes[k].valid.eq(1),
                ]
        vector = own_vectors[0]
        if self.lanes > 1:
            bank = self.read.place.bank
            banks = add_delays(m, bank, read_latency(self.lanes), reset_less=True)
            vector = Array(own_vectors)[banks[-1]]
        m.d.comb += [
            self.r.eq(vector),
            self.issued.eq(sum(slot.valid & bundle.valid for slot in bundle.payload)),
            self.saturations.eq(
                sum(lane.o.valid & lane.o.payload.saturated for lane in self._lanes)
            ),
        ]
        return m

    def _feed_lane(
        self,
        m: Module,
        lane: PauliLane,
        form: data.View,
        coming: data.View,
        event: data.View,
        own: Value,
        other: Value,
    ) -> None:
        """Drive a lane's input with the Bloch vectors `own` and `other` that it is to combine.

        A lane updates one agent per cycle, so an operation that updates both agents reaches it
        twice. The second time, the lane gets the same two vectors again, swapped.

        form: the port that loads the lane's operator. While `form.valid` is high, the lane stores
           the coefficient `form.value` and combines nothing.
        event: the lane's operation in this cycle.
        coming: its operation in the next cycle, from which the swap's control bits are registered.
        """
        held_own, held_other = (Signal.like(own, reset_less=True) for _ in range(2))
        # Separate registers, to limit fan-out.
        holds, repeats, repeats_other = (Signal(attrs={"keep": 1}) for _ in range(3))
        m.d.sync += [
            holds.eq(coming.valid & coming.double & ~coming.repeat),
            *(signal.eq(coming.repeat) for signal in (repeats, repeats_other)),
        ]
        with m.If(holds):
            m.d.sync += [held_own.eq(own), held_other.eq(other)]
        m.d.comb += [
            lane.i.valid.eq(event.valid | form.valid),
            lane.i.payload.second.eq(event.second),
            lane.i.payload.load.eq(form.valid),
            lane.i.payload.value.eq(form.value),
            lane.i.payload.own.eq(Mux(repeats, held_other, own)),
            lane.i.payload.other.eq(Mux(repeats_other, held_own, other)),
        ]

    def _add_bank_copy(self, m: Module, name: str, write: data.View, row: ValueLike) -> Value:
        """Add a copy of one bank of the state memory; return the Bloch vector at address `row`.

        A block memory has one read port, so a bank needs a copy for each reader. All copies get the
        same `write`. A read takes ``_look_up_latency(lanes)`` cycles.
        """
        m.submodules[name] = memory = BlockMemory(width=self._vector.size, depth=self.rows)
        write, row = (self._cross_wire(m, x, reset_less=True, keep=1) for x in (write, row))
        m.d.comb += [
            memory.write.address.eq(write.row),
            memory.write.value.eq(write.r),
            memory.write.valid.eq(write.valid),
            memory.address.eq(row),
        ]
        return self._cross_wire(m, memory.value, reset_less=True)

    def _select_bank(self, m: Module, coming: data.View, others: list[Any]) -> Value:
        """Add a multiplexer that picks the second of the two Bloch vectors that a lane combines.

        others: the vector read from each bank of the state memory.
        coming: the lane's operation, which names the bank to pick. It arrives one cycle before
           `others`.
        """
        if self.lanes == 1:
            return others[0]
        width, parts = self.f + 2, []
        for n in range(self._vector.length):
            # x, y and z have separate select registers, to limit fan-out.
            chosen = Signal(self.lanes, attrs={"keep": 1})
            m.d.sync += chosen.eq(Cat(coming.bank == bank for bank in range(self.lanes)))
            parts.append(onehot_mux(chosen, [other.word_select(n, width) for other in others]))
        return Cat(parts)

    def _cross_wire(self, m: Module, value: ValueLike, **options: Any) -> Any:
        """Return `value` delayed by one register in designs with several lanes, else unchanged.

        The register breaks the long wires of such large designs. Keyword arguments configure the
        register: ``reset_less=True`` omits its reset, and others become synthesis attributes.
        """
        return add_delays(m, value, int(self._long_wires), **options)[-1]
