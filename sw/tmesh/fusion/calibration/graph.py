"""A factor graph over windows of a log, with a pose for each keyframe.

The windows share no poses, so a reset or a wrong map spoils only one of them. They do share the
ranges' scale and offset, each pair's bias, and each odometry's scale.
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
from tmesh.fusion.calibration.windows import TrackedWindow
from tmesh.fusion.maps.sightings import Sensor
from tmesh.fusion.trails.graph.measurements import (
    list_ranges,
    merge_ranges,
    read_fixes,
    read_sightings,
)
from tmesh.fusion.trails.graph.residuals import Residuals
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.messages.encoded_map import TrailMap
from tmesh.fusion.trails.messages.report import JUMP_TURN, MILLI
from tmesh.fusion.trails.recipe import RECIPE


class NoiseSource(enum.IntEnum):
    """The cause of a residual's error. The last two are the priors of unknown constants."""

    RANGE = 0
    ALONG = enum.auto()  #: a sighting, along its ray
    ACROSS = enum.auto()
    HEIGHT = enum.auto()
    POSITION = enum.auto()
    SHIFT = enum.auto()  #: the odometry between two keyframes, along an axis
    TURN = enum.auto()
    BIAS = enum.auto()  #: the offset of a pair's ranges throughout the log
    SCALE = enum.auto()  #: of a robot's odometry


#: The indices of three unknowns. The first stays zero, and stands for a term that a factor lacks.
ZERO, RANGE_SCALE, RANGE_OFFSET = range(3)

#: A residual is the distance between two points, or its part along a normal, plus two unknowns.
_FACTOR = np.dtype(
    [
        ("source", int),
        ("poses", int, 2),  # the index of each end's x; y, z and yaw follow
        ("levers", float, (2, 3)),  # from each pose to its point, with the odometry's axes
        ("scales", int, 2),  # the unknowns that stretch the levers
        ("normal", float, 3),
        ("terms", int, 2),
        ("signs", float, 2),  # of the terms
        ("metres", float),  # the measured distance, or the distance travelled
        ("radians", float),
        ("seconds", float),
        ("variance", float),  # of rounding and interpolation
    ]
)

#: The least prior σ of an odometry's scale. A few scales that agree by chance prove nothing.
_MIN_SCALE_PRIOR = 0.03

#: With this sensor, a residual's variance is that of rounding and interpolation alone.
_EXACT = Sensor(0, 0, bearing_degrees=0, position_metres=0, height_metres=0)


class WindowGraph:
    """The residuals of `windows`, as functions of one vector of unknowns."""

    def __init__(self, windows: Sequence[TrackedWindow]) -> None:
        self._constants: dict[tuple[Any, ...], int] = {}  # indices, by source and agents or radios
        self._start, self._free = [0.0] * 3, [False] * 3
        parts = [part for window in windows for part in self._list_factors(window)]
        priors = np.zeros(len(self._constants), _FACTOR)
        priors["source"] = [source for source, *_ in self._constants]
        priors["terms"][:, 0], priors["signs"] = [*self._constants.values()], 1
        priors["variance"][priors["source"] == NoiseSource.SCALE] = _MIN_SCALE_PRIOR**2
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
        residuals += np.vecdot(factors["signs"], unknowns[factors["terms"]])

        by_point = gradients[:, None] * sides[:, None]
        by_yaw = stretches * np.cross(levers, by_point)[..., 2]
        by_yaw[:, 0] += np.cross(gradients, gaps)[:, 2]
        blocks = [
            (indices.reshape(-1, 8), np.dstack([by_point, by_yaw]).reshape(-1, 8)),
            (factors["scales"], np.vecdot(by_point, levers)),
            (factors["scales"][:, 0], is_shift * -residuals / stretches[:, 0]),
            (factors["terms"], factors["signs"]),
            (is_range * RANGE_SCALE, is_range * distances),
        ]
        columns, slopes = map(np.column_stack, zip(*blocks, strict=True))
        used = np.nonzero(slopes)
        shape = len(factors), len(unknowns)
        return residuals, sparse.csr_array((slopes[used], (used[0], columns[used])), shape)

    def _list_factors(self, window: TrackedWindow) -> list[npt.NDArray[np.void]]:
        reports = {i: dataclasses.replace(own, sensor=_EXACT) for i, own in window.reports.items()}
        trails = Window(reports, 0)
        measured, origin = _read_measurements(trails)
        firsts = self._add_poses(trails, window.value, origin)
        scales = np.full(trails.nodes, ZERO)
        scales[: trails.robots] = [
            self._find_constant(NoiseSource.SCALE, agent) for agent in reports
        ]
        parts = [_join_keyframes(trails, n, firsts[n], scales[n]) for n in range(trails.robots)]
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
            if source == NoiseSource.RANGE:
                pairs = [(trails.keys[i], trails.keys[j]) for i, j in residuals.ends.T]
                part["terms"][:, 0], part["signs"] = RANGE_OFFSET, 1
                part["terms"][:, 1] = [
                    self._find_constant(NoiseSource.BIAS, *pair) for pair in pairs
                ]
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

    def _find_constant(self, *key: object) -> int:
        if key not in self._constants:
            self._constants[key] = self._add_unknowns([0.0], free=True)
        return self._constants[key]

    def _add_unknowns(self, start: npt.ArrayLike, free: npt.ArrayLike) -> int:
        first = len(self._start)
        self._start += np.ravel(start).tolist()
        self._free += np.full(np.shape(start), free, bool).ravel().tolist()
        return first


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
    turns["source"], turns["signs"] = NoiseSource.TURN, (1, -1)
    turns["terms"] = turns["poses"] + 3
    if not halves[:, 2].any():  # planar odometry has no drift along z
        shifts["metres"][2:] = shifts["seconds"][2:] = 0
    return factors.ravel()


def _rotate(vectors: FloatArray, yaws: FloatArray) -> FloatArray:
    turned = (vectors[..., 0] + 1j * vectors[..., 1]) * np.exp(1j * yaws)
    return np.stack([turned.real, turned.imag, vectors[..., 2]], axis=-1)
