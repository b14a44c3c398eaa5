"""The poses and momenta of all bodies in the lanes of a cluster."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_robots.hw.relax.formats import (
    END,
    FORCES,
    STATE,
    assign,
    count_cluster_lanes,
    slots_layout,
    vector,
)
from tmesh_robots.hw.relax.paired_memory import PairedMemory
from tmesh_robots.relax.commands import BIAS, PLACE_BITS
from tmesh_robots.relax.golden.relax import MOMENTUM_BITS


def push_layout(config: CoreConfig) -> data.StructLayout:
    """Return the `slots` of a link in one lane, with two flags for each side.

    A side `feels` the forces unless the other is silenced. `repeats` is that of `issued_layout`.
    """
    return struct(slots=slots_layout(config), feels=2, repeats=2)


class SlotMemory(wiring.Component):
    """Stores the slots, and adds forces to their momenta like `golden.relax.push_bodies`.

    In a sweep, `pair` and `push` each serve one lane of a link in every cycle. The lanes must come
    in order, and links as far apart as `LinkScheduler` issues them. At other times, `read` and
    `write` each serve one slot.

    A momentum is stored `relax_records.PUSH_CYCLES` after its push. The parts of a refined link
    follow sooner and share their radios, so a bias' momentum is forwarded from link to link.

    Members
    -------
    pair: the slots of a link's ends and radios
    ends, biases: what these hold, `pair_latency` cycles later
    push: see `push_layout`
    forces: the `FORCES` to add, `read_latency` cycles after `push`
    overflow: high if a momentum was clipped, `push_latency` cycles after `push`
    read: ``{slot, valid: 1}``
    state: that slot's `STATE`, `read_latency` cycles later
    write: ``{slot, state, valid: 1}``; the slot can be read two cycles later

    Numerics
    --------
    Sums are exact. After each link, a momentum saturates at 24 bits and sets `overflow`.

    Resources
    ---------
    A `STATE` for each body and lane, which takes 30 block RAMs in `ecpix5-trail`.
    """

    read_latency = PairedMemory.latency
    pair_latency = read_latency + 1
    push_latency = read_latency + 4

    def __init__(self, *, config: CoreConfig) -> None:
        self._lanes = count_cluster_lanes(config)
        self._slots = config.relax_bodies * self._lanes
        super().__init__(
            {
                "pair": In(slots_layout(config)),
                "ends": Out(NamedArray(END, 2)),
                "biases": Out(vector(PLACE_BITS, 2)),
                "push": In(push_layout(config)),
                "forces": In(FORCES),
                "overflow": Out(1),
                "read": In(struct(slot=range(self._slots), valid=1)),
                "state": Out(STATE),
                "write": In(struct(slot=range(self._slots), state=STATE, valid=1)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        state = self.state
        end = Signal(END)
        written = add_delays(m, self.write.state, 1, reset_less=True)[-1]
        m.d.comb += [*assign(end, written.pose), end.silenced.eq(written.silenced)]
        ends = self._add_memory(m, "ends", end, self.pair, "ends")
        biases = self._add_memory(m, "biases", written.pose.bias, self.pair, "radios")
        for memory, outputs in ((ends, self.ends), (biases, self.biases)):
            first = add_delays(m, memory.values[0], 1, reset_less=True)[-1]
            m.d.comb += outputs.eq(Cat(first, memory.values[1]))

        slots, forces, overflows = self.push.slots, self.forces, []
        momenta = self._add_memory(m, "momenta", written.momenta[:BIAS], slots, "ends")
        creeps = self._add_memory(m, "creeps", written.momenta[BIAS], slots, "radios")
        for side in (0, 1):
            old = vector(MOMENTUM_BITS, BIAS)(momenta.values[side])
            new, flag = self._add_forces(m, side, old, forces.ends[side], adds=side == 0)
            self._store(m, momenta, side, slots.ends[side], new)
            newest = Signal(MOMENTUM_BITS)
            old = self._forward(m, side, creeps.values[side], newest).as_signed()
            new, other_flag = self._add_forces(m, side, [old], [forces.stretch], adds=False)
            self._store(m, creeps, side, slots.radios[side], new)
            m.d.comb += newest.eq(new)
            overflows += [flag, other_flag]
        m.d.sync += self.overflow.eq(Cat(overflows).any())

        stored = END(ends.values[0])
        m.d.comb += [
            *assign(state.pose, stored),
            state.pose.bias.eq(biases.values[0]),
            state.silenced.eq(stored.silenced),
            state.momenta.eq(Cat(momenta.values[0], creeps.values[0])),
        ]
        return m

    def _add_memory(self, m: Module, name: str, part: Any, link: Any, pair: str) -> PairedMemory:
        """Add the memory of one `part` of the written state. A `link` reads its slots `pair`."""
        part = Value.cast(part)
        m.submodules[name] = memory = PairedMemory(
            width=len(part), slots=self._slots, single=self._lanes == 1
        )
        first, second = (Cat(slot, link.valid) for slot in link[pair])
        m.d.comb += [
            memory.reads[0].eq(Mux(self.read.valid, self.read, first)),
            memory.reads[1].eq(add_delays(m, second, 1, reset_less=True)[-1]),
            memory.writes[0].eq(Cat(self.write.slot, self.write.valid)),
            memory.written[0].eq(part),
        ]
        return memory

    def _delay_push(self, m: Module, side: int, value: Value, stage: int) -> Any:
        """Return a `value` of `push` at the time when its `side` has read, and `stage` later."""
        return add_delays(m, value, self.read_latency + side + stage, reset_less=True)[-1]

    def _delay_feeling(self, m: Module, side: int, stage: int) -> Any:
        """Return a bit that is high if `side` changes its momenta, at a time like `_delay_push`."""
        feels = self.push.slots.valid & self.push.feels[side]
        return add_delays(m, feels, self.read_latency + side + stage)[-1]

    def _add_forces(
        self, m: Module, side: int, momenta: Any, forces: Any, *, adds: bool
    ) -> tuple[Value, Value]:
        """Add or subtract `forces`; return the new momenta two cycles later, and an overflow."""
        results, flags = [], []
        for momentum, force in zip(momenta, forces, strict=True):
            late = add_delays(m, force, side, reset_less=True)[-1]
            total = add_delays(m, momentum + late if adds else momentum - late, 1, reset_less=True)
            result, flag = saturate(total[-1], MOMENTUM_BITS)
            results.append(add_delays(m, result, 1, reset_less=True)[-1])
            flags.append(flag)
        overflows = self._delay_feeling(m, side, 1) & Cat(flags).any()
        return Cat(results), add_delays(m, overflows, 2 - side)[-1]

    def _store(self, m: Module, memory: PairedMemory, side: int, slot: Value, new: Value) -> None:
        """Write the `new` momenta to the pushed `slot`, at one port of `memory`."""
        write = Cat(self._delay_push(m, side, slot, 1), feels := self._delay_feeling(m, side, 1))
        if side:
            m.d.comb += [memory.writes[1].eq(write), memory.written[1].eq(new)]
            return
        with m.If(feels):
            m.d.comb += memory.writes[0].eq(write)
        with m.If(add_delays(m, feels, 1, reset_less=True, keep=1)[-1]):
            m.d.comb += memory.written[0].eq(new)

    def _forward(self, m: Module, side: int, stored: Value, newest: Value) -> Value:
        """Return the `stored` momentum of a radio, or the `newest` one from the link before."""
        push, entry = self.push, struct(momentum=MOMENTUM_BITS, is_new=1)
        m.submodules[f"recent{side}"] = recent = Memory(shape=entry, depth=self._lanes, init=[])
        write = recent.write_port()
        read = recent.read_port(domain="comb")
        lane = push.slots.radios[side][: len(write.addr)]
        forwarded = Signal(MOMENTUM_BITS, reset_less=True)
        forwards = Signal(reset_less=True)
        m.d.comb += [
            write.addr.eq(self._delay_push(m, side, lane, 2)),
            write.data.eq(Cat(newest, self._delay_feeling(m, side, 2))),
            write.en.eq(self._delay_push(m, side, push.slots.valid, 2)),
            read.addr.eq(self._delay_push(m, side, lane, -1)),
        ]
        m.d.sync += [
            forwarded.eq(read.data.momentum),
            forwards.eq(read.data.is_new & self._delay_push(m, side, push.repeats[side], -1)),
        ]
        return Mux(forwards, forwarded, stored)
