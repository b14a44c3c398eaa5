"""The datapath that mixes all three axes of a link in one cycle."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh_hw.layouts import NamedArray, pulses
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.geometry.axes_memory import AxesMemory
from tmesh_robots.hw.geometry.formats import numbers
from tmesh_robots.hw.geometry.pauli_step import PauliStep
from tmesh_robots.hw.geometry.rotation_matrix import RotationMatrix


def link_layout(f: int, agents: int) -> data.StructLayout:
    """Return the layout of a link: two agents, and the quaternion from the second's frame."""
    pair = NamedArray(range(agents), 2)
    return data.StructLayout({"agents": pair, "rotation": numbers(f, 4)})


def datapath_ports(f: int, agents: int) -> dict[str, wiring.Member]:
    """Return the members of a `LinkDatapath`."""
    return {
        "busy": In(1),
        "link": In(pulses(link_layout(f, agents))),
        "weights": In(numbers(f, 2)),
        "bad_weights": In(1),
        "skips": Out(1),
        "agent": In(range(agents)),
        "write": In(pulses(numbers(f, AXES, 3))),
        "axes": Out(numbers(f, AXES, 3)),
    }


class LinkDatapath(wiring.Component):
    """Stores the agents' axes, and mixes those at the two ends of a link, with 100 multipliers.

    It takes a link every `interval` cycles, and stores the results `latency` cycles later. Links
    that share an agent must be two cycles further apart than that.

    Members
    -------
    busy: high during a sweep, from two cycles before its first link to `latency` after its last
    link: the links to mix
    weights, bad_weights: the weights of `PauliStep`, and whether they overflowed
    skips: pulses `latency` cycles after a link that overflowed, and therefore changes nothing
    agent, write: while not `busy`, `write` stores the axes of `agent`
    axes: those of `agent`, if that has not changed in `read_latency` cycles
    """

    interval = 1
    #: A read waits for a write in the cycle before.
    read_latency = 2 + AxesMemory.latency

    def __init__(self, *, f: int, agents: int) -> None:
        self._f, self._agents = f, agents
        self._steps = [PauliStep(f=f, fold=1) for _ in range(AXES)]
        self.latency = RotationMatrix.latency + self._steps[0].latency + 1
        super().__init__(datapath_ports(f, agents))

    def elaborate(self, platform: Any) -> Module:
        m, f, vendor, link = Module(), self._f, vendor_of(platform), self.link.payload
        m.submodules.axes = memory = AxesMemory(shape=self.axes.shape(), depth=self._agents)
        rotation, mixed = RotationMatrix(f=f), self.latency - 1
        m.submodules.rotation = vendor.gate_in_simulation(rotation, self.busy)
        m.d.comb += [rotation.rotation.eq(link.rotation), self.axes.eq(memory.read[0].value)]
        overflow = rotation.overflow | self.bad_weights
        overflow = vendor.delay_line(m, overflow, mixed - rotation.latency)
        writes = [Signal.like(write, name="write", reset_less=True) for write in memory.write]
        sweeping = vendor.duplicate_register(m, self.busy, AXES + 1, name="sweeping")
        for axis, step in enumerate(self._steps):
            m.submodules[f"step{axis}"] = vendor.gate_in_simulation(step, self.busy)
            overflow |= step.overflow
            m.d.comb += [
                step.a.eq(memory.read[0].value[axis]),
                step.b.eq(memory.read[1].value[axis]),
                step.matrix.eq(rotation.matrix),
                step.weights.eq(self.weights),
            ]
            for write, new in zip(writes, (step.new_a, step.new_b), strict=True):
                m.d.sync += write.value[axis].eq(Mux(sweeping[axis], new, self.write.payload[axis]))

        retires = delay_pulse(m, self.link.valid, mixed)[-1]
        m.d.sync += self.skips.eq(retires & overflow)
        # A link from an agent to itself keeps only its first result.
        is_loop = vendor.delay_line(m, link.agents[0] == link.agents[1], mixed)
        for end, (write, is_kept) in enumerate(zip(writes, (1, ~is_loop), strict=True)):
            agent = Mux(sweeping[-1], link.agents[end], self.agent)
            address = vendor.delay_line(m, agent, rotation.latency - memory.latency)
            late = vendor.delay_line(m, address, mixed - rotation.latency + memory.latency)
            tags = vendor.delay_line(m, memory.read[end].tags, mixed - rotation.latency)
            m.d.comb += [memory.address[end].eq(address), memory.write[end].eq(write)]
            m.d.sync += [
                write.address.eq(Mux(sweeping[-1], late, self.agent)),
                write.tags.eq(Mux(sweeping[-1], tags, 0)),
                write.valid.eq(self.write.valid | (retires & ~overflow & is_kept)),
            ]
        return m
