"""Every call of a core runs on the tensor engine, with the golden model's bits and in time."""

import _thread
import contextlib
import dataclasses
import itertools
import threading
from unittest import mock

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tests.waiting import PATIENCE
from tmesh.core.config import CONFIGS
from tmesh.core.devices.software import open_golden
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.tensor.chip import channel, sweeper
from tmesh.core.tensor.golden import operations, quads
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands import packing
from tmesh.core.tensor.twin import quads as tuned_quads
from tmesh.core.tensor.twin import triangles
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.graphs.graph import Graph
from tmesh_sim import operands
from tmesh_sim.board import SimulatedBoard

SMALL, LARGE = "ulx3s-25f-tensor", "ecpix5-tensor"
GOLDEN, ONE = open_golden(SMALL), 1 << 16

#: An engine whose memories a test can fill.
TINY = dataclasses.replace(CONFIGS[LARGE], tensor_states=16, tensor_operators=4, tensor_links=8)


@pytest.fixture(scope="module")
def simulator():
    with tmesh.open_core("verilator", SMALL) as device:
        yield device


@pytest.fixture
def engine(simulator):
    simulator.saturations = GOLDEN.saturations = 0
    return simulator


@pytest.fixture
def tiny():
    with ModelledBoard(TINY) as board, tmesh.open_core(board.device) as device:
        yield device


def draw_unitaries(rng, count):
    return np.linalg.qr(rng.normal(size=(count, 4, 4, 2)) @ [1, 1j]).Q


def draw_states(rng, count, n=2):
    roots = rng.normal(size=(count, n, n, 2)) @ [1, 1j]
    squares = roots @ roots.conj().swapaxes(1, 2)
    return squares / np.trace(squares, axis1=1, axis2=2)[:, None, None]


def draw_pairs(rng, count, states):
    return np.cumsum(rng.integers([0, 1], states, (count, 2)), axis=1) % states


def draw_sweeps(rng, agents, pairs, sweeps, qubits=3):
    colours = Graph(agents, pairs).colour_links()
    order, turns = np.argsort(colours, kind="stable"), rng.normal(size=(len(pairs), 4))
    rotations = np.rint(ONE * turns / np.linalg.norm(turns, axis=1)[:, None]).astype(np.int64)
    angles = rng.uniform(0, 1.5, (sweeps, 1))
    couplings = np.rint(ONE * np.hstack([np.cos(angles), np.sin(angles)])).astype(np.int64)
    states = operands.states(rng, agents * qubits, 16).reshape(agents, qubits, 2, 2, 2)
    return states, ColouredLinks(pairs[order], rotations, colours[order]), couplings


def draw_mesh(rng, agents, reach):
    points = rng.random((agents, 2))
    return np.argwhere(np.triu(np.linalg.norm(points - points[:, None], axis=2) < reach, 1))


def expect_refusal(is_expected):
    return pytest.raises(tmesh.NotSupported) if is_expected else contextlib.nullcontext()


def assert_equal(results, expected):
    if dataclasses.is_dataclass(expected):
        results, expected = vars(results), vars(expected)
    np.testing.assert_equal(results, expected)


def test_compiled_quads_are_those_of_the_plain_model():
    numbers = operands.integers(np.random.default_rng(1), (500, 4), 18)
    data = tuned_quads.encode_quads(numbers)
    whole = sum((number % 2**18) << 18 * n for n, number in enumerate(numbers.ravel().tolist()))
    assert data.tobytes() == quads.encode_quads(numbers).tobytes() == whole.to_bytes(4500, "little")
    assert_equal([tuned_quads.decode_quads(data), quads.decode_quads(data)], [numbers, numbers])


@pytest.mark.parametrize("count", [0, 1, 7, 600])
def test_matrix_calls_have_the_golden_bits(engine, count):
    rng = np.random.default_rng(count)
    u, x = draw_unitaries(rng, count), draw_states(rng, count, 4)
    a, b, one = draw_states(rng, count), draw_states(rng, count), draw_unitaries(rng, 1)[0]
    calls = [
        *(("evolve", operator, a, b) for operator in (u, one)),
        *(("conjugate", operator, x) for operator in (u, one)),
        *(("partial_trace", x, keep) for keep in (0, 1)),
        *((name, each) for name in ("eigvalsh", "eigh", "entropy") for each in (a, x)),
        *[("kron", u[:, :2, :2], b), ("interfere", a, b), ("purify", a, 8), ("purity", a)],
    ]
    for name, *arguments in calls:
        assert_equal(getattr(engine, name)(*arguments), getattr(GOLDEN, name)(*arguments))


