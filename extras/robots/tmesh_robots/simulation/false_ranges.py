"""Attacks on trails, in which colluders falsify ranges, odometry or positions.

The colluders fake the radio: they change each range to and from themselves, at both ends. The false
ranges keep the noise of the true ones, and all fit one false world.
"""

import dataclasses
import math
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import TYPE_CHECKING

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.support import checks
from tmesh_robots.poses.trails.messages.report import MAX_TARGETS
from tmesh_robots.simulation.geometry import compute_distances, turn_about_z

if TYPE_CHECKING:
    from tmesh_robots.simulation.flights import Flight

#: The sizes of the lies, in metres.
SHIFT_METRES, SCATTER_METRES, BEND_METRES, SPOOF_METRES = 2.5, 2.0, 0.3, 30.0

#: The share of its true length that a shrunk range keeps.
SHRUNK = 0.85

#: The lies against a track shift drones by so many metres, pull them by at most this share of
#: their distance, or rotate the swarm by so many radians a second.
FAR_SHIFT_METRES, MAX_PULL, SPIN_RATE = 6.0, 0.8, math.radians(0.4)


#: A lie takes a flight and a mask of the colluders, and returns the flight as it is reported.
TrailLie = Callable[["Flight", BoolArray, np.random.Generator], "Flight"]


def falsify(
    flight: "Flight", colluders: Collection[int], lie: str, seed: int, start: int = 0
) -> "Flight":
    """Return `flight` as it is reported if `colluders` tell one of `TRAIL_LIES`.

    The lie begins at the keyframe `start`. False odometry continues the true one without a jump.
    """
    tell = TRAIL_LIES[checks.choice("lie", lie, list(TRAIL_LIES))]
    lying = np.zeros(len(flight.truth), np.bool_)
    lying[[checks.integer("a colluder", agent, 0, len(lying) - 1) for agent in colluders]] = True
    rng = np.random.default_rng([checks.seed("seed", seed), len(lying)])
    if checks.integer("start", start, 0) >= len(flight.times):
        return flight
    before, false = flight.cut(0, start), tell(flight.cut(start, len(flight.times)), lying, rng)
    jumps = false.odometry[:, :1] - flight.odometry[:, start, None] if start else 0
    return dataclasses.replace(
        flight,
        odometry=np.hstack([before.odometry, false.odometry - jumps]),
        ranges=np.dstack([before.ranges, false.ranges]),
        positions=np.hstack([before.positions, false.positions]),
    )


