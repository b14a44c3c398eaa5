"""The unit that executes the operations of a MATRIX command in an engine for poses."""

from typing import Any

from amaranth import Module, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import OPCODE_BITS, Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import operations
from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import matrix
from tmesh_robots.hw.eigen.eigensystem import Eigensystem


def matrix_layouts(config: CoreConfig) -> tuple[data.StructLayout, data.StructLayout]:
    """Return the payload layouts of a `MatrixUnit`'s command and reply."""
    width = config.f + 2
    reply = {
        "y": matrix(4, width),
        "weight": signed(width),
        "values": NamedArray(signed(width), 4),
        "entropy": signed(width),
        "saturated": 1,
        "vanished": 1,
    }
    return data.StructLayout(
        {"opcode": OPCODE_BITS, "u": matrix(4, width), "x": matrix(4, width)}
    ), data.StructLayout(reply)


class MatrixUnit(wiring.Component):
    """Executes matrix commands, with the same bits as `core.tensor.golden.operations.execute`.

    The unit gives `Eigensystem` the layouts of a whole MATRIX packet, of which the operator `u` is
    ignored, and `weight` and `vanished` stay zero. Replies keep the order of the commands. Opcodes
    are not validated, since the engine refuses all that are not `Opcode.available`.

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
        command, reply = matrix_layouts(config)
        super().__init__({"i": In(stream.Signature(command)), "o": Out(stream.Signature(reply))})

    def model(self, opcode: Opcode, u: IntArray, x: IntArray) -> operations.Reply:
        """Return the hardware's exact reply for integer matrices `u` and `x`, (..., 4, 4, 2)."""
        return operations.execute(opcode, u, x, self.config.f)

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i, self.o
        m.submodules.eigensystem = unit = Eigensystem(config=self.config)
        m.d.comb += [unit.i.payload[n].eq(i.payload[n]) for n, _ in unit.i.payload.shape()]
        m.d.comb += [
            unit.i.valid.eq(i.valid),
            i.ready.eq(unit.i.ready),
            o.valid.eq(unit.o.valid),
            unit.o.ready.eq(o.ready),
        ]
        # The rest stays zero.
        m.d.comb += [o.payload[n].eq(unit.o.payload[n]) for n, _ in unit.o.payload.shape()]
        return m
