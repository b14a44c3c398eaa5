"""A call that exceeds an engine's packets or memories runs in pages, with the bits of `model`."""

import dataclasses

import numpy as np
import pytest

import tmesh
from tests.sw.core.tensor.test_driver import draw_unitaries
from tests.sw.modelled_board import ModelledBoard
from tmesh.core.config import CHIP_ENGINE, CONFIGS
from tmesh.core.devices.self_test import draw_points, list_checks
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.transactions.stages import run_batch

#: The chip's engine, with the words that a `ModelledBoard` needs.
CONFIG = dataclasses.replace(CONFIGS[CHIP_ENGINE], link=64)


@pytest.fixture(scope="module")
def cores():
    with (
        ModelledBoard(CONFIG) as board,
        tmesh.open_core(board.device, tolerance=None) as chip,
        tmesh.open_core("model", tolerance=None) as model,
    ):
        yield chip, model


def draw_groups(rng, states, count, size):
    return np.array([rng.choice(states, size, replace=False) for _ in range(count)])


def test_the_host_learns_the_length_of_the_packets_and_keeps_it(cores):
    chip, _ = cores
    assert chip.config == CONFIG
    checks = list_checks(chip.config)
    assert [check.name for check in checks if not check.run(chip, 64).is_right] == []


@pytest.mark.parametrize(
    ("states", "pairs", "operators"),
    [(128, 70, 1), (129, 200, 1), (1000, 30, 1), (10, 8, 8), (10, 9, 9), (300, 100, 100)],
)
def test_pairs_need_not_fit_with_their_states_or_operators(cores, states, pairs, operators):
    rng = np.random.default_rng(states)
    u = draw_unitaries(rng, operators).squeeze()
    operands = u, tmesh.density(draw_points(rng, states)), draw_groups(rng, states, pairs, 2), 2
    np.testing.assert_array_equal(*(core.evolve_pairs(*operands) for core in cores))


@pytest.mark.parametrize(("states", "count", "size"), [(64, 5, 4), (65, 40, 4), (500, 90, 3)])
def test_hyperedges_need_not_fit_with_their_states(cores, states, count, size):
    rng = np.random.default_rng(states)
    gates = [(u, (n, n + 1)) for n, u in enumerate(draw_unitaries(rng, size - 1))]
    qubits = tmesh.density(draw_points(rng, states))
    hyperedges = draw_groups(rng, states, count, size)
    results = (core.evolve_hyperedges(gates, qubits, hyperedges, 2) for core in cores)
    np.testing.assert_array_equal(*results)


def test_a_vanished_hyperedge_of_a_later_page_is_named_by_its_row(cores):
    chip, _ = cores
    states = np.tile(np.diag([1.0, 0]), (300, 1, 1))
    states[297] = np.diag([0, 1])
    gates = [(np.diag([1, 0, 0, 0]), pair) for pair in [(0, 1), (1, 2)]]
    with pytest.raises(tmesh.InvalidInput, match=r"hyperedges\[99\]"):
        chip.evolve_hyperedges(gates, states, np.arange(300).reshape(-1, 3))


@pytest.mark.slow_cases(witnesses=[64, 67])
@pytest.mark.parametrize("witnesses", [7, 64, 67])
def test_transactions_of_any_size_run_on_the_chip(cores, witnesses):
    beliefs = np.random.default_rng(0).uniform(0.55, 0.95, (1, witnesses))
    on_chip, expected = (run_batch(FusionCore(core), beliefs, faults=2) for core in cores)
    for found, wanted in zip(on_chip, expected, strict=True):
        np.testing.assert_array_equal(found, wanted)
