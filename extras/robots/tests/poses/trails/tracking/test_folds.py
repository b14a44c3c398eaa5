"""Liars that form a cut of the fitting edges can fold the map. Only one side then has levels."""

import dataclasses

import numpy as np
import pytest

from tmesh import fuse
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import draw_flight


@pytest.mark.slow_cases(tagged=[()])
@pytest.mark.parametrize(
    ("seed", "tagged"),
    [(5002, ()), (5003, ()), (5005, ()), (5006, ()), (5005, (1, 4, 5, 9, 10, 11))],
)
def test_no_distance_errs_by_more_than_its_levels_while_four_of_sixteen_fold_the_map(seed, tagged):
    """Seed 5005 folds the first map, the others a group that joins. Folded robots find a tag."""
    flight = draw_flight(16, seed, seconds=90, mission="wander")
    flight, fused, worst = falsify(flight, range(12, 16), "invented", seed), None, 0
    tag = flight.truth[[1, 4, 5], :, :3].mean(axis=(0, 1)) + np.array([1, 1, -3])
    for now, trails in enumerate(flight.replay()):
        for robot in tagged if now >= 45 else ():
            metres = np.linalg.norm(flight.truth[robot, now, :3] - tag)
            trails[robot].add_range(now, "tag", metres)
        if now < 29 or now % 5 < 4:
            continue
        fused = fuse(trails, 4, previous=fused)
        if now == 29 and not fused.value:
            continue
        honest = [robot for robot in fused.value.poses if robot < 12]
        points = np.array([fused.value.positions[robot][:2] for robot in honest])
        found, true = (
            np.linalg.norm(own - own[:, None], axis=2)
            for own in (points, flight.truth[honest, now, :2])
        )
        protection = fused.value.protection
        levels = np.array([protection[i].horizontal if i in protection else np.inf for i in honest])
        assert np.isfinite(levels).sum() >= 3
        assert (abs(found - true) <= levels + levels[:, None]).all()
        worst = max(worst, abs(found - true).max())
    assert worst > 5


@pytest.mark.parametrize(
    ("bridges", "has_outlier", "protected"), [(2, False, 12), (2, True, 8), (3, True, 12)]
)
def test_a_failed_edge_across_a_cut_of_g_robots_costs_the_smaller_side_its_levels(
    bridges, has_outlier, protected
):
    flight = draw_flight(12, 0, neighbours=11, heights=True)
    ranges, side = flight.ranges.copy(), 4 + bridges
    ranges[:4, side:] = ranges[side:, :4] = np.nan
    if has_outlier:
        ranges[0, 11] = ranges[11, 0] = flight.ranges[0, 11] + 3
    fused = fuse(dataclasses.replace(flight, ranges=ranges).to_trails(), 2)
    assert len(fused.value.poses) == 12
    assert fused.value.protection.keys() == set(range(12 - protected, 12))


def test_one_long_edge_costs_a_sparse_swarm_only_the_levels_of_its_ends():
    flight = draw_flight(16, 1, neighbours=5, blocked=0.05, heights=True)
    value = fuse(flight.to_trails(), 4).value
    assert len(value.protection) >= len(value.poses) - 2 >= 13


@pytest.mark.slow
@pytest.mark.parametrize("seed", [5000, 5002])
def test_the_loose_groups_of_a_subfilter_do_not_widen_the_levels_of_64_honest_drones(seed):
    fused = fuse(draw_flight(64, seed, heights=True).to_trails(), 9)
    horizontal, _, heading = np.median([*fused.value.protection.values()], axis=0)
    assert (horizontal < 1.5, heading < 0.3) == (True, True)
