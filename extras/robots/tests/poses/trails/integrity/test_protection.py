"""The check of subfilters, their alignment and the terms of a level, on inputs made by hand."""

import itertools

import numpy as np
import pytest

from extras.robots.tests.poses.trails.oracles import STEPS
from extras.robots.tests.poses.trails.worlds import turn
from tmesh_robots.poses.trails.integrity.alignment import align_states
from tmesh_robots.poses.trails.integrity.bank_check import check_subfilters
from tmesh_robots.poses.trails.integrity.protection import (
    Bank,
    cover_peaks,
    mark_loose,
    measure_levels,
    measure_offsets,
    pool_twins,
    raise_peaks,
)
from tmesh_robots.poses.trails.messages.checkpoint import EDGE
from tmesh_robots.poses.trails.recipe import RECIPE


def check(residuals):
    """Judge a subfilter of six robots that silences robot 5. `residuals` has σ by edge."""
    pairs = list(itertools.combinations(range(6), 2))
    edges = np.zeros(len(pairs), EDGE)
    edges["ends"] = pairs
    edges["residuals"] = [[31 * residuals.get(pair, 0)] for pair in pairs]
    verdicts = check_subfilters(edges, np.tile(np.arange(6)[:, None] < 5, 32), RECIPE)
    return [np.flatnonzero(marks[:, 1]).tolist() for marks in verdicts[1:3]]


ALL, ACTIVE = [*range(6)], [*range(5)]
RING = [(0, 1), (1, 2), (2, 3), (3, 4), (0, 4)]


@pytest.mark.parametrize(
    ("residuals", "counting", "vouching"),
    [
        ({(0, 1): -1.4, (2, 3): 1.4}, ALL, ALL),
        ({(0, 1): -1.6}, [], []),
        ({(0, 5): -4}, ACTIVE, ACTIVE),  # a silent robot's edge concerns only itself
        ({(0, 1): -1.6, (2, 3): 4}, ALL, ALL),  # a long edge can squeeze another
        (dict.fromkeys(RING[:4], 4), ALL, ALL),  # 8 of the 25 ends at the active robots
        (dict.fromkeys(RING, 4), [5], [5]),  # 10 of 25 are too many, but not 10 of 35
        ({(0, 5): 4, (1, 5): 4, (2, 5): 4}, ALL, ACTIVE),
        ({(0, 1): 1.2, (0, 2): -1.2, (0, 3): 1.2}, ALL, ALL[1:]),
    ],
)
def test_an_unexplained_short_edge_or_a_third_of_long_ones_refutes(residuals, counting, vouching):
    assert check(residuals) == [counting, vouching]


def test_alignment_undoes_a_motion_and_ignores_nodes_without_weight():
    rng = np.random.default_rng(0)
    poses, angles = rng.normal(0, 5, (7, 5, 1)), rng.uniform(-3, 3, 31)
    moved = poses.repeat(31, axis=2)
    moved[:, :3] = turn(poses[:, None, :3, 0], angles).swapaxes(1, 2) + rng.normal(0, 9, (3, 31))
    moved[:, 3] += angles * STEPS
    moved[6] += 100
    aligned = align_states(moved, poses, np.tile(np.arange(7)[:, None] < 6, 31))
    assert abs(aligned - poses)[:6, [0, 1, 2, 4]].max() < 1e-4
    assert abs(aligned - poses)[:6, 3].max() < 1


EVERY = np.ones((4, 32), bool)


def test_without_liars_each_subfilter_has_the_noise_of_all_twins():
    twins = np.zeros((4, 5, 32))
    twins[:, 2, 1:] = np.outer([1, -1, 1, -1], [1.0, *30 * [0.1]])
    noise = pool_twins(Bank(None, 0 * twins, twins))
    np.testing.assert_allclose(noise[:, 1], (1 + 30 * 0.01) / 31)


def test_against_liars_a_peak_counts_in_full_where_it_is_loose_or_the_swarm_s():
    (noise, peaks), loose = np.zeros((2, 4, 3, 32)), np.zeros((4, 3, 32), bool)
    peaks[:2, 1, 7], peaks[-1, 1, 9], loose[0] = 5, 3, True
    cover_peaks(noise, peaks, loose, EVERY)
    assert np.sqrt(noise[:3, 1, [7, 9]]).tolist() == [[5, 3], [2, 3], [5 / 4, 3]]


