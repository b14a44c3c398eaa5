"""Wrappers that let the tensor engine's blocks, which never stall, wait for their receiver."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor import TensorJacobi
from tmesh_hw.tensor.formats import QUAD, Format
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.microcode import TASK
from tmesh_hw.vendor import vendor_of


class PatientBlock(wiring.Component):
    """Runs a `block` of pulses at its interval, on operands whose results fit a queue.

    The layouts `operand` and `result` may rename the bits of its payloads, or append to them.
    `ports` are further members, which a subclass connects.

    Members
    -------
    i, o: streams of the block's operands and results
    """

    #: Whether the block spans so much of a chip that its handshake limits the clock. Its interval
    #: must be at least 2, and `Packets` then relies on its credits.
    is_wide = False

    #: Whether the block computes on its inputs in their own cycle. The ports clip the numbers in
    #: that cycle too, so a vendor may put a register in between.
    has_bare_inputs = False

    #: Whether `latency` holds for every vendor. The results of quicker arithmetic are then delayed.
    has_one_latency = False

    def __init__(self, block: Any, operand: Any = None, result: Any = None, **ports: Any) -> None:
        self.block, self.interval = block, block.interval
        self.latency = self._count_natural_latency(None)
        i = stream.Signature(operand or block.i.payload.shape())
        o = stream.Signature(result or block.o.payload.shape())
        super().__init__({"i": In(i), "o": Out(o), **ports})

    @property
    def format(self) -> Format:
        """The format of the block's numbers, if it takes the parameter `f`."""
        return self.block.format

    def count_latency(self, platform: Any) -> int:
        """Return the latency with the arithmetic of the vendor of `platform`."""
        return self.latency if self.has_one_latency else self._count_natural_latency(platform)

    def _count_natural_latency(self, platform: Any) -> int:
        block = self.block
        own = block.count_latency(platform) if hasattr(block, "count_latency") else block.latency
        return self.count_input_stages(platform) + own + Queue.latency

    def count_input_stages(self, platform: Any) -> int:
        """Count the registers between `i` and the block: 0 or 1."""
        return int(self.has_bare_inputs and vendor_of(platform).stages_bare_inputs)

    def count_in_flight(self, platform: Any) -> int:
        """Return the most operands whose results have not left. The full rate needs them all."""
        needed = (self.count_latency(platform) + self.is_wide) // self.interval + 1
        return needed if vendor_of(platform).pays_per_register else self._depth - 2

    @property
    def _depth(self) -> int:
        """The entries of the results' `Queue` in an FPGA. It stops two entries early."""
        return 1 << (self.latency // self.interval + 2).bit_length()

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        credits = self.count_in_flight(platform)
        results = make_queue(self.o.payload.shape(), platform, depth=self._depth, needed=credits)
        m.submodules.results = results
        wiring.connect(m, results.o, wiring.flipped(self.o))
        owed = Signal(range(credits + 1))
        takes = block.i.valid
        operand = self.i.payload
        if self.count_input_stages(platform):
            takes = Signal()
            m.d.sync += block.i.valid.eq(takes)
            operand = vendor_of(platform).delay_line(m, operand, 1)
        m.d.sync += owed.eq(owed + takes - (self.o.valid & self.o.ready))
        since = delay_pulse(m, takes, block.interval)
        if self.is_wide and vendor_of(platform).tunes_handshakes:
            # `owed` counts an operand a cycle late, but the interval blocks that cycle anyway.
            m.d.sync += self.i.ready.eq((owed < credits) & ~since[: block.interval - 1].any())
        else:
            m.d.comb += self.i.ready.eq((owed < credits) & ~since[1 : block.interval].any())
        padding = self.count_latency(platform) - self._count_natural_latency(platform)
        m.d.comb += [
            takes.eq(self.i.valid & self.i.ready),
            block.i.payload.eq(operand),
            results.i.payload.eq(add_delays(m, block.o.payload, padding, reset_less=True)[-1]),
            results.i.valid.eq(add_delays(m, block.o.valid, padding)[-1]),
        ]
        self.adapt_ports(m, platform, results.i.payload)
        return m

    def adapt_ports(self, m: Module, platform: Any, result: Any) -> None:
        """Let a subclass drive the block's further ports, or change its `result`."""


class PatientJacobi(wiring.Component):
    """Runs a `TensorJacobi` by the rules of its ports. It feeds as late as they allow.

    Members
    -------
    i: stream of ``{quad, task}``. o: stream of `SOLVED`.
    """

    def __init__(self, *, lanes: int) -> None:
        self.block = TensorJacobi(lanes=lanes)
        i = stream.Signature(struct(quad=QUAD, task=TASK))
        super().__init__({"i": In(i), "o": Out(stream.Signature(SOLVED))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        m.submodules.results = results = Queue(SOLVED, depth=64)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        is_same, takes = self.i.payload.task == block.task, block.i.valid
        changes = self.i.valid & ~is_same & block.idle
        with m.If(changes):
            m.d.sync += block.task.eq(self.i.payload.task)
        pauses = delay_pulse(m, changes, 4)[1:].any() | delay_pulse(m, takes, 2)[1:].any()
        m.d.comb += [
            self.i.ready.eq(is_same & add_delays(m, block.accepts, 12)[-1] & ~pauses),
            takes.eq(self.i.valid & self.i.ready),
            block.i.payload.eq(self.i.payload.quad),
            block.room.eq(results.level < 16),
            results.i.payload.eq(block.o.payload),
            results.i.valid.eq(block.o.valid),
        ]
        return m
