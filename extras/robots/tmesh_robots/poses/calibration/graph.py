"""A factor graph over windows of a log, with a pose for each keyframe.

Two windows share a keyframe only if their maps agree, so a reset or a wrong map spoils only one of
them. All share the ranges' scale, each pair's offset, and each odometry's scale.
"""

import dataclasses
import enum
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from scipy import sparse

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_robots.poses.calibration.windows import TrackedWindow
from tmesh_robots.poses.maps.sightings import Sensor
from tmesh_robots.poses.trails.graph.measurements import read_fixes, read_sightings
from tmesh_robots.poses.trails.graph.ranges import list_ranges, merge_ranges
from tmesh_robots.poses.trails.graph.residuals import Residuals
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.messages.encoded_map import TrailMap
from tmesh_robots.poses.trails.messages.report import JUMP_TURN, MILLI, TrailReport
from tmesh_robots.poses.trails.recipe import RECIPE


class NoiseSource(enum.IntEnum):
    """The cause of a residual's error. From `LASTING` on, they are priors of unknowns."""

    RANGE = 0
    ALONG = enum.auto()  #: a sighting, along its ray
    ACROSS = enum.auto()
    HEIGHT = enum.auto()
    POSITION = enum.auto()
    SHIFT = enum.auto()  #: the odometry between two keyframes, along an axis
    TURN = enum.auto()
    LASTING = enum.auto()  #: a pair's slow error, linear between knots `_LASTING_KEYFRAMES` apart
    BIAS = enum.auto()  #: how a pair's offset throughout the log differs from the common one
    SCALE = enum.auto()  #: how a robot's odometry scale differs from the common one
    FIXED = enum.auto()  #: a prior whose σ is not estimated


#: The indices of two unknowns. The first stays zero, and stands for a term that a factor lacks.
ZERO, RANGE_SCALE = range(2)

#: A residual is the distance between two points, or its part along a normal, plus three terms.
_FACTOR = np.dtype(
    [
        ("source", int),
        ("nodes", int, 2),  # a measurement's ends, numbered alike in all windows
        ("poses", int, 2),  # the index of each end's x; y, z and yaw follow
        ("levers", float, (2, 3)),  # from each pose to its point, with the odometry's axes
        ("scales", int, 2),  # the unknowns that stretch the levers
        ("normal", float, 3),
        ("terms", int, 3),
        ("gains", float, 3),  # of the terms
        ("metres", float),  # the measured distance, or the distance travelled
        ("radians", float),
        ("seconds", float),
        ("variance", float),  # the part that is not estimated
    ]
)

#: The least prior σ of an odometry's scale. A few scales that agree by chance prove nothing.
_MIN_SCALE_PRIOR = 0.03

#: The prior σ of the offset that all radios share, in metres, and of all odometries' scale.
_OFFSET_PRIOR, _SCALE_PRIOR = 0.3, 0.15

#: A pose of the tracker rests on about this many keyframes. An error that outlasts them hardly
#: averages out.
_LASTING_KEYFRAMES = 10

#: Two maps agree if no robot's correction turns by more radians between them.
_MAX_TURN = 0.5

#: With fewer pairs of radios, the poses can absorb all errors of the ranges.
MIN_PAIRS = 3


