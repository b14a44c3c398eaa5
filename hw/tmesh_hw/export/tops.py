"""Top modules around a stream component, with AXI4-Stream names."""

from typing import Any

from amaranth import Cat, ClockDomain, Elaboratable, Module, Signal, Value
from amaranth.lib import wiring

from tmesh.support.errors import InvalidInput
from tmesh_hw.axi import add_axi_reset
from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.export.packets import Packets
from tmesh_hw.export.word_packets import WordPackets
from tmesh_hw.layouts import can_wait, struct


def list_streams(component: wiring.Component) -> list[tuple[str, str]]:
    """List the streams of `component`, each with the prefix of its ports in Verilog."""
    streams = ("i", "s_axis"), ("o", "m_axis"), ("i_u", "s_axis_u")
    return [(side, prefix) for side, prefix in streams if hasattr(component, side)]


class StreamTop(Elaboratable):
    """A minimal top module that gives a component's streams AXI4-Stream port names.

    The input becomes ``s_axis_*`` and the output ``m_axis_*``, with clock ``aclk`` and reset
    ``aresetn``. It is meant for simulation and for counting cells. It does not enforce AXI's
    handshake rules, as `AxiStreamTop` does.

    TDATA is the payload, with its first member in the lowest bits, padded with zeros to whole
    bytes. A component without back pressure ignores m_axis_tready.
    """

    def __init__(self, component: wiring.Component) -> None:
        self.component = component
        self.aclk, self.aresetn = Signal(name="aclk"), Signal(name="aresetn")
        self.streams: dict[str, dict[str, Any]] = {}
        for side, prefix in list_streams(component):
            width = len(Value.cast(getattr(component, side).payload))
            self.streams[side] = {
                "payload": Signal(-(-width // 8) * 8, name=f"{prefix}_tdata"),
                "valid": Signal(name=f"{prefix}_tvalid"),
                "ready": Signal(name=f"{prefix}_tready"),
            }

    @property
    def ports(self) -> list[Signal]:
        """The signals that become the Verilog module's ports: clock, reset and all stream pins."""
        streams = [part for stream in self.streams.values() for part in stream.values()]
        signals = [pin for part in streams for pin in getattr(part, "parts", [part])]
        return [self.aclk, self.aresetn, *signals]

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.domains.sync = domain = ClockDomain()
        # Register the reset: it has a high fan-out, and a simulator evaluates logic that depends on
        # an input twice.
        reset = Signal(init=1, reset_less=True)
        m.d.sync += reset.eq(~self.aresetn)
        m.d.comb += [domain.clk.eq(self.aclk), domain.rst.eq(reset)]
        m.submodules.core = self.component
        i, o = self.streams["i"], self.streams["o"]
        m.d.comb += [
            Value.cast(self.component.i.payload).eq(i["payload"]),
            self.component.i.valid.eq(i["valid"]),
            i["ready"].eq(self.component.i.ready if can_wait(self.component.i) else 1),
            o["payload"].eq(Value.cast(self.component.o.payload)),
            o["valid"].eq(self.component.o.valid),
        ]
        if can_wait(self.component.o):
            m.d.comb += self.component.o.ready.eq(o["ready"])
        if u := self.streams.get("i_u"):
            port = self.component.i_u
            m.d.comb += [port.payload.eq(u["payload"]), port.valid.eq(u["valid"]), u["ready"].eq(1)]
        return m


class AxiStreamTop(StreamTop):
    """A top module that gives a streaming component fully compliant AXI4-Stream ports (IHI 0051).

    No output depends combinationally on an input. VALID and its payload stay stable until READY,
    and VALID is low during a reset. Queues at the input and the output ensure this, and together
    add `LATENCY` cycles. If the component streams packets of words (the class `Packets`), the ports
    include TUSER and TLAST. `WordPackets` are meant for a DMA, and also get a constant TKEEP.

    Raises ``ValueError`` for a component whose output cannot stall.
    """

    #: Clock cycles that both queues add.
    LATENCY = 2 * Queue.latency

    def __init__(self, component: wiring.Component) -> None:
        if not can_wait(component.o):
            kind = type(component).__name__
            raise InvalidInput(f"component must be able to wait with its output, not {kind}")
        super().__init__(component)
        if isinstance(component, Packets):
            for side, prefix in list_streams(component):
                members = getattr(component, side).payload.shape().members.items()
                pins = [Signal(size, name=f"{prefix}_t{name}") for name, size in members if size]
                self.streams[side]["payload"] = Cat(pins)
        if isinstance(component, WordPackets):
            self.streams["o"]["keep"] = Signal(
                len(component.o.payload.data) // 8, name="m_axis_tkeep"
            )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        reset = add_axi_reset(m, self.aclk, self.aresetn)
        m.submodules.core = component = self.component
        m.submodules.into = into = _make_port_queue(component.i.payload.shape(), platform)
        m.submodules.out_of = out_of = _make_port_queue(component.o.payload.shape(), platform)
        m.d.comb += [
            component.i.payload.eq(into.o.payload),
            component.i.valid.eq(into.o.valid),
            into.o.ready.eq(component.i.ready),
        ]
        wiring.connect(m, component.o, out_of.i)
        i, o = self.streams["i"], self.streams["o"]
        m.d.comb += [
            Value.cast(into.i.payload).eq(i["payload"]),
            into.i.valid.eq(i["valid"]),
            i["ready"].eq(into.i.ready & ~reset),
            o["payload"].eq(Value.cast(out_of.o.payload)),
            o["valid"].eq(out_of.o.valid & ~reset),
            out_of.o.ready.eq(o["ready"]),
        ]
        if "keep" in o:
            m.d.comb += o["keep"].eq(-1)
        if "i_u" in self.streams:
            self._queue_operator(m, platform, into)
        return m

    def _queue_operator(self, m: Module, platform: Any, operands: Queue) -> None:
        """Queue the beats of U in lockstep with the `operands`, so that neither overtakes.

        A beat on either port takes an entry of both queues, which notes the ports that had one.
        """
        component, i, u = self.component, self.streams["i"], self.streams["i_u"]
        entry = struct(has_operand=1, has_beat=1, beat=component.i_u.payload.shape())
        m.submodules.into_u = queue = _make_port_queue(entry, platform)
        head = queue.o.payload
        m.d.comb += [
            queue.i.payload.eq(Cat(i["valid"], u["valid"], u["payload"])),
            queue.i.valid.eq(i["valid"] | u["valid"]),
            operands.i.valid.eq(queue.i.valid),
            u["ready"].eq(i["ready"]),
            queue.o.ready.eq(component.i.ready),
            component.i.valid.eq(queue.o.valid & head.has_operand),
            component.i_u.valid.eq(queue.o.valid & queue.o.ready & head.has_beat),
            component.i_u.payload.eq(head.beat),
        ]


def _make_port_queue(shape: Any, platform: Any) -> Any:
    """Return the shortest queue that passes a beat in each cycle."""
    return make_queue(shape, platform, depth=4, needed=2)
