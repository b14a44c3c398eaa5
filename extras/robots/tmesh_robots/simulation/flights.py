"""Simulated flights: true paths, drifting odometry and noisy ranges, as evidence for trails."""

import dataclasses
import math
from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import Sensor
from tmesh_robots.poses.trails.frontend.trail import Trail
from tmesh_robots.poses.trails.messages.drift import Drift
from tmesh_robots.poses.trails.messages.report import MAX_TARGETS
from tmesh_robots.simulation.geometry import compute_distances, turn_about_z
from tmesh_robots.simulation.missions import FREE_SECONDS, MISSIONS
from tmesh_robots.simulation.motions import (
    MOTIONS,
    wander,
)

#: The standard deviations of a range, a height and a position, in metres.
RANGE_METRES, HEIGHT_METRES, POSITION_METRES = 0.1, 0.1, 1.0

#: This share of the ranges is too long, by an exponential length with this mean in metres.
ECHO_SHARE, ECHO_METRES = 0.05, 1.0

#: The least and the greatest detour of a blocked link, in metres.
DETOUR_METRES = (0.5, 2.0)

DRIFT = Drift(metres=0.03, degrees=0.6)


#: A hovering drone sways at this share of those speeds, by a few centimetres.
_HOVER_SHARE = 0.01

#: The larger of two groups has this share of the drones.
_LARGER_SHARE = 0.6


@dataclasses.dataclass(frozen=True, eq=False)
class Flight:
    """The truth and the measurements of n drones at k instants. NaN stands for no measurement.

    A pose is x, y and z in metres, with z pointing up, and a heading in radians.
    """

    times: FloatArray  #: (k,), in seconds
    truth: FloatArray  #: (n, k, 4)
    odometry: FloatArray  #: (n, k, 4); each drone has its own frame
    ranges: FloatArray  #: (n, n, k): what the first drone reports about the second
    heights: FloatArray  #: (n, k)
    positions: FloatArray  #: (n, k, 3), in the frame of `truth`
    sensor: Sensor
    drift: Drift
    reboots: frozenset[tuple[int, float]] = frozenset()  #: which drone loses its trail, and when

    @property
    def links(self) -> BoolArray:
        """(n, n): whether the first drone reports ranges to the second."""
        return np.asarray(np.isfinite(self.ranges).any(axis=2))

    def cut(self, start: int, stop: int) -> "Flight":
        """Return the instants from `start` to before `stop`."""
        kept = slice(start, stop)
        return dataclasses.replace(
            self,
            times=self.times[kept],
            truth=self.truth[:, kept],
            odometry=self.odometry[:, kept],
            ranges=self.ranges[:, :, kept],
            heights=self.heights[:, kept],
            positions=self.positions[:, kept],
        )

    def to_trail(self, agent: int) -> Trail:
        """Record the measurements of one drone."""
        *_, trail = self._record(agent)
        return trail

    def to_trails(self) -> list[Trail]:
        """Record the measurements of all drones, as `tmesh.fuse` takes them."""
        return [self.to_trail(agent) for agent in range(len(self.truth))]

    def replay(self) -> Iterator[list[Trail | None]]:
        """Yield all trails after each instant. They record on at the next yield."""
        for trails in zip(*map(self._record, range(len(self.truth))), strict=True):
            yield [trail if trail.has_odometry else None for trail in trails]

    def _record(self, agent: int) -> Iterator[Trail]:
        trail = Trail(self.sensor, drift=self.drift)
        peers = np.flatnonzero(np.isfinite(self.ranges[agent]).any(axis=1))
        for instant, time in enumerate(self.times.tolist()):
            if (agent, time) in self.reboots:
                trail = Trail(self.sensor, drift=self.drift)
            if not math.isnan((pose := self.odometry[agent, instant].tolist())[0]):
                trail.add_odometry(time, pose)
            ranges = self.ranges[agent, peers, instant]
            for peer, metres in zip(peers.tolist(), ranges.tolist(), strict=True):
                if not math.isnan(metres):
                    trail.add_range(time, peer, metres)
            if not math.isnan(height := float(self.heights[agent, instant])):
                trail.add_height(time, height)
            if not math.isnan((position := self.positions[agent, instant].tolist())[0]):
                trail.add_position(time, position)
            yield trail