class WindowGraph:
    """The residuals of `windows`, as functions of one vector of unknowns."""

    def __init__(self, windows: Sequence[TrackedWindow]) -> None:
        self._constants: dict[tuple[Any, ...], int] = {}  # indices, by source and agents or radios
        self._keyframes: dict[tuple[int, int, int], int] = {}  # the last window's poses
        self._nodes: dict[object, int] = {}
        self._priors: list[tuple[NoiseSource, tuple[int, int, int], float]] = []
        self._start, self._free = [0.0] * 2, [False] * 2
        self._offset = self._find_constant(NoiseSource.FIXED, "offset", sigma=_OFFSET_PRIOR)
        self._scale = self._find_constant(NoiseSource.FIXED, "scale", sigma=_SCALE_PRIOR)
        parts = [part for window in windows for part in self._list_factors(window)]
        priors = np.zeros(len(self._priors), _FACTOR)
        priors["source"], priors["terms"], priors["variance"] = zip(*self._priors, strict=True)
        priors["gains"] = 1, -1, 0
        self.factors = np.concatenate([*parts, priors])
        #: For each agent, the index of s, where 1 + s times its odometry is the true distance.
        self.scales = {
            key[1]: n for key, n in self._constants.items() if key[0] == NoiseSource.SCALE
        }
        #: For each pair of radios, the index of its offset.
        self.biases = {
            key[1:]: n for key, n in self._constants.items() if key[0] == NoiseSource.BIAS
        }
        #: Whether each factor is a measurement.
        self.measured = self.factors["source"] < NoiseSource.SHIFT
        has_others = np.isin(
            self.factors["source"], [NoiseSource.ALONG, NoiseSource.POSITION]
        ).any()
        #: Whether so few edges exist that their slow errors pass for motion.
        self.unchecked = 0 < len(self.biases) < MIN_PAIRS and not has_others
        #: The tracker's estimate of the unknowns, and which of them may change.
        self.start, self.free = np.array(self._start), np.array(self._free)

    def linearise(self, unknowns: FloatArray) -> tuple[FloatArray, sparse.csr_array]:
        """Return the residuals in metres or radians, and their Jacobian."""
        factors, sides = self.factors, np.array([1, -1])
        indices = factors["poses"][..., None] + range(4)
        is_range = factors["source"] == NoiseSource.RANGE
        poses, stretches = unknowns[indices], 1 + unknowns[factors["scales"]]
        levers = _rotate(factors["levers"], poses[..., 3])
        normals = _rotate(factors["normal"], poses[:, 0, 3])
        gaps = sides @ (poses[..., :3] + stretches[..., None] * levers)
        distances = np.linalg.norm(gaps, axis=1).clip(1e-9)
        gradients = normals + gaps * (is_range * (1 + unknowns[RANGE_SCALE]) / distances)[:, None]
        # Drift counts in the odometry's own metres. Otherwise a smaller scale would shrink it.
        is_shift = factors["source"] == NoiseSource.SHIFT
        gradients[is_shift] /= stretches[is_shift, :1]
        residuals = np.vecdot(gradients, gaps) - is_range * factors["metres"]
        residuals += np.vecdot(factors["gains"], unknowns[factors["terms"]])

        by_point = gradients[:, None] * sides[:, None]
        by_yaw = stretches * np.cross(levers, by_point)[..., 2]
        by_yaw[:, 0] += np.cross(gradients, gaps)[:, 2]
        blocks = [
            (indices.reshape(-1, 8), np.dstack([by_point, by_yaw]).reshape(-1, 8)),
            (factors["scales"], np.vecdot(by_point, levers)),
            (factors["scales"][:, 0], is_shift * -residuals / stretches[:, 0]),
            (factors["terms"], factors["gains"]),
            (is_range * RANGE_SCALE, is_range * distances),
        ]
        columns, slopes = map(np.column_stack, zip(*blocks, strict=True))
        used = np.nonzero(slopes)
        shape = len(factors), len(unknowns)
        return residuals, sparse.csr_array((slopes[used], (used[0], columns[used])), shape)

    def find_directions(self, unknowns: FloatArray) -> FloatArray:
        """Return the unit vector along each range in the map's frame, and zero for the others."""
        columns = self.factors["poses"][:, :1] + range(3)
        slopes = self.linearise(unknowns)[1][np.arange(len(columns))[:, None], columns].toarray()
        return np.asarray(slopes * (self.factors["source"] == NoiseSource.RANGE)[:, None])

    def measure_length(self) -> float:
        """Return the median range, in metres."""
        return float(np.median(self.factors["metres"][self.factors["source"] == NoiseSource.RANGE]))

    def count_repeats(self) -> float:
        """Return how many ranges share a lasting error with a typical range, itself included."""
        ranges = self.factors[self.factors["source"] == NoiseSource.RANGE]
        return float(np.bincount(ranges["terms"][:, 0])[ranges["terms"][:, 0]].mean())

    def _list_factors(self, window: TrackedWindow) -> list[npt.NDArray[np.void]]:
        reports = {agent: _remove_noise(report) for agent, report in window.reports.items()}
        trails = Window(reports, 0)
        measured, origin = _read_measurements(trails)
        firsts = self._add_poses(trails, window.value, origin)
        self._tie_to_last_window(trails, firsts)
        scales = np.full(trails.nodes, ZERO)
        scales[: trails.robots] = [
            self._find_constant(NoiseSource.SCALE, agent, mean=self._scale, sigma=_MIN_SCALE_PRIOR)
            for agent in reports
        ]
        parts = [_join_keyframes(trails, n, firsts[n], scales[n]) for n in range(trails.robots)]
        step = max(trails.step, 1)
        keys = [*trails.keys, -1, -2]  # the floor and the frame have none
        nodes = np.array([self._nodes.setdefault(key, len(self._nodes)) for key in keys])
        for source, residuals in measured:
            residuals = residuals.select(
                firsts[residuals.ends].all(axis=0) & (residuals.times > window.since * MILLI)
            )
            part = np.zeros(len(residuals.times), _FACTOR)
            part["source"], part["metres"], part["variance"] = (
                source,
                residuals.lengths,
                residuals.variances,
            )
            part["poses"] = (firsts[residuals.ends] + 4 * residuals.keyframes).T
            part["levers"] = (
                residuals.points - trails.points[:, residuals.ends, residuals.keyframes]
            ).T
            part["normal"], part["scales"] = residuals.normals.T, scales[residuals.ends].T
            part["scales"][residuals.planar, 0] = ZERO  # that lever is measured, and no odometry
            part["nodes"] = nodes[residuals.ends.T]
            if source == NoiseSource.RANGE:
                knots, shares = np.divmod(residuals.times / (_LASTING_KEYFRAMES * step), 1)
                part["gains"] = np.column_stack([1 - shares, shares, np.ones(len(part))])
                for terms, (i, j), knot in zip(part["terms"], residuals.ends.T, knots, strict=True):
                    pair = keys[i], keys[j]
                    terms[0] = self._find_constant(NoiseSource.LASTING, *pair, knot)
                    terms[1] = self._find_constant(NoiseSource.LASTING, *pair, knot + 1)
                    terms[2] = self._find_constant(NoiseSource.BIAS, *pair, mean=self._offset)
            elif source == NoiseSource.POSITION:
                # A receiver errs alike throughout a window, by as much as its stated σ.
                part["gains"] = 1, 0, 0
                for terms, robot in zip(part["terms"], residuals.ends[1], strict=True):
                    key, sigma = (window.since, len(parts), robot), trails.noise["position"][robot]
                    terms[0] = self._find_constant(NoiseSource.FIXED, key, sigma=sigma + 1 / MILLI)
            parts.append(part)
        return parts

    def _add_poses(self, trails: Window, value: TrailMap, origin: FloatArray) -> IntArray:
        """Return the index of each node's first unknown; `ZERO` for a node that the map lacks."""
        firsts, has_z, floors = np.full(trails.nodes, ZERO), not trails.flat, []
        for node, (agent, report) in enumerate(zip(trails.agents, trails.reports, strict=True)):
            yaw = value.corrections[agent].rotation.as_rotvec()[2] if agent in value.poses else 0
            yaws = np.full(len(report.times), yaw - math.tau * report.jump[3] / JUMP_TURN)
            points = value.positions[agent] + _rotate(trails.points[:, node, : len(yaws)].T, yaws)
            firsts[node] = self._add_unknowns(np.column_stack([points, yaws]), [1, 1, has_z, 1])
            floors += [points[k, 2] - height / MILLI for k, height in report.heights]
        stated = (report.anchors.items() for report in trails.reports if value.anchored)
        anchors = {name: np.divide(point, MILLI) for items in stated for name, point in items}
        for name, point in {**value.landmarks, **anchors}.items():
            if name in trails.index:
                free = name not in anchors and [1, 1, has_z, 0]
                firsts[trails.index[name]] = self._add_unknowns([*point, 0], free)
        if floors:  # with anchors, heights count from z = 0
            level = 0 if anchors else np.median(floors)
            firsts[trails.floor] = self._add_unknowns([0, 0, level, 0], [0, 0, not anchors, 0])
        if value.anchored:
            firsts[trails.frame] = self._add_unknowns([*origin, 0], free=False)
        return firsts

    def _tie_to_last_window(self, trails: Window, firsts: IntArray) -> None:
        """Equate each robot's newest pose that both windows have, if all headings agree.

        A pair of robots reveals its offset and its scales only over several windows.
        """
        earlier, self._keyframes = self._keyframes, {}
        twins = {}
        for agent, report, first in zip(trails.agents, trails.reports, firsts, strict=False):
            for k, time in enumerate(report.times.tolist()):
                self._keyframes[key := (agent, report.started, time)] = first + 4 * k
                if key in earlier:
                    twins[agent] = first + 4 * k, earlier[key]
        turns = [self._start[a + 3] - self._start[b + 3] for a, b in twins.values()]
        if max(map(abs, turns), default=0) < _MAX_TURN:
            self._priors += [
                (NoiseSource.FIXED, (a + axis, b + axis, ZERO), 1 / MILLI**2)
                for a, b in twins.values()
                for axis in range(4)
            ]

    def _find_constant(
        self, source: NoiseSource, *names: object, mean: int = ZERO, sigma: float = 0
    ) -> int:
        """Return the index of a constant. A new one gets a prior about the unknown `mean`."""
        if (key := (source, *names)) not in self._constants:
            self._constants[key] = self._add_unknowns([0.0], free=True)
            self._priors.append((source, (self._constants[key], mean, ZERO), sigma**2))
        return self._constants[key]

    def _add_unknowns(self, start: npt.ArrayLike, free: npt.ArrayLike) -> int:
        first = len(self._start)
        self._start += np.ravel(start).tolist()
        self._free += np.full(np.shape(start), free, bool).ravel().tolist()
        return first


