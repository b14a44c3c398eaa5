"""Logs of ground robots with known noise. The simulation shares no code with the product."""

import dataclasses
import itertools
from collections.abc import Iterator

import numpy as np
from scipy.signal import lfilter

ANCHORS = {"A": -6 - 5j, "B": 16 - 6j, "C": 15 + 12j, "D": -5 + 11j}


@dataclasses.dataclass(frozen=True)
class Drive:
    """Robots that loop at about `speed`. Points of the plane are complex numbers."""

    robots: int = 4
    seconds: int = 150
    hertz: float = 2
    speed: float = 1.0
    metres: float = 0.2
    bias: float = 0.0
    drift: float = 0.06
    degrees: float = 4.0
    range_scale: float = 1.0
    range_offset: float = 0.0
    odometry_scale: float = 1.0
    outliers: float = 0.0  #: the share of ranges that are 1 to 5 m too long
    bearing: float = 0.0  #: if not zero, the robots sight each other with this noise in degrees
    gps: float = 0.0
    anchored: bool = False
    ceiling: float = 0.0  #: the height of the anchors
    parked: int = 0
    rest: int = 0  #: seconds before any robot moves
    reset: bool = False  #: whether each odometry restarts once
    size: float = 1.0  #: scales the paths, their speed and the anchors' layout
    lasting: float = 0.0  #: the σ of each pair's error that lasts for about 15 s
    lasting_gps: float = 0.0  #: the σ of each receiver's error that lasts for about two minutes
    pattern: float = 0.0  #: how far each anchor's antenna seems to lie farther out
    wall: float = 0.0  #: what the longest third of the ranges to the anchor B gains

    def draw_truth(self, rng) -> tuple[np.ndarray, dict]:
        """Return the times, and each robot's points and yaws. A log draws these first."""
        times = np.arange(0, self.seconds, 1 / self.hertz)
        return times, {f"r{n}": self._draw_path(n, times, rng) for n in range(self.robots)}

    def to_rows(self, seed: int = 0) -> list[dict]:
        times, truth = self.draw_truth(rng := np.random.default_rng(seed))
        series = [{"robot": name, **self._draw_odometry(*truth[name], rng)} for name in truth]
        series += self._draw_measurements(truth, rng)
        rows = [
            dict(zip(["time", *columns], cells, strict=True))
            for columns in series
            for cells in np.broadcast(times.round(3), *columns.values())
        ]
        for name, point in self._place_anchors().items():
            rows.append(
                {"time": 0, "robot": name, "position_x": point.real, "position_y": point.imag}
            )
            rows[-1] |= {"position_z": self.ceiling} if self.ceiling else {}
        return rows

    def _place_anchors(self, outwards: float = 0.0) -> dict:
        return {
            name: self.size * point + outwards * np.sign(point - (5 + 3j))
            for name, point in ANCHORS.items()
            if self.anchored
        }

    def _draw_lasting(self, sigma: float, seconds: float, count: int, rng) -> np.ndarray | float:
        if not sigma:
            return 0.0
        kept, noise = np.exp(-1 / (seconds * self.hertz)), rng.normal(0, sigma, count)
        noise[1:] *= np.sqrt(1 - kept**2)
        return lfilter([1], [1, -kept], noise)

    def _draw_path(self, robot: int, times: np.ndarray, rng) -> tuple[np.ndarray, np.ndarray]:
        clock = self.speed * (times - self.rest).clip(0) * (robot >= self.parked)
        x, y, yaw = np.sin(np.outer(rng.uniform(0.2, 0.4, 3), clock) + rng.uniform(0, 6, (3, 1)))
        points = 3.3 * (x + 1j * y) + 8 * (robot % 3 + 1j * (robot // 3))
        return self.size * points, 1.5 * yaw + robot

    def _draw_odometry(self, points: np.ndarray, yaws: np.ndarray, rng) -> dict:
        moves, turns = np.diff(points) * np.exp(-1j * yaws[:-1]), np.diff(yaws)
        turns = rng.normal(turns, np.radians(self.degrees) * np.sqrt(abs(turns) + abs(moves) / 10))
        moves += self.drift * np.sqrt(abs(moves)) * ([1, 1j] @ rng.normal(size=(2, len(moves))))
        yaws = np.cumsum([0, *turns])
        points = self.odometry_scale * np.cumsum([0, *moves * np.exp(1j * yaws[:-1])])
        if self.reset:
            k = rng.integers(len(points))
            points[k:], yaws[k:] = (
                (points[k:] - points[k]) / np.exp(1j * yaws[k]),
                yaws[k:] - yaws[k],
            )
        return {"x": points.real, "y": points.imag, "yaw_rad": yaws}

    def _draw_measurements(self, truth: dict, rng) -> Iterator[dict]:
        targets = {name: truth[name][0] for name in truth} | self._place_anchors(self.pattern)
        # The radios' biases have exactly the stated spread, and no common part.
        parts = rng.normal(size=len(targets))
        parts = self.bias * (parts - parts.mean()) / (np.sqrt(2) * parts.std() or 1)
        biases = dict(zip(targets, parts, strict=True))
        count = len(truth["r0"][0])
        lasting = {
            frozenset(pair): self._draw_lasting(self.lasting, 15, count, rng)
            for pair in itertools.combinations(targets, 2)
        }
        for (robot, (points, yaws)), target in itertools.product(truth.items(), targets):
            gaps, ends = targets[target] - points, {"robot": robot, "target": target}
            slant = np.hypot(abs(gaps), self.ceiling * (target in ANCHORS))
            metres = rng.normal(self.range_scale * slant + self.range_offset, self.metres)
            metres += biases[robot] + biases[target] + lasting.get(frozenset((robot, target)), 0)
            metres += self.wall * (target == "B") * (slant > np.quantile(slant, 2 / 3))
            metres += (rng.random(len(gaps)) < self.outliers) * rng.uniform(1, 5, len(gaps))
            if robot == target and self.gps:
                x, y = rng.normal([points.real + 5e5, points.imag + 6e6], self.gps)
                x, y = (
                    own + self._draw_lasting(self.lasting_gps, 120, count, rng) for own in (x, y)
                )
                yield {"robot": robot, "position_x": x, "position_y": y}
            elif robot != target and self.bearing:
                seen = metres * np.exp(
                    1j * rng.normal(np.angle(gaps) - yaws, np.radians(self.bearing))
                )
                yield ends | {"x": seen.real, "y": seen.imag}
            elif robot != target and abs(gaps).mean() < 20:
                yield ends | {"range": metres}
