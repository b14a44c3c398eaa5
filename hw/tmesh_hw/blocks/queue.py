"""A queue for wide payloads."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import stream, wiring
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.blocks.stream_register import PART
from tmesh_hw.vendor import vendor_of

#: The depths that a `Queue` allows.
DEPTHS = (4, 8, 16, 32, 64)


class Queue(wiring.Component):
    """A FIFO in LUT memory that passes one payload per cycle from ``i`` to ``o``. Latency 1.

    To avoid a write enable on the wide memory, the input is written to a spare entry in every
    cycle. Accepting a payload only advances the write pointer. The signals ``i.ready`` and
    ``o.valid`` come from registers.

    Parameters
    ----------
    shape: shape of the payload.
    depth: entries of the memory; the queue holds one fewer.
    in_luts: whether to forbid a block RAM, which synthesis picks if a register follows `o`. A
       vendor without LUT memory ignores it.
    guarded: whether `i.ready` and `o.valid` gate the transfers. Without that, the user must never
       overfill the queue or read an empty one. If it then reads neither flag, synthesis drops the
       counter `level`, whose carry chain would otherwise follow a late `o.ready`.

    Members
    -------
    i, o: streams of `shape`
    level: the number of payloads in the queue
    """

    latency = interval = 1

    def __init__(
        self, shape: ShapeLike, *, depth: int = 16, in_luts: bool = False, guarded: bool = True
    ) -> None:
        self._in_luts, self._is_guarded = in_luts, guarded
        self.depth = check_choice("depth", depth, DEPTHS)
        super().__init__(
            {
                "i": In(stream.Signature(shape)),
                "o": Out(stream.Signature(shape)),
                "level": Out(range(depth)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, o = Value.cast(self.i.payload), Value.cast(self.o.payload)
        enters, leaves = (s.valid & s.ready for s in (self.i, self.o))
        if not self._is_guarded:
            enters, leaves = self.i.valid, self.o.ready
        level = self.level
        # `room` is a cycle late, so one more payload may still enter. During reset, payloads are
        # accepted and dropped.
        room = Signal(init=1)
        m.d.comb += self.i.ready.eq(room)
        m.d.sync += [
            level.eq(level + enters - leaves),
            room.eq(level < self.depth - 2),
            self.o.valid.eq(enters | Mux(leaves, level > 1, level > 0)),
        ]
        count = -(-len(i) // PART)
        into, out_of = (
            self._add_pointers(m, name, moves, count, platform)
            for name, moves in (("into", enters), ("out_of", leaves))
        )
        size = -(-len(i) // count)
        in_luts = self._in_luts and vendor_of(platform).has_lut_memory
        attributes = {"ram_style": "distributed"} if in_luts else {}
        for n in range(count):
            part = slice(n * size, (n + 1) * size)
            memory = Memory(shape=len(i[part]), depth=self.depth, init=[], attrs=attributes)
            m.submodules[f"part{n}"] = memory
            write = memory.write_port()
            read = memory.read_port(domain="comb")
            m.d.comb += [
                write.addr.eq(into[n]),
                write.data.eq(i[part]),
                write.en.eq(1),
                read.addr.eq(out_of[n]),
                o[part].eq(read.data),
            ]
        return m

    def _add_pointers(
        self, m: Module, name: str, moves: ValueLike, count: int, platform: Any
    ) -> list[Value]:
        """Add a FIFO read or write pointer that advances whenever `moves` is high.

        The FIFO's wide memory is cut into `count` slices. Return a list with the pointer for each
        slice; on some devices these are separate registers, to limit fan-out.
        """
        apart = vendor_of(platform).duplicates(count)
        turns = [
            Signal(range(self.depth), name=f"{name}{n}", attrs={"keep": 1}) for n in range(apart)
        ]
        with m.If(moves):
            m.d.sync += [turn.eq(turn + 1) for turn in turns]
        return [turns[n * apart // count] for n in range(count)]
