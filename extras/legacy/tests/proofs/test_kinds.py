"""Commands of one kind overlap, others wait for them: proven of the engine, for any packets.

The gateware is that of `Engine`, but for lanes and rounds. These take any number of cycles, as the
solver chooses, and are known by their ports alone.
"""

from typing import Any

import pytest
from amaranth import ClockDomain, Module, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import wiring

from tmesh.core.config import CoreConfig
from tmesh_hw.engine import Engine
from tmesh_legacy.hw.resident import Resident
from tmesh_legacy.hw.rounds.rounds import Rounds
from tmesh_sim.solver import proven

pytestmark = pytest.mark.long

CONFIG = CoreConfig(
    f=8, lanes=0, gossip_lanes=1, agents=4, operators=1, rounds=2, link=64, cordics=0
)


class AnyLanes(wiring.Component):
    """A `Resident`, idle some time after its last bundle; `hasty`: as soon as there is no other."""

    def __init__(self, real: Any, hasty: bool) -> None:
        super().__init__(dict(real.signature.members.items()))
        self.flying, self._hasty = Signal(), hasty

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        here = Signal()
        m.d.comb += [
            self.i.ready.eq(AnySeq(1)),
            self.flying.eq(here | self.i.valid),
            self.idle.eq(~self.i.valid if self._hasty else ~self.flying),
        ]
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += here.eq(1)
        with m.Elif(AnySeq(1)):
            m.d.sync += here.eq(0)
        return m


class AnyRounds(wiring.Component):
    """`Rounds`, of which one is gathered at a time, and then some are under way; `hasty`: it is
    idle even then."""

    def __init__(self, real: Any, hasty: bool) -> None:
        super().__init__(dict(real.signature.members.items()))
        self.going, self._hasty = Signal(), hasty

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        gathering, ways, starts, gathered, ends = Signal(), Signal(2), Signal(), Signal(), Signal()
        m.d.comb += [
            self.start.ready.eq(~gathering & AnySeq(1)),
            starts.eq(self.start.valid & self.start.ready),
            gathered.eq(gathering & (ways != 3) & AnySeq(1)),
            ends.eq((ways != 0) & AnySeq(1)),
            self.going.eq(starts | gathering | (ways != 0)),
            self.i.ready.eq(AnySeq(1)),
            self.read.eq(AnySeq(self.read.shape().size)),
            self.read.valid.eq((gathering | (ways != 0)) & AnySeq(1)),
            self.write.eq(AnySeq(self.write.shape().size)),
            self.write.valid.eq((ways != 0) & AnySeq(1)),
            self.o.valid.eq((ways != 0) & AnySeq(1)),
        ]
        m.d.sync += [
            gathering.eq(starts | (gathering & ~gathered)),
            ways.eq(ways + gathered - ends),
            self.idle.eq(~self.going | self._hasty),
        ]
        return m


class Proof(Elaboratable):
    """Any words, and replies taken in any cycle."""

    def __init__(self, dut: Engine, lanes: AnyLanes, rounds: AnyRounds) -> None:
        self.dut, self.lanes, self.rounds = dut, lanes, rounds

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        lanes, rounds = self.lanes, self.rounds
        m.d.comb += [
            dut.i.valid.eq(AnySeq(1)),
            dut.i.payload.eq(AnySeq(dut.i.payload.shape().size)),
            dut.o.ready.eq(AnySeq(1)),
            Assert(~(rounds.going & lanes.flying)),
            # A round reads and writes only the places that it asked for.
            Assert(~rounds.read.valid | (lanes.read == rounds.read)),
            Assert(~rounds.write.valid | (lanes.write == rounds.write)),
            # An operator is loaded only while all parts are idle.
            Assert(~(lanes.form.valid & lanes.flying)),
            # Other writes happen only while all parts are idle.
            Assert(~(lanes.write.valid & ~rounds.write.valid & (rounds.going | lanes.flying))),
        ]
        return m


def check(hasty_lanes: bool = False, hasty_rounds: bool = False) -> bool:
    """Whether lanes, rounds and single states keep apart."""
    real = Resident(f=CONFIG.f, lanes=CONFIG.gossip_lanes, rows=CONFIG.rows)
    lanes, rounds = AnyLanes(real, hasty_lanes), AnyRounds(Rounds(config=CONFIG), hasty_rounds)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tmesh_legacy.hw.resident.engine_wiring.Resident", lambda **_: lanes)
        patch.setattr("tmesh_legacy.hw.rounds.engine_wiring.Rounds", lambda **_: rounds)
        return proven(Proof(Engine(config=CONFIG), lanes, rounds))


def test_commands_of_other_kinds_wait() -> None:
    assert check()
    # The proof would notice lanes and rounds that are not waited for.
    assert not check(hasty_lanes=True)
    assert not check(hasty_rounds=True)
