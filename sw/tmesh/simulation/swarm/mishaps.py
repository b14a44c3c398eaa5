"""Faults of honest drones in a simulated flight. The functions count time in keyframes."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Self

import numpy as np
from pydantic import Field, model_validator

from tmesh.simulation.geometry import relate_poses
from tmesh.simulation.network.channel import Seconds
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

if TYPE_CHECKING:
    from tmesh.simulation.swarm.flights import Flight


class Reboot(Settings):
    """A period in which an agent of a stream is off. A drone flies on, but loses its trail."""

    agent: Annotated[int, Field(ge=0)]
    """Number of the agent."""
    start: Seconds
    """Simulated time at which its computer stops, in seconds."""
    end: Seconds
    """Simulated time at which it runs again, in seconds. Its odometry then starts from zero."""

    @model_validator(mode="after")
    def _check_times(self) -> Self:
        if not self.end >= self.start + 1:
            raise InvalidInput(
                f"end: {self.end:g} must be at least 1 s after start, {self.start:g}"
            )
        return self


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
