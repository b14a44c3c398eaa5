"""Cuts a log into windows in which the odometry hardly drifts, and samples their measurements."""

import itertools
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import Drift, Sensor
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.logs.log import Track, TrailLog
from tmesh_robots.poses.trails.frontend.odometry import KEPT_KEYFRAMES

#: A check sees at most so many windows, and so many samples of each. Fewer samples prove nothing.
_MAX_WINDOWS, _SAMPLES, _MIN_SAMPLES = 16, 60, 12

#: The windows in which all fixed targets are located, to match them with the anchors.
_SURVEYS = 3

#: A window counts if its path curves by this share of the robot's most curved one, in variance.
_MIN_CURVE = 0.03

IDENTITY = np.eye(3)


class Windows(NamedTuple):
    """Samples (windows, samples, ...) that each state the distance between two points.

    The first point moves with the measuring robot. A sighting or a position has the distance 0.
    """

    robots: npt.NDArray[np.str_]
    targets: npt.NDArray[np.str_]
    times: FloatArray
    points: FloatArray  #: of the measuring robot's odometry
    rotations: FloatArray
    levers: FloatArray  #: the antenna or the sighted point, in the body's frame
    others: FloatArray  #: a peer in its own odometry, an anchor, a position, or else zeros
    is_peer: BoolArray
    metres: FloatArray

    def select(self, chosen: BoolArray) -> "Windows":
        """Return the `chosen` windows."""
        return Windows._make(array[chosen] for array in self)


class Reading(NamedTuple):
    """A way to read windows: a matrix for each of their vectors, other ids, or another clock."""

    cause: str = ""
    fix: str = ""
    odometry: FloatArray = IDENTITY
    peers: FloatArray = IDENTITY
    levers: FloatArray = IDENTITY
    shared: FloatArray = IDENTITY  #: for anchors and positions
    #: The true position of each anchor whose id is wrong.
    moved: Mapping[str, Sequence[float]] = {}
    skipped: str | None = None  #: a target to leave out
    #: How far the measuring robots and their peers (2, windows, samples, 3) move in a delay.
    delays: FloatArray | None = None


class WindowCutter:
    """Cuts measurements of a `log` into windows, after removing the scales that it states."""

    def __init__(self, log: TrailLog, tracks: Mapping[str, Track]) -> None:
        self._log, self._tracks = log, tracks

    def cut_edges(self, entries: Iterable[Entry]) -> Windows | None:
        """Give each edge its own windows. A fixed target may lie anywhere."""
        return self._stack(self._choose(entries, lambda entry: entry.target), {})

    def cut_anchors(self) -> Windows | None:
        """Give each robot windows of its measurements of all anchors."""
        entries = (entry for entry in self._log.entries if entry.target in self._log.anchors)
        return self._stack(self._choose(entries, lambda _: None), self._log.anchors)

    def cut_positions(self) -> Windows | None:
        """Give each robot windows of its positions."""
        return self.cut_edges(entry for entry in self._log.entries if entry.sort == "position")

    def cut_radios(self) -> Iterator[Windows]:
        """Yield the windows of all fixed targets, for a few robots and times."""
        fixed = (e for e in self._log.entries if e.target and e.target not in self._tracks)
        for entries in _thin(self._choose(fixed, lambda _: None), _SURVEYS):
            targets = dict.fromkeys(entry.target for entry in entries)
            groups = ([entry for entry in entries if entry.target == name] for name in targets)
            if windows := self._stack([own for own in groups if 2 * len(own) > _MIN_SAMPLES], {}):
                yield windows

    def _choose(
        self, entries: Iterable[Entry], key: Callable[[Entry], Hashable]
    ) -> list[list[Entry]]:
        groups, seconds = defaultdict[Hashable, list[Entry]](list), KEPT_KEYFRAMES * self._log.step
        start = self._log.entries[0].time
        for entry in entries:
            groups[entry.robot, key(entry), (entry.time - start) // seconds].append(entry)
        by_robot, chosen = defaultdict[str, list[list[Entry]]](list), []
        for own in _thin([own for own in groups.values() if len(own) >= _MIN_SAMPLES], 2000):
            by_robot[own[0].robot].append(own)
        # Only a curved path tells a mirror image. Each robot has one vote, since it may be lying.
        for windows in by_robot.values():
            curves = np.array([*map(self._measure_curve, windows)])
            curved = [*itertools.compress(windows, curves >= _MIN_CURVE * curves.max())]
            chosen += _thin(curved, max(_MAX_WINDOWS // len(by_robot), 1))
        return _thin(chosen, _MAX_WINDOWS)

    def _stack(
        self, groups: Sequence[Sequence[Entry]], anchors: Mapping[str, Sequence[float]]
    ) -> Windows | None:
        rng = np.random.default_rng(0)  # even steps could miss targets that take turns
        samples = []
        for own in groups:
            drawn = np.resize(rng.permutation(len(own)), _SAMPLES).tolist()
            samples.append(self._sample([own[k] for k in drawn], anchors))
        return Windows._make(map(np.array, zip(*samples, strict=True))) if samples else None

    def _measure_curve(self, entries: Sequence[Entry]) -> float:
        times = np.linspace(entries[0].time, entries[-1].time, KEPT_KEYFRAMES)
        path = self._tracks[entries[0].robot].locate(times)
        return abs(float(np.linalg.eigvalsh(np.cov(path.T))[1]))

    def _sample(self, entries: Sequence[Entry], anchors: Mapping[str, Sequence[float]]) -> Windows:
        log, (_, robot, _, target, *_) = self._log, entries[0]
        sensor, scale = log.sensor or Sensor(), (log.drift or Drift()).known_scale
        times, track = np.array([entry.time for entry in entries]), self._tracks[robot]
        is_range = np.array([entry.sort == "range" for entry in entries])
        antenna, origin = log.antennas.get(robot, log.antenna), (0.0, 0.0, 0.0)
        levers = [{"range": antenna, "sighting": e.numbers}.get(e.sort, origin) for e in entries]
        others = np.array(
            [anchors.get(e.target, origin) if e.target else e.numbers for e in entries]
        )
        if peer := self._tracks.get(target):
            mount = peer.orient(times) @ np.array(log.antennas.get(target, log.antenna))
            others = peer.locate(times) / scale + mount * is_range[:, None]
        metres = np.array([entry.numbers[0] for entry in entries]) - sensor.range_offset
        return Windows(
            np.array(robot),
            np.array([entry.target for entry in entries]),
            times,
            track.locate(times) / scale,
            track.orient(times),
            np.array(levers, float),
            others.astype(float),
            np.array(peer is not None),
            metres / sensor.range_scale * is_range,
        )


def _thin(groups: list[list[Entry]], count: int) -> list[list[Entry]]:
    return [groups[k * len(groups) // count] for k in range(count)] if groups[count:] else groups
