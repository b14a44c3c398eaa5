"""A register slice for streams."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.hdl import ShapeLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.vendor import vendor_of

#: Bits of a payload that one register enables.
PART = 64


class StreamRegister(wiring.Component):
    """Registers a stream, so that no combinational path joins ``i`` and ``o``. Latency 1.

    This breaks long timing paths, and makes simulation faster. It passes a payload only every
    second or third cycle; for one per cycle, use `Queue`.

    Parameters
    ----------
    shape: shape of the payload.
    every: cycles between payloads, 2 or 3. With 3, `o.ready` does not feed the enables of the
       payload's registers directly, which eases timing.

    Members
    -------
    i, o: streams of `shape`
    """

    latency = 1

    def __init__(self, shape: ShapeLike, *, every: int = 2) -> None:
        self.interval = check_choice("every", every, (2, 3))
        super().__init__({"i": In(stream.Signature(shape)), "o": Out(stream.Signature(shape))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, o = Value.cast(self.i.payload), Value.cast(self.o.payload)
        parts = [slice(n, n + PART) for n in range(0, len(i), PART)]
        # Synthesis would merge `free` with a slice's enable, which may lie far from the handshake.
        there = Signal()
        free = Signal(init=1, attrs={"keep": 1} if len(parts) > 1 else {})
        kept = Signal(len(i), reset_less=True)
        enters = self.i.valid & free
        there_next = Mux(there, ~self.o.ready, enters)
        free_next = ~there_next if self.interval == 2 else ~there & ~enters
        m.d.comb += [self.i.ready.eq(free), self.o.valid.eq(there), o.eq(kept)]
        m.d.sync += [there.eq(there_next), free.eq(free_next)]
        # One enable register per slice, to limit fan-out.
        takes = vendor_of(platform).duplicate_register(
            m, free_next, len(parts), name="takes", init=1
        )
        for part, taking in zip(parts, takes, strict=True):
            with m.If(taking):
                m.d.sync += kept[part].eq(i[part])
        return m
