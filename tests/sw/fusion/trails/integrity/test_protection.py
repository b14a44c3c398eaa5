"""The check of subfilters, their alignment and the terms of a level, on inputs made by hand."""

import itertools

import numpy as np
import pytest

from tests.sw.fusion.trails.oracles import STEPS
from tests.sw.fusion.trails.worlds import turn
from tmesh.fusion.trails.integrity.alignment import align_states
from tmesh.fusion.trails.integrity.bank_check import check_subfilters
from tmesh.fusion.trails.integrity.protection import bound_errors, measure_noise, raise_peaks
from tmesh.fusion.trails.messages.checkpoint import EDGE
from tmesh.fusion.trails.recipe import RECIPE


def check(residuals):
    """Judge a subfilter of six robots that silences robot 5. `residuals` has σ by edge."""
    pairs = list(itertools.combinations(range(6), 2))
    edges = np.zeros(len(pairs), EDGE)
    edges["ends"] = pairs
    edges["residuals"] = [[31 * residuals.get(pair, 0)] for pair in pairs]
    verdicts = check_subfilters(edges, np.tile(np.arange(6)[:, None] < 5, 32), 6, RECIPE)
    return [np.flatnonzero(marks[:, 1]).tolist() for marks in verdicts[1:3]]


ALL, ACTIVE = [*range(6)], [*range(5)]


@pytest.mark.parametrize(
    ("residuals", "counting", "vouching"),
    [
        ({(0, 1): -1.4, (2, 3): 1.4}, ALL, ALL),
        ({(0, 1): -1.6}, [], []),
        ({(0, 5): -4}, ACTIVE, ACTIVE),  # a silent robot's edge concerns only itself
        ({(0, 1): 4, (2, 3): 4}, ALL, ALL),  # two of ten may be NLOS
        ({(0, 1): 4, (2, 3): 4, (1, 4): 4}, [5], [5]),  # three of ten may not, but three of 15
        ({(0, 5): 4, (1, 5): 4, (2, 5): 4}, ALL, ACTIVE),
        ({(0, 1): 1.2, (0, 2): -1.2, (0, 3): 1.2}, ALL, ALL[1:]),
    ],
)
def test_one_short_edge_or_a_quarter_of_long_ones_refutes(residuals, counting, vouching):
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


def test_a_subfilter_has_the_noise_of_all_twins_or_the_greater_one_of_its_own():
    twins = np.zeros((4, 5, 32))
    twins[:, 2, 1:] = np.outer([1, -1, 1, -1], [1.0, *30 * [0.1]])
    vertical = measure_noise(0 * twins, twins, EVERY, 3 * EVERY)[:, 1, 1:]
    np.testing.assert_allclose(vertical, np.tile([1, *30 * [(1 + 30 * 0.01) / 31]], (4, 1)))


def test_a_node_has_more_noise_where_it_has_fewer_neighbours():
    twins, degrees = np.ones((4, 5, 32)), 10 * EVERY
    degrees[1, 7] = 2
    vertical = measure_noise(0 * twins, twins, EVERY, degrees)[:, 1]
    assert np.argwhere(vertical > 1.01).tolist() == [[1, 7]]
    assert 2.5 < vertical[1, 7] < 5


def test_the_errors_of_a_loose_node_and_of_the_whole_swarm_count_with_their_peaks():
    twins, robots = np.zeros((4, 5, 32)), np.tile(np.arange(4)[:, None] < 3, 32)
    twins[:3, 3, 7], loose = np.array([0.1, 0.2, 0.6]) * STEPS, ~EVERY
    loose[1] = True
    raise_peaks(later := np.zeros((4, 3, 32)), 0 * twins, twins, robots, loose)
    raise_peaks(later, 0 * twins, 0 * twins, robots, loose)
    assert later[:, 2, 7] == pytest.approx([0, 0.2, 0, 0.3])
    assert np.count_nonzero(later) == 2


@pytest.mark.parametrize("seed", range(5))
def test_the_check_of_each_subfilter_follows_the_manual_s_two_rules(seed):
    rng, floor = np.random.default_rng(seed), 8
    pairs = [pair for pair in itertools.combinations(range(9), 2) if rng.random() < 0.6]
    edges, active = np.zeros(len(pairs), EDGE), rng.random((9, 32)) < 0.7
    edges["ends"], edges["age"] = pairs, rng.integers(4, size=len(pairs))
    edges["residuals"] = rng.normal(22, 33, (len(pairs), 31)).clip(-124, 124)
    _, counting, _, degrees = check_subfilters(edges, active, floor, RECIPE)
    for node, h in itertools.product(range(9), range(1, 32)):
        among = {node, *np.flatnonzero(active[:, h])}
        sigmas = np.array(
            [edge["residuals"][h - 1] / 31 for edge in edges if {*edge["ends"]} <= among]
        )
        assert counting[node, h] == (
            (sigmas >= -1.5).all() and 4 * (sigmas > 1.5).sum() <= len(sigmas)
        )
        fresh = [{*ends} for ends in edges["ends"][edges["age"] <= 1] if floor not in ends]
        assert degrees[node, h] == sum(node in ends and ends <= among for ends in fresh)
    assert 0 < counting.mean() < 0.9


def test_a_level_is_the_greatest_distance_plus_k_sigmas_of_the_subfilters_that_count():
    rng, multiples = np.random.default_rng(0), (3.0, 5.0, 4.0)
    distances, sigmas, peaks = rng.random((3, 4, 3, 32)) * np.reshape([3, 1, 0.5], (3, 1, 1, 1))
    counting, covariances = rng.random((4, 32)) < 0.2, np.tile(np.eye(4) / 8, (4, 1, 1))
    counting[:, 0] = counting[2] = False
    levels = bound_errors(
        distances**2, sigmas**2, peaks, counting, 1.44, multiples, 2.5, covariances
    )

    sigmas = 1.2 * np.maximum(sigmas, np.maximum(peaks, peaks[-1]))
    sigmas = np.maximum(sigmas, np.sqrt([[2 / 8], [1 / 8], [1 / 8]]))
    bounds = np.where(counting[:, None], distances + np.c_[[*multiples]] * sigmas, np.nan)
    np.testing.assert_allclose(levels, np.fmax.reduce(bounds, axis=2))
    widths = ((distances / 3 + sigmas) * (counting[:, None] & (distances > 2.5 * sigmas))).max(
        axis=2
    )
    expected = np.maximum(widths[:, [0, 0, 1, 2]] ** 2, 1 / 8)
    np.testing.assert_allclose(covariances, expected[..., None] * np.eye(4))
