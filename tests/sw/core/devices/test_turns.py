"""Threads change no bit, whether they share a device or a batch."""

import contextlib
import pickle
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import numpy as np
import pytest

from tests.sw.core.tensor.test_driver import (
    GOLDEN,
    LARGE,
    SMALL,
    draw_pairs,
    draw_states,
    draw_sweeps,
    draw_unitaries,
)
from tests.sw.modelled_board import ModelledBoard
from tmesh import open_core
from tmesh.core.compiler import tracing
from tmesh.core.isa.commands import Command
from tmesh.core.tensor.chip.channel import TensorChannel, cut_packets
from tmesh.core.tensor.twin import programs
from tmesh.support import threads


@pytest.mark.parametrize("name", ["model", "verilator", "board"])
def test_threads_that_share_a_device_get_their_own_results(name):
    rng = np.random.default_rng(0)
    jobs = [
        (draw_unitaries(rng, 9), draw_states(rng, 9), draw_pairs(rng, 9, 9), 2) for _ in range(12)
    ]
    with contextlib.ExitStack() as stack:
        config = SMALL
        if name == "board":
            name, config = stack.enter_context(ModelledBoard(LARGE)).device, LARGE
        with open_core(name, config) as device, ThreadPoolExecutor(4) as pool:
            results = list(pool.map(lambda job: device.evolve_pairs(*job), jobs))
    np.testing.assert_equal(results, [GOLDEN.evolve_pairs(*job) for job in jobs])


def test_a_used_model_can_be_pickled():
    device = open_core("model")
    device.purity(np.eye(2) / 2)
    assert pickle.loads(pickle.dumps(device)).purity(np.eye(2) / 2) == 0.5


def test_threads_that_share_a_batch_give_the_golden_bits(monkeypatch):
    monkeypatch.setenv("TMESH_THREADS", "3")
    monkeypatch.setattr(tracing, "ROWS_PER_JOB", 16)
    monkeypatch.setattr(programs, "ROWS_PER_JOB", 64)
    rng, device = np.random.default_rng(0), open_core("model", SMALL)
    u, a, pairs = draw_unitaries(rng, 301), draw_states(rng, 301), draw_pairs(rng, 301, 301)
    for name, *operands in [
        ("eigh", draw_states(rng, 301, 4)),
        ("evolve", u, a, a),
        ("evolve_pairs", u, a, pairs, 4),
        ("evolve_pairs", u, [np.diag([1, 0])] * 301, pairs, 4),
        ("run_sweeps", *draw_sweeps(rng, 301, pairs, 3)),
    ]:
        with mock.patch.object(threads, "spread_jobs", wraps=threads.spread_jobs) as spread:
            result = getattr(device, name)(*operands)
        np.testing.assert_equal(result, getattr(GOLDEN, name)(*operands))
        assert spread.call_args.args[2] == 3


def test_a_bad_number_of_threads_fails_no_large_batch(monkeypatch):
    monkeypatch.setenv("TMESH_THREADS", "0")
    assert threads.spread_rows(lambda first, end: end - first, 0, 100, 8) == 100


def test_a_callers_own_packets_leave_no_stale_operators_in_use():
    rng = np.random.default_rng(0)
    job = draw_unitaries(rng, 4), draw_states(rng, 4), draw_pairs(rng, 4, 4)
    with ModelledBoard(LARGE) as board, open_core(board.device, LARGE) as device:
        device.evolve_pairs(*job)
        other = TensorChannel(device.connection.client.send_requests, device.config)
        other.exchange(cut_packets(Command.PUT_OPERATORS, np.zeros((32, 4), int)))
        np.testing.assert_equal(device.evolve_pairs(*job), GOLDEN.evolve_pairs(*job))