def test_the_frame_has_the_mean_offset_of_the_active_twins():
    twins, robots = np.zeros((4, 5, 32)), np.tile(np.arange(4)[:, None] < 3, 32)
    twins[:3, 3, 7] = np.array([0.1, 0.2, 0.6]) * STEPS
    offsets = measure_offsets(0 * twins, twins, robots)
    assert offsets[:, 2, 7] == pytest.approx([0.1, 0.2, 0.6, 0.3])
    assert np.count_nonzero(offsets) == 4


def test_only_usual_peaks_loose_errors_and_the_swarm_s_last_and_only_until_a_sudden_fall():
    peaks, before, now = (
        np.tile(np.reshape(metres, (5, 1, 1)), (3, 32)) * 1.0
        for metres in ([8, 8, 8, 8, 8], [1, 1, 7, 7, 1], [0.5, 0.5, 2, 9, 0.5])
    )
    loose = np.tile(np.reshape([False, True, True, True, False], (5, 1, 1)), (3, 32))
    for sigma, first in (0.9, 0.5), (1.1, 8):
        raised = raise_peaks(peaks, before, now, np.full(peaks.shape, sigma**2), loose)
        assert raised[:, 1, 5].tolist() == [first, 8, 2, 9, 8]


def test_a_height_is_loose_without_its_steep_edges_and_a_position_with_one_edge():
    states, edges, active = np.zeros((6, 5, 1)), np.zeros(3, EDGE), np.ones((6, 32), bool)
    states[:4, :3, 0] = (0, 0, 0), (9, 0, 0), (0, 9, 1), (0, 0, 9)
    edges["ends"], active[3, 1], active[1:3, 2] = [(0, 1), (0, 2), (0, 3)], False, False
    loose = mark_loose(edges, states, active, 4)[0, :, :3].T.tolist()
    assert loose == [[False, False, False], [False, True, False], [True, False, True]]


@pytest.mark.parametrize("seed", range(5))
def test_the_check_of_each_subfilter_follows_the_manual_s_two_rules(seed):
    rng = np.random.default_rng(seed)
    pairs = [pair for pair in itertools.combinations(range(9), 2) if rng.random() < 0.6]
    edges, active = np.zeros(len(pairs), EDGE), rng.random((9, 32)) < 0.7
    edges["ends"] = pairs
    edges["residuals"] = rng.normal(22, 60, (len(pairs), 31)).clip(-124, 124)
    counting = check_subfilters(edges, active, RECIPE).counting
    for node, h in itertools.product(range(9), range(1, 32)):
        among = {node, *np.flatnonzero(active[:, h])}
        sigmas = edges["residuals"][[{*pair} <= among for pair in pairs], h - 1] / 31
        short, long = (sigmas < -1.5).sum(), (sigmas > 1.5).sum()
        ends = sum(len(among & {*pair}) for pair in pairs)
        ends += sum(node in pair for pair in pairs) * (not active[node, h])
        assert counting[node, h] == (short <= long and 3 * 2 * long <= ends)
    assert 0 < counting.mean() < 0.9


def test_a_level_is_the_greatest_distance_plus_k_sigmas_of_the_subfilters_that_count():
    rng, subfilters = np.random.default_rng(0), np.zeros((4, 5, 32))
    distances, sigmas = rng.random((2, 4, 3, 32)) * np.reshape([1.2, 1], (2, 1, 1, 1))
    subfilters[:, 1:4] = distances * np.c_[[1, 1, STEPS]]
    counting, covariances = rng.random((4, 32)) < 0.2, np.tile(np.eye(4) / 8, (4, 1, 1))
    counting[:, 0] = counting[2] = False
    bank = Bank(np.zeros((4, 5, 1)), subfilters, None)
    levels = measure_levels(bank, sigmas**2, counting, covariances, RECIPE)

    own = np.sqrt([2 / 8, 1 / 8, 1 / 8])
    bounds = distances + np.c_[[3.8, 5.5, 4.5]] * np.maximum(sigmas, own[:, None])
    np.testing.assert_allclose(
        levels, np.fmax.reduce(np.where(counting[:, None], bounds, np.nan), 2)
    )
    farthest = (distances * counting[:, None]).max(axis=2)
    least = np.where(counting[:, None], np.maximum(sigmas, own[:, None]), np.inf).min(axis=2)
    expected = 1 / 8 + np.maximum((farthest / 1.5) ** 2 - least**2, 0)[:, [0, 0, 1, 2]]
    np.testing.assert_allclose(covariances, expected[..., None] * np.eye(4))
