"""Proves that some subfilter silences any g robots, and that each anchor keeps a clean one."""

import functools
import math

import numpy as np
import pytest

from tmesh.fusion.encoding import MAX_AGENTS
from tmesh_robots.poses.trails.integrity.coverings import cover_anchors, cover_robots

SUBFILTERS = 31

#: By g: the share of a geometry's points that lie in one of its blocks.
SHARES = [0, 1 / 31, 6 / 31, 4 / 10, 15 / 31]

each_g = pytest.mark.parametrize("g", range(5))


def to_masks(silent):
    """Return for each robot the bitmask of the subfilters that silence it."""
    assert silent.shape[1:] == (SUBFILTERS,)
    return (silent @ (1 << np.arange(SUBFILTERS))).astype(np.uint32)


@functools.cache
def is_covering(masks, g):
    """Tell whether each choice of g `masks`, with repetitions, has a common bit."""
    everywhere = np.uint32((1 << SUBFILTERS) - 1)
    return functools.reduce(np.bitwise_and.outer, g * [np.uint32(masks)], everywhere).all()


@each_g
def test_any_g_of_up_to_64_robots_are_silent_in_one_subfilter(g):
    for robots in range(max(g, 1), 65):
        masks = to_masks(cover_robots(robots, g))
        assert len(masks) == robots
        assert is_covering(tuple(masks), g), robots


@each_g
@pytest.mark.parametrize(
    "sizes",
    [[*range(65, 100), 2048, MAX_AGENTS], pytest.param(range(100, 2048), marks=pytest.mark.slow)],
)
def test_more_robots_share_31_masks_of_which_any_g_have_a_common_subfilter(g, sizes):
    for robots in sizes:
        masks = to_masks(cover_robots(robots, g))
        distinct = tuple(np.unique(masks))
        assert len(masks) == robots
        assert len(distinct) <= SUBFILTERS
        assert is_covering(distinct, g), robots


@pytest.mark.parametrize("g", range(1, 5))
def test_the_proof_fails_for_one_more_liar_and_for_one_subfilter_less(g):
    masks = np.unique(to_masks(cover_robots(31, g)))
    assert not is_covering(tuple(masks[:16]), g + 1)
    assert not is_covering(tuple(masks & ~np.uint32(2)), g)


@each_g
def test_a_subfilter_silences_g_robots_of_a_few_and_else_about_its_share(g):
    for robots in [*range(3 * g + 1, 100), 2048, MAX_AGENTS]:
        silenced = cover_robots(robots, g).sum(axis=0)
        if math.comb(robots, g) <= SUBFILTERS:
            assert (silenced == g).all(), robots
        else:
            assert silenced.max() <= min(SHARES[g] * robots + g + 1, 2 / 3 * robots), robots


@pytest.mark.parametrize("most", [2, 6, 31, 40])
def test_each_anchor_has_a_subfilter_that_has_silenced_it_since_it_appeared(most):
    rng = np.random.default_rng(most)
    for history in range(20):
        silent = clean = np.zeros((0, SUBFILTERS), np.bool_)
        for step in range(25):
            stays = rng.random(len(silent)) >= rng.choice([0, 0.1, 0.6])
            room = most - stays.sum()
            new = np.zeros((min(room, rng.choice([0, 1, 2, most])), SUBFILTERS), np.bool_)
            order = rng.permutation(stays.sum() + len(new))
            silent = cover_anchors(np.vstack([silent[stays], new])[order])
            clean = np.vstack([clean[stays], ~new])[order] & silent
            assert clean.any(axis=1).all(), (history, step)