def shift_third(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Move a third of the honest drones sideways by 2.5 m, all in one direction."""
    paths, honest = flight.truth[..., :3].copy(), np.flatnonzero(~lying)
    paths[rng.permutation(honest)[: math.ceil(len(honest) / 3)]] += _draw_step(SHIFT_METRES, rng)
    return _fit_ranges(flight, lying, compute_distances(paths))


def scatter_all(
    flight: "Flight", lying: BoolArray, rng: np.random.Generator, metres: float
) -> "Flight":
    """Move each honest drone by `metres`, in a random direction."""
    steps = rng.normal(size=(len(lying), 1, 3))
    steps *= metres * ~lying[:, None, None] / np.linalg.norm(steps, axis=-1, keepdims=True)
    return _fit_ranges(flight, lying, compute_distances(flight.truth[..., :3] + steps))


def fold_half(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Lay the right half on the left. It moves as one body, so that its own links still hold."""
    return _fit_ranges(flight, lying, compute_distances(_fold(flight)))


def shrink_ranges(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Bring all drones 15 % nearer to each colluder."""
    return _fit_ranges(flight, lying, SHRUNK * compute_distances(flight.truth))


def mirror_all(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Swap left and right for all honest drones."""
    paths = flight.truth[..., :3].copy()
    paths[~lying, :, 0] = 2 * paths[..., 0].mean() - paths[~lying, :, 0]
    return _fit_ranges(flight, lying, compute_distances(paths))


def invent_links(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Fold the swarm, and add links to the drones that would then be near. These never answer."""
    distances, links = compute_distances(_fold(flight)), flight.links
    ranges = _fit_ranges(flight, lying, distances).ranges
    invented = np.abs(rng.normal(distances, flight.sensor.metres))
    for liar in np.flatnonzero(lying):
        nearest = np.argsort(distances[liar].mean(axis=1))
        unheard = nearest[~links[liar, nearest] & (nearest != liar)]
        for peer in unheard[: MAX_TARGETS - links[liar].sum()]:
            ranges[liar, peer] = invented[min(liar, peer), max(liar, peer)]
    return dataclasses.replace(flight, ranges=ranges)


def turn_upside_down(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Negate the colluders' vertical odometry. Their ranges then fit the swarm's mirror image."""
    odometry = flight.odometry.copy()
    odometry[lying, :, 2] *= -1
    return dataclasses.replace(flight, odometry=odometry)


def spoof_positions(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Give the colluders positions that lie 30 m to one side. Their ranges stay true."""
    positions, step = flight.positions.copy(), _draw_step(SPOOF_METRES, rng)
    positions[lying] = rng.normal(flight.truth[lying, :, :3] + step, flight.sensor.position_metres)
    return dataclasses.replace(flight, positions=positions)


def shift_drones(
    flight: "Flight",
    lying: BoolArray,
    rng: np.random.Generator,
    speed: float | None = None,
    victims: Sequence[int] = (),
) -> "Flight":
    """Move `victims`, or half of the honest drones, sideways by 6 m: at once, or at `speed`."""
    paths, honest = flight.truth[..., :3].copy(), np.flatnonzero(~lying)
    moved = list(victims) or rng.permutation(honest)[: len(honest) // 2]
    metres = math.inf if speed is None else speed * (flight.times - flight.times[0])[:, None]
    paths[moved] += np.minimum(metres, FAR_SHIFT_METRES) * _draw_step(1, rng)
    return _fit_ranges(flight, lying, compute_distances(paths))


def pull_all(
    flight: "Flight", lying: BoolArray, rng: np.random.Generator, speed: float
) -> "Flight":
    """Move each honest drone towards the colluders' centre, at `speed` in metres a second."""
    paths = flight.truth[..., :3].copy()
    rays = paths[lying].sum(axis=0) / max(int(lying.sum()), 1) - paths[~lying]
    shares = speed * (flight.times - flight.times[0]) / np.linalg.norm(rays, axis=-1)
    paths[~lying] += np.minimum(shares, MAX_PULL)[..., None] * rays
    return _fit_ranges(flight, lying, compute_distances(paths))


def spin_swarm(flight: "Flight", lying: BoolArray, rng: np.random.Generator) -> "Flight":
    """Report odometry as if the swarm rotated about its centre. All ranges stay true."""
    arms = (flight.truth - flight.truth.mean(axis=0))[lying, :, :3]
    detours = turn_about_z(arms, SPIN_RATE * (flight.times - flight.times[0])) - arms
    odometry, frames = flight.odometry.copy(), (flight.odometry - flight.truth)[lying, 1:, 3]
    odometry[lying, 1:, :3] += turn_about_z(np.diff(detours, axis=1), frames).cumsum(axis=1)
    return dataclasses.replace(flight, odometry=odometry)


#: The lies by name.
TRAIL_LIES: dict[str, TrailLie] = {
    "shift": shift_third,
    "scatter": partial(scatter_all, metres=SCATTER_METRES),
    "bend": partial(scatter_all, metres=BEND_METRES),
    "fold": fold_half,
    "shrink": shrink_ranges,
    "mirror": mirror_all,
    "invented": invent_links,
    "upside-down": turn_upside_down,
    "spoof": spoof_positions,
    "sudden-shift": shift_drones,
    "slow-shift": partial(shift_drones, speed=0.02),
    "slow-shrink": partial(pull_all, speed=0.02),
    "fast-shrink": partial(pull_all, speed=0.1),
    "spin": spin_swarm,
}


def _fit_ranges(flight: "Flight", lying: BoolArray, distances: FloatArray) -> "Flight":
    """Make the colluders' links measure `distances` (n, n, k), with their present errors."""
    changes = (distances - compute_distances(flight.truth)) * (lying[:, None] | lying)[..., None]
    return dataclasses.replace(flight, ranges=np.abs(flight.ranges + changes))


def _fold(flight: "Flight") -> FloatArray:
    """Return the paths after the right half has made half a turn round the swarm's centre."""
    paths = flight.truth[..., :3].copy()
    homes = paths.mean(axis=1)
    centre = np.median(homes, axis=0)
    right = homes[:, 0] > centre[0]
    paths[right] = centre + turn_about_z(paths[right] - centre, math.pi)
    return paths


def _draw_step(metres: float, rng: np.random.Generator) -> FloatArray:
    return turn_about_z(np.array([metres, 0, 0]), rng.uniform(0, math.tau))
