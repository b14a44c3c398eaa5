"""The rules of AXI hold at every top: for any block or engine inside, and for any other side.

Rules have their numbers in IHI 0022 (AXI4-Lite) and IHI 0051 (AXI4-Stream). A reset may fall
at any time. The block inside may answer anything, so none of its faults breaks them.
"""

from typing import Any, cast

import pytest
from amaranth import Cat, ClockSignal, Const, Elaboratable, Module, Mux, Signal, Value
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.engine import Engine
from tmesh_hw.export import AxiStreamTop, Packets
from tmesh_hw.ip import IpTop
from tmesh_hw.layouts import word_layout
from tmesh_sim.solver import proven


class Anything(wiring.Component):
    """A block, or an engine, that does anything at any time."""

    def __init__(self, shape: Any) -> None:
        self.config, self.digest = CoreConfig(link=32), 0
        super().__init__({"i": In(stream.Signature(shape)), "o": Out(stream.Signature(shape))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.d.comb += [
            self.i.ready.eq(AnySeq(1)),
            self.o.valid.eq(AnySeq(1)),
            Value.cast(self.o.payload).eq(AnySeq(len(Value.cast(self.o.payload)))),
        ]
        return m


class Channel(Elaboratable):
    """A channel, and whether its sender keeps the rules. spoiled: VALID does not wait.

    Members
    -------
    silent: VALID is low in a reset, and until an edge after it (IHI 0022 A3.1.2, IHI 0051 2.8.2)
    steady: VALID and its payload wait for READY (IHI 0022 A3.2.1, IHI 0051 2.2.1)
    """

    def __init__(
        self, resetn: Value, valid: Value, ready: Value, payload: Value, *, spoiled: bool = False
    ) -> None:
        self.resetn, self.valid, self.ready, self.payload = resetn, valid, ready, payload
        self.silent, self.steady, self._spoiled = Signal(), Signal(), spoiled

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        valid = Signal()
        m.d.comb += valid.eq(self.valid & AnySeq(1) if self._spoiled else self.valid)
        released, waited = (Signal(name=name, reset_less=True) for name in ("released", "waited"))
        before = Signal(len(self.payload), reset_less=True)
        m.d.outside += [
            released.eq(self.resetn),
            waited.eq(valid & ~self.ready),
            before.eq(self.payload),
        ]
        m.d.comb += [
            self.silent.eq((self.resetn & released) | ~valid),
            self.steady.eq(~(waited & released & self.resetn) | (valid & (self.payload == before))),
        ]
        return m


class StreamProof(Elaboratable):
    """The top of a block. spoiled: its VALID does not wait. hasty: "valid" or "ready" is high in a
    reset."""

    def __init__(self, block: wiring.Component, *, spoiled: bool = False, hasty: str = "") -> None:
        self.top, self._spoiled = AxiStreamTop(block), spoiled
        self._hasty = hasty

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.top = top = self.top
        i, o = top.streams["i"], top.streams["o"]
        m.d.comb += [top.aclk.eq(ClockSignal("outside")), top.aresetn.eq(AnySeq(1))]
        m.d.comb += [one.eq(AnySeq(len(one))) for one in (i["payload"], i["valid"], o["ready"])]
        valid, ready = (
            signal | (~top.aresetn if self._hasty == name else 0)
            for name, signal in (("valid", o["valid"]), ("ready", i["ready"]))
        )
        m.submodules.replies = replies = Channel(
            top.aresetn, valid, o["ready"], o["payload"], spoiled=self._spoiled
        )
        # READY has no such rule in AXI, but a sender may count on it.
        m.submodules.taken = taken = Channel(top.aresetn, ready, Const(1), Const(0))
        m.d.comb += [Assert(one) for one in (replies.silent, replies.steady, taken.silent)]
        return m


#: Channels of an engine's top by the start of their names, each with its payload.
ASKED = {
    "s_axis_t": ("data", "last"),
    "s_axil_aw": ("addr",),
    "s_axil_w": ("data", "strb"),
    "s_axil_ar": ("addr",),
}
ANSWERED = {"m_axis_t": ("data", "last"), "s_axil_b": ("resp",), "s_axil_r": ("data", "resp")}


class EngineProof(Elaboratable):
    """The top of an engine. Once the other side breaks a rule, nothing counts until a reset.

    spoiled: the channel of answers that does not wait.
    """

    def __init__(self, spoiled: str = "") -> None:
        self.top, self._spoiled = IpTop(cast(Engine, Anything(word_layout(32)))), spoiled

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.top = top = self.top
        port, channels = top.signals, dict[str, Channel]()
        resetn = port["aresetn"]
        m.d.comb += [port["aclk"].eq(ClockSignal("outside")), resetn.eq(AnySeq(1))]
        for start, parts in (ASKED | ANSWERED).items():
            valid, ready = port[f"{start}valid"], port[f"{start}ready"]
            payload = [port[start + part] for part in parts]
            free = [ready] if start in ANSWERED else [valid, *payload]
            m.d.comb += [one.eq(AnySeq(len(one))) for one in free]
            m.submodules[start] = channels[start] = Channel(
                resetn, valid, ready, Cat(payload), spoiled=start == self._spoiled
            )
        broken, trusted = Signal(reset_less=True), Signal()
        m.d.comb += trusted.eq(~broken & Cat(channels[start].steady for start in ASKED).all())
        m.d.outside += broken.eq(~trusted & resetn)
        for start in ANSWERED:
            m.d.comb += Assert(channels[start].silent | ~trusted)
            m.d.comb += Assert(channels[start].steady | ~trusted)
        # An answer comes after its address and its data, and once (IHI 0022 A3.3.1).
        for answer, asked in (("b", "aw"), ("b", "w"), ("r", "ar")):
            taken, given = (
                port[f"s_axil_{start}valid"] & port[f"s_axil_{start}ready"]
                for start in (asked, answer)
            )
            owed = Signal(2, name=f"{asked}_owed", reset_less=True)
            m.d.outside += owed.eq(Mux(resetn, owed + taken - given, 0))
            m.d.comb += Assert(~port[f"s_axil_{answer}valid"] | (owed == 1) | ~trusted)
        return m


@pytest.mark.long_cases(packets=[True])
@pytest.mark.parametrize("packets", [False, True])
def test_the_top_of_any_block_keeps_the_rules(packets: bool) -> None:
    """`tmesh verilog` exports packets. These have two beats, TLAST and TUSER."""

    def block() -> wiring.Component:
        inside = Anything(data.StructLayout({"first": 2, "second": 2, "flag": 1}))
        return Packets(inside, 32) if packets else inside

    assert proven(StreamProof(block()))
    assert not proven(StreamProof(block(), spoiled=True))
    assert not proven(StreamProof(block(), hasty="valid"))
    assert not proven(StreamProof(block(), hasty="ready"))


def test_the_top_of_any_engine_keeps_the_rules() -> None:
    assert proven(EngineProof())


@pytest.mark.slow_cases(channel=["s_axil_b", "s_axil_r"])
@pytest.mark.parametrize("channel", ANSWERED)
def test_an_answer_that_does_not_wait_is_found(channel: str) -> None:
    assert not proven(EngineProof(channel))
