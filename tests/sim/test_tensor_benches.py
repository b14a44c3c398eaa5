"""The tensor engine's benches fail for planted faults, broken contracts and missing coverage."""

import pytest
from amaranth import C, ClockDomain, ClockSignal, DomainRenamer, Module, ResetSignal, Signal
from amaranth.hdl import Fragment
from amaranth.sim import Simulator

from tmesh_hw.catalogue import block
from tmesh_hw.export import Packets
from tmesh_hw.tensor import TensorJacobi, TensorKronecker, TensorMac, TensorPartialTrace
from tmesh_hw.tensor.shared.purify import TensorPurify
from tmesh_hw.tensor.shared.weigh import TensorWeigh
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_sim.benches import runner
from tmesh_sim.benches.driver import describe_difference
from tmesh_sim.benches.tensor.monitor import TensorMonitor
from tmesh_sim.benches.tensor.sign_off import check_coverage
from tmesh_sim.payload_rows import rows


def ignore_reset(m, part):
    outer = Module()
    outer.domains.deaf = ClockDomain(reset_less=True, local=True)
    outer.submodules.inner = DomainRenamer("deaf")(m)
    outer.d.comb += ClockSignal("deaf").eq(ClockSignal())
    return outer


def reset_to_valid(m, part):
    """A single stage empties during any reset, so it could ignore that without harm."""
    with m.If(reset := Signal()):
        m.d.sync += part.o.valid.eq(1)
    outer = ignore_reset(m, part)
    outer.d.comb += reset.eq(ResetSignal())
    return outer


BROKEN_RESETS = {
    "tensor_kronecker": (TensorKronecker, ignore_reset),
    "tensor_mac": (TensorMac, ignore_reset),
    "tensor_partial_trace": (TensorPartialTrace, reset_to_valid),
    "tensor_jacobi": (TensorJacobi, ignore_reset),
    "tensor_purify": (TensorPurify, ignore_reset),
    "tensor_weigh": (TensorWeigh, ignore_reset),
}


@pytest.mark.slow
@pytest.mark.long_cases(name=["tensor_mac", "tensor_jacobi", "tensor_purify", "tensor_weigh"])
@pytest.mark.parametrize("name", BROKEN_RESETS)
def test_a_broken_reset_fails_the_bench_of_its_block(name, tmp_path, monkeypatch):
    kind, plant = BROKEN_RESETS[name]
    elaborate = kind.elaborate
    monkeypatch.setattr(
        kind, "elaborate", lambda part, vendor: plant(elaborate(part, vendor), part)
    )
    with pytest.raises(AssertionError, match=r"^reply \d+(: \S+ is \S+, not \S+| is missing); "):
        runner.run(name, 16, 1, tmp_path, transactions=200, seed=1)


def test_a_failure_names_the_wrong_entry():
    packets = Packets(block("tensor-mac"))
    (got,), (wanted,) = (
        packets.encode_packet("o", rows([[-1] * 9 + [x, 0, 0, 0]])) for x in (-4711, 4712)
    )
    fields = packets.list_beat_fields("o")
    assert describe_difference(got, wanted, fields) == "y[0,2].im is -4711, not 4712"


@pytest.mark.parametrize(
    ("ports", "rule"),
    [(["steps", "write"], "serves the host only between"), (["results"], "results only for its")],
)
def test_a_broken_contract_stops_the_simulation(ports, rule):
    memory = StateMemory(shape=4, depth=4, in_flight=4)
    TensorMonitor(design := Fragment.get(memory, None), held=C(0))

    async def misuse(ctx):
        for port in ports:
            ctx.set(getattr(memory, port).valid, 1)
            await ctx.tick()

    simulator = Simulator(design)
    simulator.add_clock(1e-6)
    simulator.add_testbench(misuse)
    with pytest.raises(AssertionError, match=f"broken contract: .*{rule}"):
        simulator.run()


@pytest.mark.parametrize(("kind", "holes"), [("line", 4), ("toggle", 6), ("functional", 1)])
def test_coverage_below_a_floor_fails(kind, holes, tmp_path):
    def check(missed):
        counts = (
            f"C '\x01l\x02{n}\x01t\x02{each}\x01o\x02x' {int(each != kind or n >= missed)}\n"
            for each in ("line", "branch", "toggle")
            for n in range(100)
        )
        (tmp_path / "tmesh.v").touch()
        (tmp_path / "coverage.dat").write_text("".join(counts))
        (tmp_path / "test.log").write_text("hit: distance 10\n")
        return check_coverage(
            tmp_path, ["distance 10"] + ["distance 1"] * missed * (kind == "functional"), "row"
        )

    assert f"{kind} {101 - holes}.0 %" in check(holes - 1)
    with pytest.raises(AssertionError, match=f"^{kind} coverage is below"):
        check(holes)
    assert (tmp_path / "holes.txt").read_text().count(kind) == holes