@pytest.mark.parametrize("opcode", Opcode)
def test_any_raw_operands_have_the_golden_bits(engine, opcode):
    """The chip refuses only where a matrix is not Hermitian, or its mirror image may clip."""
    rng = np.random.default_rng(opcode)
    u, x = operands.integers(rng, (2, 40, 4, 4, 2), 18) >> rng.integers(0, 4, (2, 40, 1, 1, 1))
    hermitian = quads.unpack_hermitian(quads.pack_hermitian(x) | 1)
    refusals = 0
    for n in range(40):
        for each in (x, hermitian):
            pair = u[n : n + 1], each[n : n + 1]
            try:
                assert_equal(
                    engine.run_command(opcode, *pair), operations.execute(opcode, *pair, 16)
                )
            except tmesh.NotSupported:
                refusals += 1
    takes_all = opcode in (*SPECTRAL, Opcode.KRON, Opcode.SQUARE)
    assert not refusals if takes_all else 40 <= refusals < 65
    with pytest.raises(ValueError, match="x holds 131072, which does not fit"):
        engine.run_command(opcode, u, np.full_like(x, 2 * ONE))


@pytest.mark.parametrize(("states", "count"), [(2, 1), (3, 9), (40, 200)])
@pytest.mark.parametrize("is_shared", [False, True])
def test_pairs_evolve_as_they_do_one_by_one(engine, monkeypatch, states, count, is_shared):
    monkeypatch.setattr(sweeper, "STEPS_PER_PACKET", 2 * count)
    monkeypatch.setattr(channel, "PACKETS_PER_EXCHANGE", 5)
    rng = np.random.default_rng(count)
    u, pairs = draw_unitaries(rng, 1 if is_shared else count), draw_pairs(rng, count, states)
    start = draw_states(rng, states)
    expected = GOLDEN.purify(start, 1)
    for n in range(5 * count):
        i, j = pairs[n % count]
        expected[i], expected[j] = GOLDEN.evolve(u[n % len(u)], expected[i], expected[j])
    assert_equal(engine.evolve_pairs(u, start, pairs, 5), expected)


def test_a_vanished_step_names_its_pair(engine):
    u = np.stack([np.eye(4), np.diag([0, 0, 0, 1])])
    with pytest.raises(ValueError, match=r"weight 0 of pair \[1\] is below"):
        engine.evolve_pairs(u, [np.diag([1, 0])] * 3, [[0, 1], [1, 2]], 4)


@pytest.mark.parametrize(("agents", "qubits", "sweeps"), [(5, 3, 300), (60, 3, 3), (5, 2, 3)])
def test_sweeps_of_frames_have_the_golden_bits(engine, agents, qubits, sweeps):
    rng = np.random.default_rng(agents)
    work = draw_sweeps(rng, agents, draw_mesh(rng, agents, 3 / agents**0.5), sweeps, qubits)
    assert_equal(engine.run_sweeps(*work), GOLDEN.run_sweeps(*work))


def test_each_link_of_a_sweep_takes_the_coupling_of_its_weight(engine):
    rng = np.random.default_rng(8)
    states, links, couplings = draw_sweeps(rng, 12, draw_mesh(rng, 12, 0.9), 16)
    weights, couplings = rng.integers(8, size=len(links.pairs)), couplings.reshape(2, 8, 2)
    expected = states
    for sweep in couplings:
        for n, weight in enumerate(weights):
            one = ColouredLinks(links.pairs[[n]], links.rotations[[n]], links.colours[[n]])
            expected = GOLDEN.run_sweeps(expected, one, sweep[[weight]])
    weighted = dataclasses.replace(links, weights=weights)
    for device in (engine, GOLDEN, tmesh.open_core("model", SMALL)):
        assert_equal(device.run_sweeps(states, weighted, couplings), expected)
        with pytest.raises(tmesh.InvalidInput, match=r"couplings must have shape \(n, 8, 2\)"):
            device.run_sweeps(states, weighted, couplings[:, 0])
        with pytest.raises(tmesh.InvalidInput, match="integers from 0 to 7"):
            device.run_sweeps(states, dataclasses.replace(links, weights=weights + 8), couplings)


