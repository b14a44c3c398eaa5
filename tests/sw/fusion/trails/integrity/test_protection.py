"""The check of subfilters, their alignment and the terms of a level, on inputs made by hand."""

import itertools
import math

import numpy as np
import pytest

from tests.sw.fusion.trails.worlds import turn
from tmesh.fusion.trails.integrity.alignment import align_states
from tmesh.fusion.trails.integrity.bank_check import check_subfilters
from tmesh.fusion.trails.integrity.protection import measure_noise, raise_peaks
from tmesh.fusion.trails.messages.checkpoint import EDGE
from tmesh.fusion.trails.recipe import RECIPE

STEPS = (1 << 14) / math.tau  # of a heading, in a radian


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
    peaks = raise_peaks(np.zeros((4, 3, 32)), 0 * twins, twins, robots, loose)
    later = raise_peaks(peaks, 0 * twins, 0 * twins, robots, loose)
    assert later[:, 2, 7] == pytest.approx([0, 0.2, 0, 0.3])
    assert np.count_nonzero(later) == 2