def _remove_noise(report: TrailReport) -> TrailReport:
    """Leave only the variance of rounding and interpolation, and the stated one of positions.

    The scatter of positions hides their lasting error, which would bend the fit.
    """
    stated = report.sensor.position_metres
    sensor = Sensor(0, 0, bearing_degrees=0, position_metres=stated, height_metres=0)
    return dataclasses.replace(report, sensor=sensor)


def _read_measurements(trails: Window) -> tuple[list[tuple[NoiseSource, Residuals]], FloatArray]:
    """Return the residuals of each source, and the point from which the positions count."""
    trusting = dataclasses.replace(RECIPE, max_disagreement=math.inf)
    measured = [(NoiseSource.RANGE, merge_ranges(trails, list_ranges(trails), trusting))]
    for axis, residuals in enumerate(read_sightings(trails)):
        measured.append((NoiseSource.ACROSS if axis else NoiseSource.ALONG, residuals))
    fixes, origin, _ = read_fixes(trails, level=0)
    measured += [
        (NoiseSource.HEIGHT if trails.floor in r.ends else NoiseSource.POSITION, r) for r in fixes
    ]
    return measured, origin / MILLI


def _join_keyframes(trails: Window, robot: int, first: int, scale: int) -> npt.NDArray[np.void]:
    """Return the factors of a robot's odometry. Two keyframes must agree on their midpoint."""
    report, axes = trails.reports[robot], 2 if trails.flat else 3
    halves = np.diff(report.points, axis=0) / (2 * MILLI)
    factors = np.zeros((axes + 1, len(halves)), _FACTOR)
    factors["poses"] = first + 4 * (np.arange(len(halves))[:, None] + [0, 1])
    factors["metres"], factors["radians"] = report.ways[1:] / MILLI, report.turns[1:] / MILLI
    factors["seconds"], factors["variance"] = np.diff(report.times) / MILLI, 1 / (6 * MILLI**2)
    shifts, turns = factors[:axes], factors[axes]
    shifts["source"], shifts["normal"] = NoiseSource.SHIFT, np.eye(3)[:axes, None]
    shifts["levers"], shifts["scales"] = np.stack([halves, -halves], axis=1), scale
    turns["source"], turns["gains"] = NoiseSource.TURN, (1, -1, 0)
    turns["terms"][:, :2] = turns["poses"] + 3
    if not halves[:, 2].any():  # planar odometry has no drift along z
        shifts["metres"][2:] = shifts["seconds"][2:] = 0
    return factors.ravel()


def _rotate(vectors: FloatArray, yaws: FloatArray) -> FloatArray:
    turned = (vectors[..., 0] + 1j * vectors[..., 1]) * np.exp(1j * yaws)
    return np.stack([turned.real, turned.imag, vectors[..., 2]], axis=-1)