def draw_flight(
    agents: int,
    seed: int,
    *,
    motion: str = "wander",
    mission: str | None = None,
    speed: float = 2.0,
    seconds: int = 30,
    neighbours: int = 10,
    spacing: float = 5.0,
    blocked: float = 0.0,
    bias: float = 0.0,
    hover_seconds: int = 0,
    heights: bool = False,
    gps: float = 0.0,
    places: FloatArray | None = None,
) -> Flight:
    """Draw a flight with one instant a second. The drones' places are 3 to 7 m high.

    Parameters
    ----------
    motion
        One of `MOTIONS`.
    mission, speed
        One of `MISSIONS`, which follows 30 s of `motion`. A formation or a file flies at `speed`,
        in metres a second.
    seconds, hover_seconds
        How long the drones move, and how long they hover afterwards.
    neighbours
        Two drones have a link if either is among so many nearest of the other. Both ends report
        the same ranges. A drone has at most 16 links.
    spacing
        The places lie in a square with the side ``spacing * sqrt(agents)``, in metres.
    blocked
        The share of the links that are too long throughout.
    bias
        The standard deviation of a link's offset in metres. Each of its two radios adds a part.
    heights, gps
        Whether the drones measure their heights, and the share that measure their positions.
    places
        The drones' places (n, 2) on the unit square, in place of random ones.
    """
    agents, seconds = checks.integer("agents", agents, 1), checks.integer("seconds", seconds, 1)
    move = MOTIONS[checks.choice("motion", motion, list(MOTIONS))]
    neighbours = checks.integer("neighbours", neighbours, 0)
    side = checks.positive("spacing", spacing) * math.sqrt(agents)
    times = np.arange(float(seconds + checks.integer("hover_seconds", hover_seconds, 0)))
    bias = checks.real("bias", bias, least=0)
    for name, share in ("blocked", blocked), ("gps", gps):
        if checks.real(name, share, least=0) > 1:
            raise InvalidInput(f"{name} must be a share from 0 to 1, not {share:g}")
    # Separate generators keep the paths of a seed the same under all other options.
    paths, wheels, radios, others = np.random.default_rng(checks.seed("seed", seed)).spawn(4)

    homes = paths.uniform([0, 0, 3, -math.pi], [side, side, 7, math.pi], (agents, 1, 4))
    if places is not None:
        homes[:, 0, :2] = side * places
    apart = np.zeros(agents, np.bool_)
    if motion == "two-groups":
        apart[math.ceil(_LARGER_SHARE * agents) :] = True
        homes[apart, :, 0] += 3 * side
    flown = np.minimum(times, seconds - 1)
    truth = move(homes, flown, paths)
    if mission is not None:
        fly = MISSIONS[checks.choice("mission", mission, list(MISSIONS))]
        truth = fly(truth, homes, flown - FREE_SECONDS, checks.positive("speed", speed))
    sway = wander(0 * homes, times - flown, paths)
    truth = truth + _HOVER_SHARE * (sway - sway[:, :1])

    distances = compute_distances(truth)
    links = _choose_links(distances.mean(axis=2), apart[:, None] == apart, neighbours)
    ranges = np.abs(distances + _draw_range_errors(distances.shape, blocked, bias, radios))
    levels = others.normal(truth[..., 2], HEIGHT_METRES)
    positions = others.normal(truth[..., :3], POSITION_METRES)
    positions[others.permutation(agents)[round(gps * agents) :]] = np.nan
    return Flight(
        times,
        truth,
        _draw_odometry(truth, wheels),
        np.where(links[..., None], ranges, np.nan),
        levels if checks.flag("heights", heights) else np.full_like(levels, np.nan),
        positions,
        Sensor(
            metres=RANGE_METRES,
            range_share=0,
            position_metres=POSITION_METRES,
            bias_metres=bias,
            height_metres=HEIGHT_METRES,
        ),
        DRIFT,
    )


def _choose_links(distances: FloatArray, audible: BoolArray, neighbours: int) -> BoolArray:
    """Link each drone to its nearest. A drone that would have too many keeps the shortest."""
    audible = audible & ~np.eye(len(distances), dtype=np.bool_)
    ranks = np.where(audible, distances, np.inf).argsort(axis=1).argsort(axis=1)
    pairs = np.argwhere(np.triu(audible & (np.minimum(ranks, ranks.T) < neighbours)))
    links = np.zeros_like(audible)
    for first, second in pairs[np.argsort(distances[tuple(pairs.T)])]:
        if max(links[first].sum(), links[second].sum()) < MAX_TARGETS:
            links[first, second] = links[second, first] = True
    return links


def _draw_range_errors(
    shape: tuple[int, ...], blocked: float, bias: float, rng: np.random.Generator
) -> FloatArray:
    pairs = (*shape[:2], 1)
    errors = rng.normal(0, RANGE_METRES, shape)
    errors += (rng.random(shape) < ECHO_SHARE) * rng.exponential(ECHO_METRES, shape)
    errors += (rng.random(pairs) < blocked) * rng.uniform(*DETOUR_METRES, pairs)
    errors *= np.triu(np.ones(shape[:2]), 1)[..., None]
    errors += rng.normal(0, bias / math.sqrt(2), (shape[0], 1, 1))
    return np.asarray(errors + errors.swapaxes(0, 1))


def _draw_odometry(truth: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Add up each drone's steps with the errors of `DRIFT`, from a random first pose."""
    steps = np.diff(truth, axis=1, prepend=truth[:, :1])
    ways = np.linalg.norm(steps[..., :3], axis=-1)
    swerves = math.radians(DRIFT.degrees) * np.sqrt(np.abs(steps[..., 3]) + ways / 10)
    turns = rng.uniform(-math.pi, math.pi, (len(truth), 1)) + rng.normal(0, swerves).cumsum(axis=1)
    slips = np.sqrt(DRIFT.metres**2 * ways + DRIFT.idle_metres**2)[..., None]
    moves = turn_about_z(rng.normal(steps[..., :3], slips), turns)
    points = rng.uniform(-10, 10, (len(truth), 1, 3)) + moves.cumsum(axis=1)
    return np.dstack([points, truth[..., 3] + turns])
