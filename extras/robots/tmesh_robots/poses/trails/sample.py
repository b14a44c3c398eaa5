"""A tiny swarm of trails, whose fusion takes every step. Nodes compile their kernels with it."""

import math

from tmesh_robots.poses.maps.sightings import Sensor
from tmesh_robots.poses.trails.frontend.trail import Trail

_ROBOTS, _FIRST_MAP, _WALL = 5, 12, 14


def record_sample(seconds: int = _FIRST_MAP) -> list[Trail]:
    """Record five drones that circle a pad with all sorts of sensors. One has false ranges.

    Soon after the first map, a wall lengthens the ranges between two pairs.
    """
    trails = [Trail(Sensor(bias_metres=0.1)) for _ in range(_ROBOTS)]
    for time in range(seconds):
        positions = [_find_position(robot, time) for robot in range(_ROBOTS)]
        for robot, (trail, position) in enumerate(zip(trails, positions, strict=True)):
            trail.add_odometry(time, (*position, 0.0))
            trail.add_sighting(time, "pad", [-x for x in position])
            trail.add_height(time, position[2])
            trail.add_position(time, position)
            for peer in set(range(_ROBOTS)) - {robot}:
                error = 3 * ((time >= _WALL and (robot + peer) % 2) if robot and peer else time % 3)
                trail.add_range(time, peer, math.dist(position, positions[peer]) + error)
    return trails


def _find_position(robot: int, time: int) -> tuple[float, float, float]:
    angle, radius = robot + time * (robot - 1.7) / 7, 3 + robot
    return radius * math.cos(angle), radius * math.sin(angle), 3 + math.sin(robot + time / 2)
