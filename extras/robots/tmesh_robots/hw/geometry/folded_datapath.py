"""The datapath that mixes the axes of a link in nine cycles, for small FPGAs."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import wiring

from tmesh.core.isa.packets import AXES
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.geometry.folding import gather, pick, split_turns
from tmesh_robots.hw.geometry.link_datapath import datapath_ports
from tmesh_robots.hw.geometry.pauli_step import PauliStep
from tmesh_robots.hw.geometry.rotation_matrix import FoldedRotationMatrix


class FoldedDatapath(wiring.Component):
    """A `LinkDatapath` that computes one component of one axis in a cycle, with 14 multipliers.

    The two ends of a link take turns at one memory. A link must hold for `interval` cycles.
    """

    interval = AXES * 3
    read_latency = BlockMemory.latency

    def __init__(self, *, f: int, agents: int) -> None:
        self._f, self._agents, self._step = f, agents, PauliStep(f=f, fold=3)
        self.latency = FoldedRotationMatrix.latency + self._step.latency + self.interval + 1
        super().__init__(datapath_ports(f, agents))

    def elaborate(self, platform: Any) -> Module:
        m, link, interval = Module(), self.link.payload, self.interval
        m.submodules.axes = memory = BlockMemory(width=self.axes.shape().size, depth=self._agents)
        m.submodules.rotation = rotation = FoldedRotationMatrix(f=self._f)
        m.submodules.step = step = self._step
        # The cycles after a link's start at which its ends are read, mixed, collected and written.
        reads, mixes = rotation.latency - memory.latency - 2, rotation.latency
        collects, writes = mixes + step.latency, self.latency - 1
        age, agents = delay_pulse(m, self.link.valid, self.latency), [link.agents]
        for cycle in range(interval - 1, self.latency, interval):
            agents.append(hold(m, agents[-1], age[cycle]))

        def address(cycle: int) -> Any:
            first, second = (agents[(cycle + end) // interval][end] for end in range(2))
            return Mux(self.busy, Mux(age[cycle], first, second), self.agent)

        word = NamedArray(self.axes.shape(), 1)(memory.value)
        a, b = gather(m, age[mixes - 2 : mixes], word)
        axis, component = split_turns(age[mixes : mixes + interval], 3)
        m.d.comb += [
            rotation.rotation.eq(link.rotation),
            rotation.start.eq(self.link.valid),
            memory.address.eq(address(reads)),
            self.axes.eq(memory.value),
            step.a.eq(*pick(axis, a)),
            step.b.eq(*pick(axis, b)),
            step.matrix.eq(rotation.matrix),
            step.turns.eq(component),
            step.weights.eq(self.weights),
        ]

        flag = Signal(NamedArray(1, 1))
        late = vendor_of(platform).delay_line(m, rotation.overflow, step.latency)
        m.d.comb += flag.eq(step.overflow | late | self.bad_weights)
        turns = age[collects : collects + interval]
        new_a, new_b, flags = (gather(m, turns, due) for due in (step.new_a, step.new_b, flag))
        overflow, ends = Cat(flags).any(), agents[self.latency // interval]
        # A link from an agent to itself keeps only its first result.
        stores = ~overflow & (age[writes] | (age[-1] & (ends[0] != ends[1])))
        m.d.comb += [
            memory.write.address.eq(address(writes)),
            memory.write.value.eq(
                Mux(self.busy, Mux(age[writes], new_a, new_b), self.write.payload)
            ),
            memory.write.valid.eq(self.write.valid | stores),
            self.skips.eq(age[-1] & overflow),
        ]
        return m
