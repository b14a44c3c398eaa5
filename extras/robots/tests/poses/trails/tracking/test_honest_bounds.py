"""Levels cover each error that the stated noise allows, and no rival that the data refute."""

from unittest import mock

import numpy as np
import pytest

from extras.robots.tests.cli.test_fuse_defaults import PLAIN
from extras.robots.tests.poses.trails.worlds import World
from tests.compat.beside.losses import score_covariances, score_levels
from tests.compat.beside.missions import draw_mission
from tests.compat.beside.programs import run_program
from tmesh import fuse
from tmesh_robots.poses.trails.integrity.challenge import Challenge


def draw(seed, **traits):
    return draw_mission(seed, **PLAIN | {"command": False} | traits)


def list_levels(mission):
    """Return the levels (robots, 3) of each tick that has any, and check that they hold."""
    output = run_program(mission)
    assert max(score_levels(mission, output).values()) < 1
    return [
        np.array([*own["levels"].values()]) for own in output["ticks"].values() if own["levels"]
    ]


ASIDE = {"robots": 2, "spacing": 3, "pace": 0.5, "anchors": True, "aside": 2}
SITES = {
    "two anchors on one side": ASIDE,
    "a tolerated liar": ASIDE | {"robots": 4, "aside": 3},
    "drones": ASIDE | {"flies": True, "heights": True, "aside": 3},
    "a lone rover": {"robots": 1, "anchors": True},
    "a pair": {"robots": 2},
}


@pytest.mark.slow_cases(shared=[-0.6])
@pytest.mark.parametrize("shared", [0.8, -0.6, 0])
@pytest.mark.parametrize("site", SITES)
def test_levels_and_covariances_cover_offsets_that_the_poses_absorb(site, shared):
    """Without a shared offset, each radio has a bias of its own."""
    levels, covariances = [], []
    for seed in range(3):
        mission, rng = draw(seed, offset=shared, **SITES[site]), np.random.default_rng(seed)
        biases = {radio: rng.choice([-0.3, 0.3]) for radio in [*mission.honest, *mission.anchors]}
        for _, robot, target, numbers in mission.measurements:
            numbers[0] += 0 if shared or target is None else biases[robot] + biases[target]
        output = run_program(mission)
        levels += score_levels(mission, output).values()
        covariances += score_covariances(mission, output).values()
    assert len(levels) >= 14 * SITES[site]["robots"]
    assert max(levels) < 1
    assert np.mean(np.less(covariances, 1)) > 0.9


@pytest.mark.parametrize("witness", ["anchors", "sightings"])
@pytest.mark.parametrize("seed", range(2))
def test_no_vertical_level_covers_a_mirror_image_that_the_measurements_refute(witness, seed):
    first, *_, last = list_levels(draw(seed, flies=True, spacing=4, **{witness: True}))
    assert first[:, 1].max() < 1.5 * last[:, 1].max()
    assert first[:, 1].max() < {"anchors": 4, "sightings": 1}[witness]  # the anchors span 6 m


@pytest.mark.slow
def test_the_rivals_of_an_early_map_leave_the_levels_once_the_window_refutes_them():
    growths = []
    for seed in range(8):
        early, late = (list_levels(draw(seed, pace=0.8, early=is_early)) for is_early in (1, 0))
        growths.append([np.median(early[k][:, 0]) / np.median(late[-5][:, 0]) for k in (0, -5)])
    at_first, after_40_seconds = np.max(growths, axis=0)
    assert after_40_seconds < 2 < 5 < at_first


@pytest.mark.slow
def test_an_absent_robot_keeps_no_rival_in_the_levels_and_regains_its_own():
    for seed in range(6):
        world, fused = (
            World(seed, 5, flat=True, sensors=("ranges",), motion="wander", steps=80),
            None,
        )
        for now, trails, truth in world.replay(range(5, 81, 5)):
            fused = fuse([*trails[:4], None if 10 < now < 55 else trails[4]], 1, previous=fused)
            assert not fused.value or (world.measure_margins(fused, truth) <= 1).all()
            if now in (50, 80):
                levels = [level.horizontal for level in fused.value.protection.values()]
                assert (len(levels), np.median(levels) < 2) == (4 + (now == 80), True)


@pytest.mark.slow_cases(seed=[1, 2, 3])
@pytest.mark.parametrize("seed", range(4))
def test_a_liar_that_has_crept_by_two_metres_is_the_only_suspect(seed):
    ticks = run_program(draw(seed, robots=6, spacing=5, liars=1, lie="creeping ranges"))["ticks"]
    assert ticks["60.0"]["suspects"] == [5]
    assert all(tick["suspects"] in ([], [5]) for tick in ticks.values())


@pytest.mark.slow
def test_a_young_track_of_twelve_drones_repeats_its_search_for_rivals_once():
    counts, search = [], Challenge.find_rivals
    for seed in range(3):
        with mock.patch.object(Challenge, "find_rivals", autospec=True, side_effect=search) as spy:
            list_levels(draw(seed, robots=12, flies=True, heights=True, pace=0.5))
        counts.append(spy.call_count)
    assert max(counts) == 2