@pytest.mark.parametrize("fault", ["long rotation", "no conjugate", "no sweeps", "large states"])
def test_odd_sweeps_have_the_golden_bits_and_counts_or_are_refused(engine, fault):
    states, links, couplings = draw_sweeps(np.random.default_rng(2), 3, np.array([[0, 1]]), 2)
    links.rotations[:] = links.rotations * (1.9 if fault == "long rotation" else 1)
    states[0, 0, 1, 0] += 5 * (fault == "no conjugate")
    states = states * 19 // 10 if fault == "large states" else states
    work = states, links, couplings[: 0 if fault == "no sweeps" else 2]
    if fault == "large states":
        work = quads.unpack_hermitian(quads.pack_hermitian(states)), *work[1:]
    with expect_refusal(fault in ("long rotation", "no conjugate")):
        assert_equal(engine.run_sweeps(*work), GOLDEN.run_sweeps(*work))
    assert engine.saturations == GOLDEN.saturations


@pytest.mark.parametrize("kind", [np.uint8, np.int8, np.uint64])
def test_integers_of_any_type_run_on_the_chip(engine, kind):
    rng = np.random.default_rng(6)
    states, links, couplings = draw_sweeps(rng, 120, draw_pairs(rng, 5, 120), 2)
    narrow = ColouredLinks(
        links.pairs.astype(kind), links.rotations.astype(np.int32), links.colours
    )
    swept = engine.run_sweeps(states.astype(np.int32), narrow, couplings.astype(np.int32))
    assert_equal(swept, GOLDEN.run_sweeps(states, links, couplings))
    u = rng.integers(100, size=(1, 4, 4, 2))
    x = operations.block_diagonal(states[:, 0], states[:, 1])
    reply = engine.run_command(Opcode.EVOLVE, u.astype(kind), x.astype(np.int32))
    assert_equal(reply, operations.execute(Opcode.EVOLVE, u, x, 16))
    with pytest.raises(ValueError, match=r"couplings must have shape \(n, 2\)"):
        engine.run_sweeps(states, links, couplings[:, :1])


@pytest.mark.parametrize(
    ("states", "operators", "count"),
    [(16, 4, 4), (17, 1, 8), (16, 5, 5)] + [(16, 1, links) for links in (8, 9, 16, 200)],
)
def test_a_sweep_keeps_its_bits_at_the_limit_of_each_memory(tiny, states, operators, count):
    rng = np.random.default_rng(3)
    pairs = np.vstack([draw_pairs(rng, count - 1, states), [0, states - 1]])
    work = draw_unitaries(rng, operators), draw_states(rng, states), pairs, 2
    assert_equal(tiny.evolve_pairs(*work), GOLDEN.evolve_pairs(*work))


def test_more_operators_than_fit_pass_through_the_memory(tiny):
    rng = np.random.default_rng(4)
    work = draw_unitaries(rng, 11), draw_states(rng, 11, 4)
    assert_equal(tiny.conjugate(*work), GOLDEN.conjugate(*work))


@pytest.mark.parametrize(("agents", "on_host"), [(4, False), (6, True)])
def test_model_repeats_a_whole_fusion_that_the_engine_cannot_hold(tiny, agents, on_host):
    turns = [{(n + k) % agents: Rotation.identity() for k in (1, -1)} for n in range(agents)]
    frames = list(map(tmesh.Frames, turns))
    fused = tmesh.fuse(frames, 1, tiny)
    assert fused.verdict == tmesh.fuse(frames, 1, GOLDEN).verdict
    assert fused.fallback == "capacity" * on_host
    assert fused.host_operations == {block: n * on_host for block, n in fused.operations.items()}


@pytest.mark.parametrize(("agents", "on_host"), [(64, 0), (65, 300)])
def test_the_mac_composes_for_a_team_with_the_bits_of_compose(engine, agents, on_host):
    a, b = np.rint(ONE * Rotation.random(600, rng=0).as_quat()).astype(int).reshape(2, 300, 4)
    a[::2] &= ~255  # these products have ties
    b[::2] &= ~127
    a[:4] = b[2:6] = ONE * np.eye(4)
    core = FusionCore(engine)
    core.expect_mesh(agents)
    compose = pytest.importorskip("tmesh_robots.geometry.golden.compose").compose
    np.testing.assert_equal(core.run_compose(a, b), compose(a, b, 16)[0])
    assert (core.operations["mac"], core.host_operations["mac"]) == (300, on_host)
    assert not engine.saturations


