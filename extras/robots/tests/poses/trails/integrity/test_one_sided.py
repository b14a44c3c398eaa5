"""The word of f authors alone moves, blames or unsettles no honest robot."""

import dataclasses
import math

import numpy as np
import pytest

from tmesh import fuse
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import compute_distances, turn_about_z
from tmesh_robots.simulation.scores import score_map

SEEDS = range(3)


class World:
    """A flight's trails, to which a test adds true and false sightings."""

    def __init__(self, flight):
        self.flight, self.trails, self.paths = flight, flight.to_trails(), flight.truth[..., :3]

    def sight(self, author, target, path, times=range(30)):
        offsets = np.broadcast_to(path, self.paths[0].shape) - self.paths[author]
        for t in times:
            seen = turn_about_z(offsets[t], -self.flight.truth[author, t, 3])
            self.trails[author].add_sighting(t, target, seen)

    def fuse(self, faults, honest):
        fused = fuse(self.trails, faults)
        return fused, score_map(fused.value, self.flight.truth[:, -1], honest)


def switch_radio_off(flight, robot):
    ranges = flight.ranges.copy()
    ranges[robot] = ranges[:, robot] = np.nan
    return dataclasses.replace(flight, ranges=ranges)


def park(flight, robot):
    truth, odometry = flight.truth.copy(), flight.odometry.copy()
    truth[robot], odometry[robot] = truth[robot, 0], odometry[robot, 0]
    ranges = abs(flight.ranges + compute_distances(truth) - compute_distances(flight.truth))
    return dataclasses.replace(flight, truth=truth, odometry=odometry, ranges=ranges)


def assert_unharmed(world, faults):
    """Check the result for all robots but the last f."""
    honest = range(len(world.trails) - faults)
    fused, score = world.fuse(faults, honest)
    assert score.placed == tuple(honest)
    assert score.worst < 0.4
    assert not set(fused.value.suspects) & set(honest)
    assert fused.backed


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("faults", "victims"), [(1, 1), (1, 6), (2, 2)])
def test_liars_that_restate_a_robots_own_landmarks_harm_nobody(faults, victims, seed):
    world, rng = World(draw_flight(7, seed)), np.random.default_rng(seed)
    for victim in range(victims):
        for tree in range(8 // victims):
            place = rng.normal(world.paths[victim, 15], 2)
            world.sight(victim, f"{victim}-{tree}", place)
            for liar in range(7 - faults, 7):
                world.sight(liar, f"{victim}-{tree}", place + np.array([0, 0, 5]))
    assert_unharmed(world, faults)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("faults", "victims"), [(1, 3), (2, 1)])
def test_false_sightings_drag_no_robot_from_its_ranges(faults, victims, seed):
    world = World(draw_flight(7, seed))
    for liar in range(7 - faults, 7):
        for robot in range(7 - faults):
            world.sight(liar, robot, world.paths[robot] + [3 * (robot < victims), 0, 0])
    assert_unharmed(world, faults)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_false_sightings_of_f_robots_contradict_no_robot_with_few_links(seed):
    flight = draw_flight(10, seed)
    ranges = flight.ranges.copy()
    ranges[0, 5:] = ranges[5:, 0] = np.nan
    world = World(dataclasses.replace(flight, ranges=ranges))
    for liar in range(7, 10):
        world.sight(liar, 0, world.paths[0] + [liar, 0, 0], times=[liar])
    assert_unharmed(world, 3)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("times", [range(30), [25]])
def test_a_blind_robot_takes_its_heading_only_from_more_than_f_authors(times, seed):
    def fuse_with(authors, angle):
        world = World(switch_radio_off(draw_flight(7, seed), 0))
        path = world.paths[0]
        for author in range(1, 7):
            world.sight(author, 0, path, [10])  # this fixes one point of its trail
        for author in authors:
            world.sight(author, 0, path[10] + turn_about_z(path - path[10], angle), times)
        return world.fuse(2, range(5))

    fused, _ = fuse_with([3, 6], math.pi)
    assert fused.reasons == {0: "too few links"}
    assert 0 not in fused.value.positions
    _, score = fuse_with([1, 2, 3, 6], 0)
    assert (len(score.placed), score.off) == (5, ())


