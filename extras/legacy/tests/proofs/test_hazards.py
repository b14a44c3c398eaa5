"""Rounds have the effect of one after another: no read passes a write, whatever the timing."""

from typing import Any

import pytest
from amaranth import ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import wiring
from amaranth.sim import Simulator

from tmesh.core.config import CoreConfig
from tmesh_legacy.hw.resident import Resident
from tmesh_legacy.hw.resident.resident import WRITE_LATENCY, read_latency
from tmesh_legacy.hw.rounds import completion, operand_fetch, rounds
from tmesh_legacy.hw.rounds.operand_fetch import OperandFetch
from tmesh_legacy.hw.rounds.rounds import Rounds
from tmesh_legacy.hw.rounds.scoreboard import Scoreboard
from tmesh_sim.solver import proven

#: With several lanes, memory takes longer.
CONFIGS = [
    CoreConfig(
        f=8, lanes=0, gossip_lanes=lanes, agents=4, operators=2, rounds=2, link=128, cordics=0
    )
    for lanes in (1, 2)
]


def drive(m: Module, *ports: Any) -> None:
    """Any payload, in any cycle."""
    for port in ports:
        size = port.payload.shape().size
        m.d.comb += [port.valid.eq(AnySeq(1)), port.payload.eq(AnySeq(size))]


class Reads(Elaboratable):
    """`OperandFetch` with any packets. States are written in the order of the claims, at any time,
    and can be read `WRITE_LATENCY` + `late` cycles later."""

    def __init__(self, dut: OperandFetch, scoreboard: Scoreboard, late: int) -> None:
        self.dut, self.scoreboard, self.late = dut, scoreboard, late

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        drive(m, dut.start, dut.i)
        # One state is looked at, any.
        claim, count = self.scoreboard, self.scoreboard.count
        started, kept, place = Signal(), Signal.like(claim.place), Signal.like(claim.place)
        m.d.comb += place.eq(Mux(started, kept, AnySeq(len(kept.as_value()))))
        m.d.sync += [started.eq(1), kept.eq(place)]

        # A ring of the claims that are still to be written, and whether each is of that state.
        into, out_of = (Signal(count, name=name, init=1) for name in ("into", "out_of"))
        claimed, awaited = Signal(count), Signal(count)
        m.d.comb += [
            dut.o.ready.eq(AnySeq(1)),
            dut.release.eq((claimed & out_of).any() & AnySeq(1)),
        ]
        left = Mux(dut.release, ~out_of, -1)
        m.d.sync += [claimed.eq(claimed & left), awaited.eq(awaited & left)]
        with m.If(dut.release):
            m.d.sync += out_of.eq(out_of.rotate_left(1))
        with m.If(claim.claims):
            m.d.sync += [
                claimed.eq((claimed & left) | into),
                awaited.eq((awaited & left) | Mux(claim.place == place, into, 0)),
                into.eq(into.rotate_left(1)),
            ]
        stale, written = awaited.any(), dut.release & (awaited & out_of).any()
        for _ in range(WRITE_LATENCY - 1 + self.late):
            m.d.sync += (later := Signal()).eq(written)
            stale, written = stale | later, later
        reads = dut.read.valid & ~dut.waits & (dut.read.place == place)
        m.d.comb += Assert(~(reads & stale))
        return m


class Blind(Scoreboard):
    """Never sees a conflict."""

    def elaborate(self, platform: Any) -> Module:
        m = super().elaborate(platform)
        m.d.comb += self.conflict.eq(0)
        return m


def reads_wait(config: CoreConfig, late: int = 0, kind: type[Scoreboard] = Scoreboard) -> bool:
    """Whether no state is read before earlier rounds have written it."""
    made = []

    def scoreboard(**parameters: int) -> Scoreboard:
        made.append(kind(**parameters))
        return made[-1]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(operand_fetch, "Scoreboard", scoreboard)
        return proven(Reads(OperandFetch(config=config), made[-1], late))


@pytest.mark.parametrize("config", CONFIGS, ids=["one lane", "two lanes"])
def test_no_round_reads_what_is_still_to_be_written(config: CoreConfig) -> None:
    assert reads_wait(config)
    # The proof would notice a write that comes a cycle later, and a conflict that is overlooked.
    assert not reads_wait(config, late=1)
    assert not reads_wait(config, kind=Blind)


class Stage(wiring.Component):
    """The ports of a block that has up to two transactions of any content inside."""

    def __init__(self, block: Any) -> None:
        super().__init__(dict(block.signature.members.items()))

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        count = Signal(2)
        enters, leaves = (s.valid & s.ready for s in (self.i, self.o))
        m.d.comb += [
            self.i.ready.eq((count != 2) & AnySeq(1)),
            self.o.valid.eq((count != 0) & AnySeq(1)),
            self.o.payload.eq(AnySeq(self.o.payload.shape().size)),
        ]
        m.d.sync += count.eq(count + enters - leaves)
        for name, value in (("busy", count != 0), ("level", count)):
            if name in self.signature.members:
                m.d.comb += getattr(self, name).eq(value)
        return m


class Idle(Elaboratable):
    """`Rounds` that are idle do nothing."""

    def __init__(self, dut: Rounds) -> None:
        self.dut = dut

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)
        m.submodules.dut = dut = self.dut
        drive(m, dut.start, dut.i)
        m.d.comb += [
            dut.o.ready.eq(AnySeq(1)),
            Assert(~(dut.idle & (dut.read.valid | dut.write.valid | dut.o.valid))),
        ]
        return m


class Hasty(OperandFetch):
    """Says that it has nothing to do."""

    def elaborate(self, platform: Any) -> Module:
        m = super().elaborate(platform)
        m.d.comb += self.busy.eq(0)
        return m


def test_idle_rounds_do_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    blocks = [(rounds, "FractionUnit"), (rounds, "Quotient")]
    blocks += [(completion, name) for name in ("Entropy", "SquareRoot", "Queue")]
    for module, name in blocks:
        real = getattr(module, name)
        stage = lambda *shape, real=real, **rest: Stage(real(*shape, **rest))  # noqa: E731
        monkeypatch.setattr(module, name, stage)
    assert proven(Idle(Rounds(config=CONFIGS[0])))
    # The proof would notice a part whose work is forgotten.
    monkeypatch.setattr(rounds, "OperandFetch", Hasty)
    assert not proven(Idle(Rounds(config=CONFIGS[0])))


@pytest.mark.parametrize("lanes", [1, 2])
def test_memory_takes_as_long_as_the_proof_has_it(lanes: int) -> None:
    """Read in the first cycle in which what is written can be, and in the one before."""
    seen = []
    for wait in (WRITE_LATENCY - 1, WRITE_LATENCY):
        dut = Resident(f=8, lanes=lanes, rows=2)

        async def bench(ctx: Any, dut: Resident = dut, wait: int = wait) -> None:
            place = {"row": 1, "bank": 0}
            ctx.set(dut.write, {"place": place, "r": [7, 0, 0], "valid": 1})
            for cycle in range(wait + 1):
                ctx.set(dut.read, {"place": place, "valid": cycle == wait})
                await ctx.tick()
                ctx.set(dut.write.valid, 0)
            ctx.set(dut.read.valid, 0)
            await ctx.tick().repeat(read_latency(lanes) - 1)
            seen.append(ctx.get(dut.r[0]))

        simulator = Simulator(dut)
        simulator.add_clock(1e-8)
        simulator.add_testbench(bench)
        simulator.run()
    assert seen == [0, 7]