@pytest.mark.long_cases(agents=[64])
@pytest.mark.slow_cases(config=[LARGE])
@pytest.mark.parametrize("config", [SMALL, LARGE])
@pytest.mark.parametrize("agents", [7, 64])
def test_a_team_with_a_liar_leaves_no_operation_to_the_host(config, agents):
    meshes = pytest.importorskip("tmesh_lab.experiments.meshes")
    evidence = meshes.draw_mesh(agents, 0, 1, "deceive-one").to_evidence()
    with tmesh.open_core("verilator", config) as device:
        fused = tmesh.fuse(evidence, device=device)
    assert fused.pruned
    assert fused == tmesh.fuse(evidence)


def test_a_plan_runs_with_new_rotations_between_other_sweeps(engine, tiny):
    rng = np.random.default_rng(8)
    ring = np.array([(n, (n + 1) % 9) for n in range(9)])
    for device in engine, tmesh.open_core("model", SMALL):
        states, links, couplings = draw_sweeps(rng, 9, np.sort(ring), 2)
        plan = device.plan_sweeps(9, links)
        qubits = packing.compress(states)
        for _ in range(2):
            swept = packing.expand(device.run_plan(plan, qubits, couplings), 2)
            assert_equal(swept, GOLDEN.run_sweeps(states, links, couplings))
            device.run_sweeps(*draw_sweeps(rng, 4, ring[:3], 1))
            links.rotations[:] = links.rotations[::-1]
        with pytest.raises(tmesh.InvalidInput, match="qubits must be int64"):
            device.run_plan(plan, qubits[1:], couplings)
    with pytest.raises(tmesh.NotSupported, match="needs 27 states, and the engine has room for 16"):
        tiny.plan_sweeps(9, links)


def test_a_sweep_sends_its_states_only_once():
    with ModelledBoard(LARGE) as board, tmesh.open_core(board.device) as device:
        board.commands.clear()
        device.evolve_pairs(np.eye(4), [np.eye(2) / 2] * 2, [[0, 1]], 50)
        sent = [command.name for command in map(Command, board.commands)]
    assert sent[1:-1] == [
        "PUT_STATES",
        "PUT_OPERATORS",
        "PUT_LINKS",
        "SWEEP_OPERATORS",
        "GET_STATES",
    ]


def test_equal_operators_are_stored_once(tiny):
    rng = np.random.default_rng(9)
    u = draw_unitaries(rng, 4)[[2, 0, 2, 1, 3, 0, 0, 1]]
    work = u, draw_states(rng, 16), draw_pairs(rng, 8, 16)
    assert_equal(tiny.evolve_pairs(*work), GOLDEN.evolve_pairs(*work))


def test_links_and_operators_stay_on_the_chip_until_a_failure():
    rng = np.random.default_rng(9)
    u, *work = draw_unitaries(rng, 3), draw_states(rng, 4), draw_pairs(rng, 3, 4)

    def count_stores(u):
        board.commands.clear()
        assert_equal(device.evolve_pairs(u, *work), GOLDEN.evolve_pairs(u, *work))
        return sum(map(board.commands.count, (Command.PUT_OPERATORS, Command.PUT_LINKS)))

    with ModelledBoard(LARGE) as board, tmesh.open_core(board.device) as device:
        assert [count_stores(each) for each in (u, u, u.mT, u)] == [2, 0, 1, 1]
        for call in (lambda: device.evolve_pairs(u.mT, *work), device.connection.counters):
            failure = mock.patch.object(
                device.connection.link, "exchange", side_effect=KeyboardInterrupt
            )
            with failure, pytest.raises(KeyboardInterrupt):
                call()
            assert count_stores(u) == 2


def test_no_call_uses_the_memories_that_another_has_left(engine):
    rng = np.random.default_rng(9)
    u, a, pairs = draw_unitaries(rng, 40), draw_states(rng, 40), draw_pairs(rng, 130, 40)
    calls = [
        ("evolve_pairs", u, a, pairs[:40]),
        ("evolve_pairs", u[0], a, pairs),
        ("evolve_pairs", u[0], a, pairs[::-1]),
        ("evolve", u[:33], a[:33], a[0]),
        ("run_sweeps", *draw_sweeps(rng, 40, pairs[:9], 1)),
        ("kron", a[0], a[1]),
        ("eigh", a[:2]),
    ]
    cases = [(name, given, getattr(GOLDEN, name)(*given)) for name, *given in calls]
    for first, second in itertools.combinations(cases, 2):
        for name, given, expected in (first, second, first):
            assert_equal(getattr(engine, name)(*given), expected)


