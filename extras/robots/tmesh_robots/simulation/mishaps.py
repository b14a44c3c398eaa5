"""Faults of honest drones in a simulated flight. The functions count time in keyframes."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from tmesh_robots.simulation.geometry import relate_poses

if TYPE_CHECKING:
    from tmesh_robots.simulation.flights import Flight


def cut_radio(flight: Flight, drones: Sequence[int], start: int, stop: int) -> Flight:
    """Remove the ranges between `drones` and all others, from `start` to before `stop`."""
    inside, ranges = np.isin(range(len(flight.truth)), drones), flight.ranges.copy()
    ranges[inside[:, None] != inside, start:stop] = np.nan
    return dataclasses.replace(flight, ranges=ranges)


def reset_odometry(flight: Flight, drone: int, start: int, stop: int) -> Flight:
    """Let a drone's odometry fail at `start`, and count from zero at `stop`. Both may be equal."""
    odometry = flight.odometry.copy()
    odometry[drone, stop:] = relate_poses(odometry[drone, stop : stop + 1], odometry[drone, stop:])
    odometry[drone, start:stop] = np.nan
    return dataclasses.replace(flight, odometry=odometry)


def reboot(flight: Flight, drone: int, start: int, stop: int) -> Flight:
    """Switch a drone's computer off from `start` to `stop`. It flies on, but loses its trail."""
    flight = reset_odometry(cut_radio(flight, [drone], start, stop), drone, start, stop)
    return dataclasses.replace(flight, reboots=flight.reboots | {(drone, float(start))})
