"""The sweep unit, which stores qubits and mesh links, and runs gossip along those links."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import SWEEPS
from tmesh.core.isa.packets import AXES, COUPLINGS, Status
from tmesh.support.errors import InvalidInput
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.numbers.rounding import exceeds
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.sweeps.datapath import SweepDatapath
from tmesh_legacy.hw.sweeps.formats import LINK_CYCLES, qubit_layout
from tmesh_legacy.hw.sweeps.sequencer import SweepSequencer

#: Cycles from the address of a qubit to its value: a register before the memory, and one behind.
_READ_LATENCY = BlockMemory.latency + 2


def build_sequencer(agents: int, links: int) -> SweepSequencer:
    """Build the `SweepSequencer`, which decides when gossip on each mesh link may start.

    It is set to the latencies of the memory and the datapath that run the gossip.
    """
    # The link passes one register on its way to the datapath.
    lead = 1 + SweepDatapath.lead - _READ_LATENCY
    latency = _READ_LATENCY + SweepDatapath.latency
    return SweepSequencer(agents=agents, links=links, lead=lead, latency=latency)


class SweepUnit(wiring.Component):
    """Stores agents' qubits and mesh links, and runs sweeps: passes of gossip over all links.

    It executes the commands of `tmesh.core.isa.commands.SWEEPS` one at a time, and gives one reply
    to each. The caller must check that the argument in a packet's header is in range; this unit
    checks the packet's body. Its bit-exact model is
    `tmesh_legacy.sweeps.unit_model.SweepUnitModel`.

    Each link of a sweep takes 12 cycles (the attribute `interval`). It takes more if it must wait
    for qubits that an earlier link still updates. The unit has 103 multipliers.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of ``{kind, argument, agents: 2 × signed(f+2), numbers: 4 × signed(f+2)}``. `kind`
       has one bit for each command. `agents` are the two ends of a link to store. `numbers` are the
       last four integers of the packet's body. Depending on the command, they hold a qubit, a
       link's rotation, a sweep's mixing strength, or the range of sweeps to run.
    o: stream of ``{status, skipped, qubit}``. `status` is OK, or the reason for a refusal. `qubit`
       is the result of READ_QUBIT. `skipped` counts the qubit pairs that SWEEP left unchanged,
       because a number overflowed or the result's trace was too far from 1. These fields keep their
       values until the next command.
    """

    interval = LINK_CYCLES

    def __init__(self, *, config: CoreConfig) -> None:
        if not config.links:
            raise InvalidInput("config has no sweep unit (links = 0)")
        self.config = config
        number = signed(config.f + 2)
        command = {
            "kind": data.StructLayout({command.name: 1 for command in SWEEPS}),
            "argument": range(max(command.spec.argument.count(config) for command in SWEEPS)),
            "agents": data.ArrayLayout(number, 2),
            "numbers": data.ArrayLayout(number, 4),
        }
        reply = {
            "status": Status,
            "skipped": range(COUPLINGS * config.links * AXES + 1),
            "qubit": qubit_layout(config.f),
        }
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(command))),
                "o": Out(stream.Signature(data.StructLayout(reply))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.sequencer = sequencer = build_sequencer(self.config.agents, self.config.links)
        datapath = SweepDatapath(f=self.config.f)
        m.submodules.datapath = vendor_of(platform).gate_in_simulation(datapath, sequencer.busy)

        # A command is checked in the two cycles after it arrives. Then its bit of `run` is set.
        busy, arrives = Signal(), self.i.valid & self.i.ready
        command, run = hold(m, self.i.payload, ~busy), Signal.like(self.i.payload.kind)
        checked = delay_pulse(m, arrives, 2)[-1]
        bad_address, bad_value = self._check_body(m, command)
        refused = bad_address | bad_value
        m.d.sync += run.eq(Mux(checked & ~refused, command.kind.as_value(), 0))

        self._connect_links(m, command, run, sequencer, datapath)
        qubit = self._connect_qubits(m, command, run, sequencer, datapath)
        m.d.comb += [
            sequencer.start.valid.eq(run.SWEEP),
            sequencer.start.payload.last_link.eq(command.argument),
            sequencer.start.payload.first_sweep.eq(command.numbers[0]),
            sequencer.start.payload.last_sweep.eq(command.numbers[1]),
        ]

        reply, was_sweeping = Signal.like(self.o.payload), Signal()
        m.d.comb += [self.i.ready.eq(~busy), self.o.payload.eq(reply)]
        m.d.sync += was_sweeping.eq(sequencer.busy)
        has_qubit = delay_pulse(m, run.READ_QUBIT, _READ_LATENCY)[-1]
        with m.If(has_qubit):
            m.d.sync += reply.qubit.eq(qubit)
        with m.If(datapath.o.valid & datapath.o.payload.skipped):
            m.d.sync += reply.skipped.eq(reply.skipped + 1)
        with m.If(checked):
            status = Mux(bad_address, Status.BAD_ADDRESS, Mux(bad_value, Status.BAD_VALUE, 0))
            m.d.sync += [reply.eq(0), reply.status.eq(status)]

        takes_longer = (command.kind.READ_QUBIT | command.kind.SWEEP) & ~refused
        with m.If((checked & ~takes_longer) | has_qubit | (was_sweeping & ~sequencer.busy)):
            m.d.sync += self.o.valid.eq(1)
        with m.If(arrives):
            m.d.sync += busy.eq(1)
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), busy.eq(0)]
        return m

    def _check_body(self, m: Module, command: data.View) -> tuple[Value, Value]:
        """Check that the operands of a command to the sweep unit are in range.

        A sweep is one pass of gossip over all links. Return two error bits, which are valid one
        cycle later. The first is high if an agent number or sweep number is out of range. The
        second is high if a fixed-point value is out of range. Such a value is a component of a
        qubit, or the cosine or sine of the angle that sets the gossip's strength.
        """
        f, kind = self.config.f, command.kind
        first, last = command.numbers[:2]
        no_agent = Cat(agent.as_unsigned() >= self.config.agents for agent in command.agents).any()
        no_sweep = (last.as_unsigned() >= COUPLINGS) | (first.as_unsigned() > last.as_unsigned())
        no_qubit = Cat(exceeds(number, f + 1) for number in command.numbers[:3]).any()
        no_coupling = Cat(exceeds(n, f + 1) & (n != 1 << f) for n in command.numbers[:2]).any()
        bad_address, bad_value = Signal(reset_less=True), Signal(reset_less=True)
        m.d.sync += [
            bad_address.eq((kind.WRITE_LINK & no_agent) | (kind.SWEEP & no_sweep)),
            bad_value.eq((kind.WRITE_QUBIT & no_qubit) | (kind.WRITE_COUPLING & no_coupling)),
        ]
        return bad_address, bad_value

    def _connect_links(
        self,
        m: Module,
        command: data.View,
        run: data.View,
        sequencer: SweepSequencer,
        datapath: SweepDatapath,
    ) -> None:
        """Add the memories for each mesh link's agents and rotation, and for the coupling angles.

        A coupling angle sets how strongly gossip mixes two qubits during one pass over the links.
        The commands WRITE_LINK and WRITE_COUPLING fill the memories. The `sequencer` addresses them
        to feed the `datapath`.
        """
        link = Signal.like(datapath.link.payload, reset_less=True)
        pair = Signal.like(sequencer.pair)
        m.d.comb += [pair[end].eq(command.agents[end]) for end in range(2)]
        stored_link, coupling = Cat(pair, command.numbers), command.numbers[:2].as_value()
        m.submodules.links = links = BlockMemory(width=len(stored_link), depth=self.config.links)
        m.submodules.couplings = couplings = BlockMemory(width=len(coupling), depth=COUPLINGS)
        for memory, value, writes, address in (
            (links, stored_link, run.WRITE_LINK, sequencer.link),
            (couplings, coupling, run.WRITE_COUPLING, sequencer.sweep),
        ):
            m.d.comb += [
                memory.write.address.eq(command.argument),
                memory.write.value.eq(value),
                memory.write.valid.eq(writes),
                memory.address.eq(address),
            ]
        m.d.sync += [
            link.eq(Cat(links.value[len(pair.as_value()) :], couplings.value)),
            datapath.link.valid.eq(sequencer.launch),
        ]
        m.d.comb += [sequencer.pair.eq(links.value), datapath.link.payload.eq(link)]

    def _connect_qubits(
        self,
        m: Module,
        command: data.View,
        run: data.View,
        sequencer: SweepSequencer,
        datapath: SweepDatapath,
    ) -> data.View:
        """Add the memory of the agents' qubits, and return its read data.

        The host's read and write commands share its ports with the gossip `datapath`.
        """
        layout = qubit_layout(self.config.f)
        m.submodules.qubits = qubits = BlockMemory(
            width=layout.size, depth=self.config.agents * AXES
        )
        read, write, result = sequencer.read, sequencer.write, datapath.o.payload
        given = Cat(number[: self.config.f + 1] for number in command.numbers[:3])
        # Both ports have one register before the memory, so reads and writes keep their order.
        qubit = Signal(layout, reset_less=True)
        m.d.sync += [
            qubits.address.eq(Mux(read.valid, read.payload, command.argument)),
            qubits.write.address.eq(Mux(write.valid, write.payload, command.argument)),
            qubits.write.value.eq(Mux(write.valid, result.qubit.as_value(), given)),
            qubits.write.valid.eq(run.WRITE_QUBIT | (write.valid & ~result.skipped)),
            qubit.eq(qubits.value),
        ]
        m.d.comb += [
            datapath.i.payload.eq(qubit),
            datapath.i.valid.eq(delay_pulse(m, read.valid, _READ_LATENCY)[-1]),
        ]
        return qubit