def test_a_board_gets_matrices_before_the_last_is_packed_and_survives_a_bad_one(monkeypatch):
    monkeypatch.setattr(channel, "PACKETS_PER_PIECE", 1)
    x = draw_states(np.random.default_rng(9), 1102, 4).reshape(2, -1, 4, 4)
    spoiled, solved, write = x.copy(), [], triangles.pack_matrices
    spoiled[1, 500, 0, 0] = np.nan

    def note_progress(*arguments):
        solved.append(board.commands.count(Command.SOLVE))
        return write(*arguments)

    monkeypatch.setattr(triangles, "pack_matrices", note_progress)
    with ModelledBoard(LARGE) as board, tmesh.open_core(board.device) as device:
        assert_equal(device.eigvalsh(x), GOLDEN.eigvalsh(x))
        assert solved[-1] > 0
        with pytest.raises(tmesh.InvalidInput, match=r"x\[1, 500\] holds nan"):
            device.eigvalsh(spoiled)
        assert_equal(device.eigh(x[0, :70]), GOLDEN.eigh(x[0, :70]))


@pytest.mark.parametrize(
    ("config", "step", "values", "vectors"),
    [(SMALL, 16, 2152, 6416), pytest.param(LARGE, 2, 15, 50, marks=pytest.mark.slow)],
)
def test_a_busy_engine_keeps_its_pace(config, step, values, vectors):
    """The cycles of further work leave out those of loading. Steps keep the MAC 95 % busy."""
    rng = np.random.default_rng(5)
    device, count = tmesh.open_core("verilator", config), CONFIGS[config].tensor_operators
    u, states, x = draw_unitaries(rng, count), draw_states(rng, count), draw_states(rng, 600, 4)
    pairs, agents = draw_pairs(rng, count, count), min(1000, count)
    qubits, links, couplings = draw_sweeps(
        rng, agents, draw_mesh(rng, agents, 1.6 / agents**0.5), 4
    )

    def count_further_cycles(call):
        call(1)  # only the first call stores links and operators
        marks = [device.cycles]
        for size in (1, 2):
            call(size)
            marks.append(device.cycles)
        return np.diff(marks, 2)[0]

    with device:
        cycles = count_further_cycles(lambda n: device.evolve_pairs(u, states, pairs, 10 * n))
        assert 1 <= cycles / (10 * count * step) < 1.05
        cycles = count_further_cycles(
            lambda n: device.run_sweeps(qubits, links, couplings[: 2 * n])
        )
        assert 1 <= cycles / (2 * 3 * len(links.pairs) * step) < 1.05
        size = 10 if config == SMALL else 300
        assert count_further_cycles(lambda n: device.entropy(x[: size * n])) < size * (values + 1)
        assert count_further_cycles(lambda n: device.eigh(x[: size * n])) < size * (vectors + 1)


@pytest.mark.slow
def test_a_board_serves_again_after_an_interrupt_in_a_long_sweep(monkeypatch):
    """The board's queues are full of sweeps when the new session resets it."""
    work = np.eye(4)[[0, 2, 1, 3]], draw_states(np.random.default_rng(7), 2), [[0, 1]]
    with (
        SimulatedBoard(SMALL) as board,
        tmesh.open_core(board.device, timeout=PATIENCE) as device,
    ):
        end, read = board.core.cycles + 200_000, device.connection.link._read

        def read_until_interrupted(*arguments):
            if board.core.cycles > end:
                raise KeyboardInterrupt
            return read(*arguments)

        with monkeypatch.context() as patch:
            patch.setattr(device.connection.link, "_read", read_until_interrupted)
            with pytest.raises(KeyboardInterrupt):
                device.evolve_pairs(*work, 10**7)
        with pytest.raises(tmesh.LinkError, match="not connected; open the core again"):
            device.evolve_pairs(*work)
        device.close()
        with tmesh.open_core(board.device, timeout=PATIENCE) as again:
            assert_equal(again.evolve_pairs(*work), GOLDEN.evolve_pairs(*work))


def test_an_interrupt_ends_a_long_call_of_the_simulator_and_leaves_it_usable(engine):
    work = np.eye(4)[[0, 2, 1, 3]], draw_states(np.random.default_rng(7), 2), [[0, 1]]
    threading.Timer(0.5, _thread.interrupt_main).start()
    with pytest.raises(KeyboardInterrupt):
        engine.evolve_pairs(*work, 10**9)
    assert_equal(engine.evolve_pairs(*work), GOLDEN.evolve_pairs(*work))
