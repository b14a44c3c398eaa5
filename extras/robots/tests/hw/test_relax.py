"""RELAX on Verilated engines: its bits, its cycles, its capacity, and the cells of the ECP5."""

import dataclasses
from collections.abc import Iterator

import numpy as np
import pytest
from amaranth.sim import Simulator

from tmesh import TensorEngine, open_core
from tmesh.core.config import CONFIGS
from tmesh.core.devices.golden_engine import EngineModel
from tmesh_hw.export import simulation_verilog
from tmesh_hw.vendor import Ecp5
from tmesh_robots.hw.relax.sine_table import SineTable
from tmesh_robots.relax.commands import Framework, RelaxCall
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS, cosine, sine
from tmesh_robots.sim.relax_operands import draw_operands
from tmesh_robots.sim.relax_packets import draw_engine_rows, relax_config
from tmesh_robots.units import find_units
from tmesh_sim.batches import STALLS
from tmesh_sim.board import SimulatedBoard
from tmesh_sim.cells import with_models
from tmesh_sim.harness import Source, VerilatedCore
from tmesh_sim.payload_rows import ports
from tmesh_sim.vectors import build, vectors

BOARD = CONFIGS["ecpix5-trail"]


@pytest.fixture(scope="module")
def core() -> Iterator[TensorEngine]:
    with open_core("verilator", BOARD) as device:
        yield device


def compare(device: TensorEngine, operands: tuple, noisy: bool = True) -> int:
    """Assert that the device itself gives the results of `model`; return its cycles."""
    model, cycles = open_core("model", BOARD), device.cycles
    rng = np.random.default_rng(len(operands[0].rows))
    errors = {"seed": rng.integers(65536), "exempt": rng.random(len(operands[0].links)) < 0.3}
    units = map(find_units, (device, model))
    replies = (vars(each.run_relax(*operands, noisy=noisy, **errors)) for each in units)
    np.testing.assert_equal(*replies)
    assert not find_units(device).fallbacks
    return device.cycles - cycles


def draw(seed: int = 0, *, extreme: bool = False, **sizes: int) -> tuple:
    return draw_operands(np.random.default_rng(seed), extreme=extreme, **sizes)


def draw_even(bodies: int, links: int, rows: int, sweeps: int) -> tuple:
    """Draw usual operands whose links share `rows` as evenly as possible."""
    framework, *others = draw(bodies=bodies, links=links, sweeps=sweeps)
    framework.links["rows"] = np.diff(np.arange(links + 1) * rows // links)
    chosen = np.random.default_rng(0).choice(framework.rows, rows)
    return Framework(framework.bodies, framework.links, chosen), *others


def test_the_table_has_the_sine_and_cosine_of_every_angle() -> None:
    table, angles, got = SineTable(), np.arange(1 << ANGLE_BITS), []

    async def bench(context) -> None:
        for angle in [*angles.tolist(), *[0] * (table.latency - 1)]:
            context.set(table.i, angle)
            await context.tick()
            got.append((context.get(table.o.cos), context.get(table.o.sin)))

    simulator = Simulator(table)
    simulator.add_clock(1e-8)
    simulator.add_testbench(bench)
    simulator.run()
    np.testing.assert_array_equal(np.transpose(got[-len(angles) :]), [cosine(angles), sine(angles)])


@pytest.mark.slow
class TestTheBoardsCore:
    @pytest.mark.parametrize("extreme", [False, True])
    def test_it_has_the_bits_of_the_model(self, core: TensorEngine, extreme: bool) -> None:
        for seed in range(8):
            compare(core, draw(seed, extreme=extreme, bodies=2 + seed, links=12), seed % 2 == 1)

    def test_each_call_of_a_batch_has_its_own_tables_and_seed(self, core: TensorEngine) -> None:
        small, large = (RelaxCall(*draw(links=n), True, 5, np.arange(n) == 1) for n in (4, 12))
        calls = [large, large._replace(seed=6), small._replace(noisy=False), small, large]
        units = map(find_units, (core, open_core("model", BOARD)))
        replies = (each.run_relax_batch(calls) for each in units)
        np.testing.assert_equal(*(list(map(vars, batch)) for batch in replies))
        assert not find_units(core).fallbacks

    def test_full_memories_hold_a_swarm(self, core: TensorEngine) -> None:
        compare(core, draw_even(BOARD.relax_bodies, BOARD.relax_links, BOARD.relax_rows, 1))

    @pytest.mark.parametrize(
        ("rows", "step", "cycles"), [(30, 1, 30), (5, 2, 5), (4, 2, 4), (3, 2, 4), (5, 1, 8)]
    )
    def test_a_sweep_takes_a_cycle_for_each_row_and_slot(self, core, rows, step, cycles) -> None:
        """With a `step` of 1, each link shares an end with the one before. All share the radios."""
        *operands, schedule = draw_even(10, 200, 200 * rows, 12)
        operands[0].links["ends"] = (step * np.arange(200)[:, None] + [0, 1]) % 10
        operands[0].links["radios"] = 3, 7
        _, few, many = (compare(core, (*operands, schedule[:n])) for n in (2, 2, 12))
        assert 100 < (many - few) / (4 * 10) - 200 * cycles - 10 * 8 < 150

    @pytest.mark.parametrize("stalls", STALLS)
    def test_stalled_and_refused_packets_get_the_models_replies(self, core, stalls) -> None:
        rng, model = np.random.default_rng(1), EngineModel(BOARD, int(core.info.digest, 16))
        inputs, expected = draw_engine_rows(relax_config(16, 8), rng, model)
        with open_core("verilator", BOARD) as fresh:
            link = fresh.connection
            replies, _ = link._core.run(inputs, len(expected), link._patience, stalls=stalls)
        np.testing.assert_array_equal(replies, expected)


@pytest.mark.long
@pytest.mark.parametrize(("lanes", "movers"), [(1, 1), (2, 1), (4, 1), (16, 2)])
def test_other_numbers_of_lanes_have_the_same_bits(lanes: int, movers: int) -> None:
    config = dataclasses.replace(relax_config(16, lanes, movers), relax_rows=2600)
    with open_core("verilator", config) as device:
        for seed in range(8):
            compare(device, draw(seed, extreme=seed % 2 == 1, bodies=2 + seed, links=20))


@pytest.mark.long
def test_a_serial_board_reveals_its_unit_and_runs_a_long_command() -> None:
    config = CONFIGS["ulx3s-25f-trail"]
    with SimulatedBoard(config) as board, open_core(f"serial:{board.path}") as device:
        assert device.config == config
        assert compare(device, draw_even(4, 20, 600, 150)) > 32 * 150 * 600


@pytest.mark.long
@pytest.mark.parametrize("name", ["row_residual", "row_sums", "motions", "mover"])
def test_the_cells_of_the_ecp5_give_the_bits_of_the_model(name: str) -> None:
    """The ECP5 builds products from carry cells, delays from rings, and tables from block RAMs."""
    dut = build(name, 14, 1)
    text, (inputs, expected) = simulation_verilog(dut, Ecp5()), vectors(name, dut, 4000, seed=0)
    with VerilatedCore(ports(dut), with_models(Source(lambda: text, text), Ecp5())) as core:
        np.testing.assert_array_equal(core.run(inputs, stalls=STALLS[1])[0], expected)
