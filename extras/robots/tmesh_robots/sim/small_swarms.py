"""Swarms for maps and trails so small that a simulation of a board's pins can fuse them."""

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh


def sight_each_other(robots: int) -> list[tmesh.Sightings]:
    """Return the noisy sightings of `robots` at random poses, each of which sees all others."""
    rng = np.random.default_rng(0)
    places, turns = rng.uniform(-10, 10, (robots, 3)), Rotation.random(robots, rng)
    evidence = []
    for me in range(robots):
        seen = turns[me].inv().apply(places - places[me]) + rng.normal(0, 0.01, (robots, 3))
        evidence.append(tmesh.Sightings({n: seen[n] for n in range(robots) if n != me}))
    return evidence


def record_trails(robots: int, instants: int) -> list[tmesh.Trail]:
    """Return the trails of `robots` that wander in a plane, with noisy ranges to all others."""
    rng = np.random.default_rng(0)
    ways = rng.normal(0, 0.8, (instants, robots, 2)).cumsum(axis=0)
    places = rng.uniform(-3, 3, (robots, 2)) + ways
    trails = [tmesh.Trail(tmesh.Sensor(bias_metres=0.02), flat=True) for _ in range(robots)]
    for t, me in np.ndindex(instants, robots):
        trails[me].add_odometry(t, (*ways[t, me], 0))
        ranges = np.linalg.norm(places[t] - places[t, me], axis=1) + rng.normal(0, 0.01, robots)
        for peer in set(range(robots)) - {me}:
            trails[me].add_range(t, peer, ranges[peer])
    return trails
