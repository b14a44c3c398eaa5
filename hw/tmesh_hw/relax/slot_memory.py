"""The poses and momenta of all bodies in the lanes of a pass."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.golden.relax import MOMENTUM_BITS
from tmesh.core.isa.relax import BIAS, PLACE_BITS
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.relax.formats import END, FORCES, MOMENTA, POSE, assign, slots_layout, struct, vector
from tmesh_hw.relax.paired_memory import PairedMemory

#: All that a slot holds.
STATE = struct(pose=POSE, silenced=1, momenta=MOMENTA)


class SlotMemory(wiring.Component):
    """Stores the slots, and adds forces to their momenta like `golden.relax.push_bodies`.

    In a sweep, `pair` and `push` each serve one lane of a link in every cycle. The lanes must come
    in order, and links `relax_records.MIN_LINK_CYCLES` apart. At other times, `read` and `write`
    each serve one slot.

    Members
    -------
    pair: the slots of a link's ends and radios
    ends, biases: what these hold, `pair_latency` cycles later
    push: the `slots` of a link, and for each end, whether it `feels` the forces
    forces: the `FORCES` to add, `read_latency` cycles after `push`
    overflow: high if a momentum was clipped, `push_latency` cycles after `push`
    read: ``{slot, valid: 1}``
    state: that slot's `STATE`, `read_latency` cycles later
    write: ``{slot, state, valid: 1}``
    """

    read_latency = PairedMemory.latency
    pair_latency = read_latency + 1
    push_latency = read_latency + 4

    def __init__(self, *, config: CoreConfig) -> None:
        self._slots, slot = config.relax_slots, range(config.relax_slots)
        super().__init__(
            {
                "pair": In(slots_layout(config)),
                "ends": Out(data.ArrayLayout(END, 2)),
                "biases": Out(vector(PLACE_BITS, 2)),
                "push": In(struct(slots=slots_layout(config), feels=2)),
                "forces": In(FORCES),
                "overflow": Out(1),
                "read": In(struct(slot=slot, valid=1)),
                "state": Out(STATE),
                "write": In(struct(slot=slot, state=STATE, valid=1)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, written, state = Module(), self.write.state, self.state
        end = Signal(END)
        m.d.comb += [*assign(end, written.pose), end.silenced.eq(written.silenced)]
        ends = self._add_memory(m, "ends", end, self.pair, "ends")
        biases = self._add_memory(m, "biases", written.pose.bias, self.pair, "radios")
        for memory, outputs in ((ends, self.ends), (biases, self.biases)):
            first = add_delays(m, memory.values[0], 1, reset_less=True)[-1]
            m.d.comb += outputs.eq(Cat(first, memory.values[1]))

        slots, forces = self.push.slots, self.forces
        momenta = self._add_memory(m, "momenta", written.momenta[:BIAS], slots, "ends")
        creeps = self._add_memory(m, "creeps", written.momenta[BIAS], slots, "radios")
        overflows = [
            self._push(m, momenta, 0, slots.ends[0], list(forces.ends[0]), adds=True),
            self._push(m, momenta, 1, slots.ends[1], list(forces.ends[1])),
            *(self._push(m, creeps, side, slots.radios[side], [forces.stretch]) for side in (0, 1)),
        ]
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
        m.submodules[name] = memory = PairedMemory(width=len(part), slots=self._slots)
        first, second = (Cat(slot, link.valid) for slot in link[pair])
        m.d.comb += [
            memory.reads[0].eq(Mux(self.read.valid, self.read, first)),
            memory.reads[1].eq(add_delays(m, second, 1)[-1]),
            memory.writes[0].eq(Cat(self.write.slot, part, self.write.valid)),
        ]
        return memory

    def _push(
        self,
        m: Module,
        memory: PairedMemory,
        side: int,
        slot: Value,
        forces: list[Value],
        *,
        adds: bool = False,
    ) -> Value:
        """Subtract or add `forces` at one port of `memory`; return the flag of an overflow."""
        lag, push = self.read_latency + 2 + side, self.push
        *_, clipping, writes = add_delays(m, push.slots.valid & push.feels[side], lag)
        results, flags = [], []
        for momentum, force in zip(
            vector(MOMENTUM_BITS, len(forces))(memory.values[side]), forces, strict=True
        ):
            late = add_delays(m, force, side, reset_less=True)[-1]
            total = add_delays(m, momentum + late if adds else momentum - late, 1, reset_less=True)
            result, flag = saturate(total[-1], MOMENTUM_BITS)
            results.append(add_delays(m, result, 1, reset_less=True)[-1])
            flags.append(flag)
        target = add_delays(m, slot, lag, reset_less=True)[-1]
        with m.If(writes):
            m.d.comb += memory.writes[side].eq(Cat(target, *results, 1))
        return add_delays(m, clipping & Cat(flags).any(), 2 - side)[-1]
