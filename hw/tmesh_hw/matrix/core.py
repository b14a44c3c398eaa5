"""The core, which executes matrix commands on a two-qubit datapath and an eigensolver."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks import Queue, StreamRegister
from tmesh_hw.eigen.eigensystem import Eigensystem
from tmesh_hw.matrix.operand_reader import command_layout
from tmesh_hw.matrix.two_body_datapath import TwoBodyDatapath
from tmesh_hw.numbers import matrix, onehot_mux


def core_layouts(config: CoreConfig) -> tuple[data.StructLayout, data.StructLayout]:
    """Return the payload layouts of a `Core`'s command and reply."""
    width = config.f + 2
    reply = {
        "y": matrix(4, width),
        "weight": signed(width),
        "values": data.ArrayLayout(signed(width), 4),
        "entropy": signed(width),
        "saturated": 1,
        "vanished": 1,
    }
    return command_layout(config.f), data.StructLayout(reply)


class Core(wiring.Component):
    """Executes matrix commands, with the same bits as the model `core.tensor.golden.fixed.execute`.

    Eigenvalue commands go to `Eigensystem`, other commands to `TwoBodyDatapath`. Both work at the
    same time, and replies keep the order of the commands. Opcodes are not validated. The host must
    not send an unknown one, or one that needs hardware which `config` leaves out.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of ``{opcode, u: 4×4, x: 4×4 Complex(f+2)}``
    o: stream of ``{y: 4×4 Complex(f+2), weight: signed(f+2), values: 4 × signed(f+2),
       entropy: signed(f+2), saturated: 1, vanished: 1}``
    """

    #: Depth of the queue that tracks the commands in progress.
    DEPTH = 64

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        command, reply = core_layouts(config)
        super().__init__({"i": In(stream.Signature(command)), "o": Out(stream.Signature(reply))})

    def model(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        """Return the hardware's exact reply for integer matrices `u` and `x`, (..., 4, 4, 2)."""
        return fixed.execute(opcode, u, x, self.config.f, self.config.arithmetic)

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i, self.o
        units: dict[str, wiring.Component] = {}
        if self.config.lanes:
            units["gossip"] = TwoBodyDatapath(config=self.config)
        if self.config.cordics:
            units["eigensystem"] = Eigensystem(config=self.config)
        for name, unit in units.items():
            m.submodules[name] = unit
            m.d.comb += [unit.i.payload[n].eq(i.payload[n]) for n, _ in unit.i.payload.shape()]
        if len(units) == 1:
            m.d.comb += [
                unit.i.valid.eq(i.valid),
                i.ready.eq(unit.i.ready),
                o.valid.eq(unit.o.valid),
                unit.o.ready.eq(o.ready),
            ]
            # The rest stays zero.
            m.d.comb += [o.payload[n].eq(unit.o.payload[n]) for n, _ in unit.o.payload.shape()]
            return m

        gossip, eigen = units.values()
        # For each command in progress, which of the two units will reply.
        m.submodules.order = order = Queue(1, depth=self.DEPTH)
        m.submodules.turn = turn = StreamRegister(1)
        wiring.connect(m, order.o, turn.i)
        # A copy of `turn`, to limit fan-out: it selects all bits of a reply.
        is_eigen = Signal(attrs={"keep": 1}, reset_less=True)
        with m.If(turn.i.ready):
            m.d.sync += is_eigen.eq(order.o.payload)
        # A command is routed a cycle after it arrives, and entered in `order` a cycle after it is
        # taken. The next command waits until then.
        asked, to_eigen = Signal(), Signal()
        m.d.sync += [
            asked.eq(i.valid & ~i.ready & ~order.i.valid),
            to_eigen.eq(Cat(*(i.payload.opcode == code for code in SPECTRAL)).any()),
            order.i.valid.eq(i.valid & i.ready),
            order.i.payload.eq(to_eigen),
        ]
        m.d.comb += [
            gossip.i.valid.eq(asked & order.i.ready & ~to_eigen),
            eigen.i.valid.eq(asked & order.i.ready & to_eigen),
            i.ready.eq(asked & order.i.ready & Mux(to_eigen, eigen.i.ready, gossip.i.ready)),
            turn.o.ready.eq(o.valid & o.ready),
            o.valid.eq(turn.o.valid & Mux(turn.o.payload, eigen.o.valid, gossip.o.valid)),
            eigen.o.ready.eq(turn.o.valid & turn.o.payload & o.ready),
            gossip.o.ready.eq(turn.o.valid & ~turn.o.payload & o.ready),
        ]
        for name, _ in o.payload.shape():
            parts = [
                (turn, payload[name])
                for payload, turn in ((eigen.o.payload, is_eigen), (gossip.o.payload, ~is_eigen))
                if name in dict(payload.shape())
            ]
            m.d.comb += Value.cast(o.payload[name]).eq(onehot_mux(*zip(*parts, strict=True)))
        return m
