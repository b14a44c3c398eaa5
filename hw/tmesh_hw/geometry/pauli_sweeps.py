"""The unit that stores axes and links, and gossips along the links in the Pauli basis."""

from typing import Any

from amaranth import Module, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh_hw.geometry.axes_memory import AxesMemory
from tmesh_hw.geometry.formats import kind_layout, narrow, numbers
from tmesh_hw.geometry.link_scheduler import LinkScheduler
from tmesh_hw.geometry.pauli_step import PauliStep
from tmesh_hw.geometry.rotation_matrix import RotationMatrix
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.vendor import vendor_of

#: The commands whose records this unit takes.
COMMANDS = (Command.READ_AXES, Command.WRITE_AXES, Command.WRITE_LINKS, Command.PAULI_SWEEP)

#: Cycles from the launch of a link to its results.
LINK_LATENCY = RotationMatrix.latency + PauliStep.latency


class PauliSweeps(wiring.Component):
    """Sweeps over stored links, with all three axes of one link in each cycle.

    A link that shares an agent with one of the last few waits for its results. A link at which a
    number overflows is skipped. The unit has 102 multipliers, and the bits of
    `tmesh.core.golden.geometry_unit.GeometryModel`.

    Parameters
    ----------
    f: fraction bits of Q(2, f). agents, links: the capacities.

    Members
    -------
    i: stream of ``{kind, record}``, with a bit of `kind` for each of `COMMANDS`. The caller must
       have checked the record's addresses.
    o: stream of the result records of READ_AXES and PAULI_SWEEP, padded with zeros
    """

    #: Cycles between two independent links.
    interval = 1

    def __init__(self, *, f: int, agents: int, links: int) -> None:
        self.f, self._agents, self._links = f, agents, links
        record = numbers(f, Command.WRITE_AXES.spec.record_numbers)
        command = data.StructLayout({"kind": kind_layout(COMMANDS), "record": record})
        super().__init__(
            {"i": In(stream.Signature(command)), "o": Out(stream.Signature(numbers(f, AXES * 3)))}
        )

    def elaborate(self, platform: Any) -> Module:
        m, f = Module(), self.f
        m.submodules.axes = memory = AxesMemory(shape=numbers(f, AXES, 3), depth=self._agents)
        m.submodules.scheduler = scheduler = LinkScheduler(
            f=f, agents=self._agents, links=self._links, latency=LINK_LATENCY
        )
        # A record runs in the cycle after it arrives. One that has a result blocks the next.
        kind, run = self.i.payload.kind, Signal.like(self.i.payload.kind)
        blocked, was_busy, skipped = Signal(), Signal(), Signal()
        record = hold(m, self.i.payload.record, ~blocked)
        m.d.comb += self.i.ready.eq(~blocked)
        m.d.sync += [run.eq(0), was_busy.eq(scheduler.busy)]
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [run.eq(kind), blocked.eq(kind.READ_AXES | kind.PAULI_SWEEP), skipped.eq(0)]
        with m.If(self._add_datapath(m, platform, scheduler, memory, record)):
            m.d.sync += skipped.eq(1)

        stored = scheduler.write.payload
        m.d.comb += [
            stored.address.eq(record[0].as_unsigned()),
            *(stored.link.agents[end].eq(record[1 + end]) for end in range(2)),
            stored.link.rotation.eq(record[3:7]),
            scheduler.write.valid.eq(run.WRITE_LINKS),
            scheduler.start.payload.eq(record[0]),
            scheduler.start.valid.eq(run.PAULI_SWEEP),
        ]
        with m.If(run.WRITE_AXES):
            for write in memory.write:
                m.d.comb += [write.address.eq(record[0]), write.value.eq(record[1:])]
                m.d.comb += [write.tags.eq(0), write.valid.eq(1)]
        # The read comes a cycle late, so that it follows a write by the record before.
        reads = delay_pulse(m, run.READ_AXES, 1 + AxesMemory.latency)
        with m.If(reads[1]):
            m.d.comb += memory.address[0].eq(record[0])
        with m.If(reads[-1]):
            m.d.sync += [self.o.payload.eq(memory.read[0].value), self.o.valid.eq(1)]
        with m.If(was_busy & ~scheduler.busy):
            m.d.sync += [self.o.payload.as_value().eq(skipped), self.o.valid.eq(1)]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), blocked.eq(0)]
        return m

    def _add_datapath(
        self, m: Module, platform: Any, scheduler: LinkScheduler, memory: AxesMemory, record: Any
    ) -> Value:
        """Read, mix and write the axes of each launched link; return a pulse for a skipped one."""
        f, vendor, link = self.f, vendor_of(platform), scheduler.o.payload
        rotation, steps = RotationMatrix(f=f), [PauliStep(f=f) for _ in range(AXES)]
        m.submodules.rotation = vendor.gate_in_simulation(rotation, scheduler.busy)
        m.d.comb += rotation.rotation.eq(link.rotation)
        weights, overflow = self._add_weights(m, platform, cosine=record[1], sine=record[2])
        overflow |= vendor.delay_line(m, rotation.overflow, PauliStep.latency)
        for axis, step in enumerate(steps):
            m.submodules[f"step{axis}"] = vendor.gate_in_simulation(step, scheduler.busy)
            overflow |= step.overflow
            m.d.comb += [
                step.a.eq(memory.read[0].value[axis]),
                step.b.eq(memory.read[1].value[axis]),
                step.matrix.eq(rotation.matrix),
                step.weights.eq(weights),
                memory.write[0].value[axis].eq(step.new_a),
                memory.write[1].value[axis].eq(step.new_b),
            ]
        lead = RotationMatrix.latency - AxesMemory.latency
        for end, (read, write) in enumerate(zip(memory.read, memory.write, strict=True)):
            agent = vendor.delay_line(m, link.agents[end], lead)
            m.d.comb += [
                memory.address[end].eq(agent),
                write.address.eq(vendor.delay_line(m, agent, LINK_LATENCY - lead)),
                write.tags.eq(vendor.delay_line(m, read.tags, PauliStep.latency)),
            ]
        # A link from an agent to itself keeps only its first result.
        is_loop = vendor.delay_line(m, link.agents[0] == link.agents[1], LINK_LATENCY)
        retired = delay_pulse(m, scheduler.o.valid, LINK_LATENCY)[-1]
        m.d.comb += [
            scheduler.retired.eq(retired),
            memory.write[0].valid.eq(retired & ~overflow),
            memory.write[1].valid.eq(retired & ~overflow & ~is_loop),
        ]
        return retired & overflow

    def _add_weights(
        self, m: Module, platform: Any, cosine: Value, sine: Value
    ) -> tuple[Signal, Value]:
        """Return s² and s c/2, and whether they overflow. They settle before the first link."""
        f, vendor, weights = self.f, vendor_of(platform), Signal(numbers(self.f, 2))
        products = (
            round_shift(vendor.multiply(m, sine, factor), shift)
            for factor, shift in ((sine, f), (cosine, f + 1))
        )
        return weights, narrow(m, weights, [vendor.delay_line(m, each, 1) for each in products])