@pytest.mark.parametrize("seed", SEEDS)
def test_a_landmark_gives_a_parked_robot_a_heading_only_if_more_than_f_others_see_it(seed):
    def fuse_with(authors, side):
        world = World(park(draw_flight(7, seed), 0))
        world.sight(0, "tree", world.paths[0, 0] + [3, 0, 0])
        for author in authors:
            world.sight(author, "tree", world.paths[0, 0] + [3 * side, 0, 0])
        return world.fuse(2, range(5))

    assert fuse_with([], 1)[0].reasons == {0: "too little motion"}
    fused, score = fuse_with([5, 6], -1)
    assert fused.reasons == {0: "too few links"}
    assert (len(score.located), score.located_worst < 0.4) == (5, True)
    assert abs(fuse_with([3, 4, 5, 6], 1)[1].residuals[0][3]) < 0.1


@pytest.mark.parametrize("seed", SEEDS)
def test_a_liars_sightings_do_not_turn_level_flight_upside_down(seed):
    world = World(draw_flight(7, seed, motion="level"))
    for robot in range(6):
        world.sight(6, robot, world.paths[robot] * [1, 1, -1] + [0, 0, 2 * world.paths[6, 0, 2]])
    assert not world.fuse(1, range(6))[1].located_worst > 1


@pytest.mark.parametrize("bend", [0.003, 0.01])
def test_a_liars_sightings_bend_no_corridor(bend):
    places = np.column_stack([4 * np.arange(24), 3 * (np.arange(24) % 2)]) / (5 * math.sqrt(24))
    world = World(switch_radio_off(draw_flight(24, 0, neighbours=6, places=places), 12))
    for robot in {*range(4, 21)} - {12}:
        arms = world.paths[robot] - world.paths[12, 15]
        world.sight(12, robot, world.paths[12, 15] + turn_about_z(arms, bend * arms[:, 0]))
    assert not world.fuse(1, {*range(24)} - {12})[1].located_worst > 1


def test_a_liar_cannot_coarsen_the_unit_through_a_robot_that_has_no_other_link():
    flight = draw_flight(7, 0)
    ranges = flight.ranges.copy()
    ranges[5, :5] = ranges[:5, 5] = np.nan
    ranges[6] += 50_000
    ranges[:, 6] += 50_000
    _, score = World(dataclasses.replace(flight, ranges=ranges)).fuse(1, range(5))
    assert (len(score.placed), score.worst < 0.4) == (5, True)


@pytest.mark.slow_cases(seed=range(2, 30))
@pytest.mark.parametrize("seed", range(30))
def test_a_backed_map_has_no_robot_that_five_colluders_of_16_have_folded_away(seed):
    liars = np.random.default_rng(seed).permutation(16)[:5].tolist()
    world = World(falsify(draw_flight(16, seed), liars, "invented", seed))
    fused, score = world.fuse(5, {*range(16)} - {*liars})
    assert not (fused.backed and score.located_worst > 1)


def test_two_groups_that_only_f_robots_join_are_not_backed():
    flight = draw_flight(12, 0, neighbours=11)
    assert fuse(flight.to_trails(), 2).backed
    ranges = flight.ranges.copy()
    ranges[:5, 7:] = ranges[7:, :5] = np.nan
    trails = dataclasses.replace(flight, ranges=ranges).to_trails()
    fused = fuse(trails, 2)
    assert (len(fused.value.poses) >= 10, fused.backed) == (True, False)
    assert fuse(trails, 1).backed


def test_robots_that_share_only_landmarks_are_backed():
    flight = draw_flight(4, 0, neighbours=0)
    world = World(flight)
    for robot in range(4):
        for name, place in {"gate": [0, 0, 0], "mast": [9, 2, 6], "pad": [4, 10, 1]}.items():
            world.sight(robot, name, place)
    assert_unharmed(world, 1)
