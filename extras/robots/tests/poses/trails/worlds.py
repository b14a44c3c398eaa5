"""Whole missions with known truth, noise and flaws. They share no code with the product."""

import dataclasses
import itertools
import math

import numpy as np

import tmesh
from tmesh.fusion import collapse, encode_evidence

MOTIONS = ("wander", "level", "formation", "hover", "lines")
MISHAPS = ("", "outage", "gap", "reset", "gap and reset", "reboot", "late")


def turn(points, angles):
    level = (points[..., 0] + 1j * points[..., 1]) * np.exp(1j * angles)
    return np.stack([level.real, level.imag, points[..., 2] + 0 * level.real], axis=-1)


def relate(observer, poses):
    """Express `poses` (..., 4) in the body frame of `observer`."""
    apart = poses - observer
    return np.concatenate([turn(apart, -observer[..., 3]), apart[..., 3:]], axis=-1)


def read_pose(transform):
    matrix = transform.as_matrix()
    return np.array([*matrix[:3, 3], math.atan2(matrix[1, 0], matrix[0, 0])])


def subtract(poses, truth):
    errors = poses - truth
    errors[..., 3] = (errors[..., 3] + math.pi) % math.tau - math.pi
    return errors


@dataclasses.dataclass
class World:
    """Robots wander for `free` steps, and then keep their `motion`. A mishap befalls robot 0."""

    seed: int = 0
    robots: int = 5
    spacing: float = 6.0
    speed: float = 1.0  #: in metres a step
    motion: str = "formation"
    sensors: tuple = ("ranges", "heights")  #: also "sightings", "tags", "gps" and "anchors"
    flat: bool = False
    step: float = 1.0
    rate: int = 1  #: samples of odometry in a step
    share: float = 1.0  #: of the samples that have a given measurement
    noise: float = 0.1
    bias: float = 0.0
    drift: tmesh.Drift = dataclasses.field(default_factory=tmesh.Drift)
    free: int = 30
    steps: int = 90
    mishap: str = ""
    span: tuple = (60, 65)  #: the steps of the mishap
    offset: float = 0.0  #: of all ranges. Precise radios with one state no noise at all.
    gps_seconds: float = 0.0  #: how long a receiver's error lasts; all share half of its variance
    wall: float = 0.0  #: lengthens the ranges between the first `behind` robots and the others
    behind: int = 2  #: those with the least x at first
    wall_span: tuple = (45, 90)
    reach: float = math.inf  #: of the anchors. With a finite one, they lie along the route.

    def __post_init__(self):
        rng = np.random.default_rng([self.seed, 1])
        self.level = np.array([1, 1, not self.flat])
        self.clock = np.arange(self.steps * self.rate + 1) / self.rate
        side = self.spacing * math.sqrt(self.robots)
        self.marks = rng.uniform([-5, -5, 0], [side + 5, side + 5, 9], (5, 3)) * self.level
        self.truth = self._fly(rng, side)  #: (samples, robots, 4)
        self.odometry = self._integrate(rng)
        if math.isfinite(self.reach):
            route = self.truth[
                rng.integers(len(self.clock), size=9), rng.integers(self.robots, size=9)
            ]
            self.marks = (route[:, :3] + self.reach * rng.uniform(-0.5, 0.5, (9, 3))) * self.level
        self.gps_errors = self._draw_gps_errors(rng) if self.gps_seconds else None

    def replay(self, ticks):
        """Yield each tick's step, its trails, and the true pose at each robot's newest odometry."""
        rng, robots = np.random.default_rng([self.seed, 2]), range(self.robots)
        trails, newest = [self._open_trail() for _ in robots], self.truth[0].copy()
        biases = rng.normal(0, self.bias / math.sqrt(2), self.robots + len(self.marks))
        for sample, now in enumerate(self.clock.tolist()):
            start = 0 if self.mishap == "late" else self.span[0]
            mishap = self.mishap if start <= now < self.span[1] else ""
            is_away = mishap in ("outage", "reboot", "late")
            for robot in robots["gap" in mishap :]:
                trails[robot].add_odometry(now * self.step, self.odometry[sample, robot])
                newest[robot] = self.truth[sample, robot]
            self._measure(trails, robots[is_away:], sample, biases, rng)
            if mishap in ("reboot", "late"):
                trails[0] = self._open_trail()
            if now in ticks:
                yield int(now), [None if is_away else trails[0], *trails[1:]], newest.copy()

    def track(self, ticks, faults=1, device=None):
        """Yield each tick's step, its result, and the truth."""
        fused = None
        for now, trails, truth in self.replay(ticks):
            fused = tmesh.fuse(trails, faults, device, previous=fused)
            yield now, fused, truth

    def measure_errors(self, fused, truth):
        """Return the errors (m, 4) of the published poses among `truth`, and their stated σ.

        Unless the map is anchored, the truth is first turned and shifted onto it.
        """
        value = fused.value
        placed = [robot for robot in (value.poses if value else ()) if robot < len(truth)]
        is_anchored = bool(placed) and value.anchored
        if len(placed) < 2 - is_anchored:
            return np.zeros((2, 0, 4))
        if not is_anchored:
            pairs = [(p, truth[i, :3]) for i, p in value.positions.items() if i < len(truth)]
            pairs += [(p, self.marks[int(k[1])]) for k, p in value.landmarks.items() if k[0] == "M"]
            own, true = np.array(pairs).swapaxes(0, 1)
            a, b = ((side - side.mean(axis=0)) @ [1, 1j, 0] for side in (own, true))
            angle = np.angle(np.vdot(b, a))
            points = turn(truth[:, :3] - true.mean(axis=0), angle) + own.mean(axis=0)
            truth = np.column_stack([points, truth[:, 3] + angle])
        errors = subtract(np.array([read_pose(value.poses[i]) for i in placed]), truth[placed])
        return errors, np.sqrt([value.covariances[i].diagonal() for i in placed])

    def measure_margins(self, fused, truth):
        """Return the three errors ÷ levels (m, 3) of the poses among `truth` that have levels."""
        errors, _ = self.measure_errors(fused, truth)
        placed = [robot for robot in fused.value.poses if robot < len(truth)] if len(errors) else []
        levels = [fused.value.protection.get(robot, [np.nan] * 3) for robot in placed]
        sizes = np.column_stack([np.hypot(*errors.T[:2]), abs(errors[:, 2:])])
        margins = sizes / np.reshape(levels, (-1, 3))
        return margins[~np.isnan(margins[:, 0])]

    def _fly(self, rng, side):
        homes = rng.uniform([0, 0, 3, -3], [side, side, 7, 3], (self.robots, 4))
        rates, phases = rng.uniform([0.15, 0], [0.6, math.tau], (3, 1, self.robots, 4, 2)).T
        waves = np.cos(rates.T * self.clock[:, None, None] + phases.T).sum(axis=0)
        speeds = waves * [0.6 * self.speed, 0.6 * self.speed, 0.3 * self.speed, 0.2]
        kept = {
            "wander": speeds,
            "level": speeds * [1, 1, 0, 1],
            "formation": speeds[:, :1],
            "hover": 0 * speeds,
            "lines": speeds[:1] * [0.3, 0.3, 0, 0] + [self.speed, 0, 0, 0],
        }[self.motion]
        speeds += (kept - speeds) * ((self.clock - self.free) / 5 + 1).clip(0, 1)[:, None, None]
        return (homes + speeds.cumsum(axis=0) / self.rate) * [*self.level, 1]

    def _integrate(self, rng):
        drift, moves = self.drift, np.diff(self.truth, axis=0, prepend=self.truth[:1])
        ways = np.linalg.norm(moves[..., :3], axis=2)
        swerves = math.radians(drift.degrees) * np.sqrt(abs(moves[..., 3]) + ways / 10)
        angles = rng.uniform(-3, 3, self.robots) + rng.normal(0, swerves).cumsum(axis=0)
        slips = np.sqrt(drift.metres**2 * ways + drift.idle_metres**2 * self.step / self.rate)
        scales = rng.normal(1, drift.scale, (self.robots, 1))
        points = turn(rng.normal(moves[..., :3], slips[..., None]) * scales, angles).cumsum(axis=0)
        odometry = np.dstack([points * self.level, self.truth[..., 3] + angles])
        start, stop = (self.rate * step for step in self.span)
        if self.mishap in ("reset", "gap and reset", "reboot"):
            odometry[stop:, 0] = relate(odometry[stop, 0], odometry[stop:, 0])
        if self.mishap == "freeze":
            odometry[start:, 0] = odometry[start, 0]
        return odometry

    def _draw_gps_errors(self, rng):
        errors = rng.normal(size=(len(self.clock), self.robots + 1, 3))
        kept = math.exp(-self.step / self.rate / self.gps_seconds)
        for earlier, later in itertools.pairwise(errors):
            later[:] = kept * earlier + math.sqrt(1 - kept**2) * later
        return (errors[:, 1:] + errors[:, :1]) / math.sqrt(2)

    def _open_trail(self):
        bias = 0.5 if self.offset else self.bias
        sensor = tmesh.Sensor(self.noise, 0, self.noise, 0, bias_metres=bias, position_metres=1)
        if self.offset and self.noise < 0.07:
            sensor = tmesh.Sensor()
        trail = tmesh.Trail(sensor, drift=self.drift, flat=self.flat, step=self.step)
        for number, point in enumerate(self.marks if "anchors" in self.sensors else ()):
            trail.add_anchor(f"M{number}", point)
        return trail

    def _measure(self, trails, robots, sample, biases, rng):
        time, poses = self.clock.item(sample) * self.step, self.truth[sample]
        keys = [*range(self.robots), *(f"M{number}" for number in range(len(self.marks)))]
        seen = turn(np.vstack([poses[:, :3], self.marks]) - poses[:, None, :3], -poses[:, 3:])
        distances = np.linalg.norm(seen, axis=2)
        ranges = distances + biases + biases[: self.robots, None] + self.offset
        if self.wall_span[0] <= self.clock[sample] < self.wall_span[1]:
            sides = self.truth[0, :, 0].argsort().argsort() < self.behind
            ranges[:, : self.robots] += self.wall * (sides != sides[:, None])
        ranges, seen = abs(rng.normal(ranges, self.noise)).tolist(), rng.normal(seen, self.noise)
        to_marks = list(itertools.product(robots, range(self.robots, len(keys))))

        def choose(sensor, items, share=1.0):
            chance = share * self.share
            return [item for item in items if sensor in self.sensors and rng.random() < chance]

        for i, j in choose("ranges", itertools.combinations(robots, 2)):
            trails[i].add_range(time, j, ranges[i][j])
            trails[j].add_range(time, i, ranges[i][j])
        for i, j in choose("anchors", [pair for pair in to_marks if distances[pair] < self.reach]):
            trails[i].add_range(time, keys[j], ranges[i][j])
        in_view = choose("sightings", itertools.permutations(robots, 2), 0.2)
        for i, j in in_view + choose("tags", to_marks, 0.2):
            trails[i].add_sighting(time, keys[j], seen[i, j])
        for i in choose("heights", robots):
            trails[i].add_height(time, rng.normal(poses[i, 2], 0.1))
        for i in choose("gps", robots):
            error = self.gps_errors[sample, i] if self.gps_seconds else rng.normal(size=3)
            trails[i].add_position(time, poses[i, :3] + error)


def collapse_tick(reports, checkpoint, faults=1, **options):
    """Fuse one tick as a stream does."""
    encoded = {author: encode_evidence(report, author) for author, report in enumerate(reports)}
    device = tmesh.open_core("model", "ecpix5-trail")
    return collapse(encoded, len(reports), faults, device, checkpoint=checkpoint, **options)


def mark_wrong(errors, deviations):
    """Mark the poses that lie beyond both 5σ and 1 m or 0.3 rad, along any axis."""
    return ((abs(errors) > 5 * deviations) & (abs(errors) > [1, 1, 1, 0.3])).any(axis=1)
