"""The prediction, the priors and the search for walls agree with what defines them."""

import itertools

import numpy as np
import pytest

import tmesh
from extras.robots.tests.poses.trails.oracles import STEPS, place_points
from extras.robots.tests.poses.trails.worlds import World
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint
from tmesh_robots.poses.trails.recipe import RECIPE
from tmesh_robots.poses.trails.tracking import walls
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.continuity import load_state
from tmesh_robots.poses.trails.tracking.ensemble import DRIFT_AFTER, DRIFT_BEFORE
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE, FILTER, TWINS
from tmesh_robots.poses.trails.tracking.prediction import add_drift, predict
from tmesh_robots.poses.trails.tracking.priors import tie_poses
from tmesh_robots.poses.trails.tracking.update import build_graph


@pytest.fixture(scope="module")
def tick():
    """Return the state of a first map with the reports six seconds later, and its own reports."""
    ticks = World(0, robots=12, sensors=("ranges", "heights"), steps=40).replay([29, 35])
    first, later = ([trail.to_report() for trail in trails] for _, trails, _ in ticks)
    checkpoint = decode_checkpoint(tmesh.fuse(first).checkpoint)
    return load_state(Window(dict(enumerate(later)), 3), checkpoint, RECIPE), first


def test_each_hypothesis_moves_by_the_odometry_in_its_own_heading(tick):
    state, first = tick
    pairs = zip(first, state.window.reports, strict=True)
    chords = np.array([new.points[-1] - old.points[-1] for old, new in pairs]) / 1000
    prior, _ = predict(state)
    shift = (prior.origin - state.origin)[:, None] / 1000
    for before, after in zip(state.states[:, :12], prior.states[:, :12], strict=True):
        np.testing.assert_allclose(after[:, :3] + shift, place_points(before, chords), atol=0.002)


def test_the_samples_get_the_stated_drift_and_the_estimates_none(tick):
    (prior, motion), drift = predict(tick[0]), tick[0].window.reports[0].drift
    drifted = prior.copy()
    for purpose in DRIFT_BEFORE, DRIFT_AFTER:
        add_drift(drifted, motion, prior.window.newest - 3, purpose)
    changes = (drifted.states - prior.states)[:, :12]
    assert not changes[BANK].any()
    assert not changes[..., 0].any()
    ways, turns = (
        np.array([(own.ways[-6:], own.turns[-6:]) for own in prior.window.reports]).sum(axis=2).T
        / 1000
    )
    vertical = drift.metres**2 * ways + drift.idle_metres**2 * 6
    heading = (np.radians(drift.degrees) * STEPS) ** 2 * (turns + ways / 10)
    for layer in ENSEMBLE, TWINS:
        ratios = np.square(changes[layer, :, 2:4, 1:]).mean(axis=2) / np.c_[vertical, heading]
        np.testing.assert_allclose(ratios.mean(axis=0), 1, atol=0.15)


def test_a_prior_has_the_pivot_and_the_variances_of_its_samples(tick):
    """Robot 0's samples rotate about a point, and shift. The others are far more certain."""
    prior, motion = predict(tick[0])
    graph, states = build_graph(prior), prior.states[ENSEMBLE]
    block = Block.select(graph, motion, np.ones(len(graph.edge_of_residual), bool))
    pivot, h = np.array([[2.0, -1.0, 0.0]]), np.arange(32)
    angles, x, y, z = ((1 - 2 * (h >> bit & 1)) * (h > 0) for bit in range(4))
    states[:] = states[..., :1]
    fixed = place_points(states[:1], pivot)
    states[0, 3] += angles * 0.05 * STEPS
    states[:1, :3] += fixed - place_points(states[:1], pivot) + [0.2 * x, 0.2 * y, 0.3 * z]

    ties = tie_poses(prior, block, FILTER).residuals.table[:: len(block.nodes)]
    assert ties["normal"].argmax(axis=1).tolist() == [0, 1, 1, 2]
    np.testing.assert_allclose(ties["variance"], [0.04, 0.08, 0.08, 0.09], rtol=0.03)
    levers = np.outer([0, 1, -1, 0], [0.2 / 0.05, 0])
    np.testing.assert_allclose(ties["points"][:, 0, :2], pivot[:, :2] + levers, atol=0.25)


@pytest.mark.parametrize("seed", range(10))
def test_an_edge_crosses_a_wall_if_its_ends_face_no_common_node(seed):
    rng = np.random.default_rng(seed)
    ends = np.array([pair for pair in itertools.combinations(range(10), 2) if rng.random() < 0.7])
    walled = rng.random(len(ends)) < 0.25
    faced = [{i + j - node for i, j in ends[walled] if node in (i, j)} for node in range(10)]
    expected = [bool(faced[i] and faced[j] and not faced[i] & faced[j]) for i, j in ends]
    assert walls._mark_crossing(ends, walled, 10).tolist() == expected
