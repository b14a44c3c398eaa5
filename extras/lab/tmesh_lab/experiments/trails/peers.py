"""The peers of the kind *trail* for speed: RELAX's step and Levenberg–Marquardt in C, and GTSAM."""

import ctypes
import dataclasses
import functools
from pathlib import Path
from typing import Any, Self

import numpy as np
from scipy import sparse
from scipy.sparse.csgraph import reverse_cuthill_mckee

from tmesh.core.numeric import FloatArray
from tmesh_lab.experiments.peers import compile_c
from tmesh_lab.experiments.solvers import import_gtsam
from tmesh_lab.experiments.trails.smoother import MeasurementGraph

HYPOTHESES = 32

#: The spread of random starts, in metres.
START_METRES = 3.0

#: Huber's threshold in deviations, for 95 % efficiency.
HUBER_WIDTH = 1.345

#: The noise of roll and pitch in a move, in radians. Gravity gives both, so they hardly drift.
TILT_RADIANS = 1e-3


class RigidTrails:
    """A flight's range rows between rigid trails, in the form of lanes.h, at each `stride`."""

    def __init__(self, graph: MeasurementGraph, stride: int = 1) -> None:
        self.robots = len(graph.odometry)
        self._points = graph.odometry[..., :3] - graph.odometry[..., :3].mean(1, keepdims=True)
        since = np.cumsum(np.pad(graph.move_deviations[..., 0], [(0, 0), (0, 1)])[:, ::-1] ** 2, 1)
        weights = 1 / (graph.range_deviation**2 + since[:, ::-1][graph.pairs].sum(axis=1))
        ends = self._points[graph.pairs.T]
        kept = slice((graph.ranges.shape[1] - 1) % stride, None, stride)
        ends, weights = ends[:, :, kept], weights[:, kept]
        self.rows = np.dstack([*ends, graph.ranges[:, kept], weights]).astype(np.float32, "C")
        instants = self.rows.shape[1]
        begins = instants * np.arange(len(graph.pairs))
        self.links = np.column_stack([graph.pairs, begins, begins + instants]).astype(np.int32, "C")
        levers = np.sum(ends[..., :2] ** 2, axis=-1)
        self.masses, self.inertias = (
            np.bincount(
                graph.pairs.T.ravel(), np.sum(weights * factor, axis=-1).ravel(), self.robots
            )
            for factor in (np.ones_like(levers), levers)
        )

    def find_newest(self, bodies: np.typing.NDArray[np.floating]) -> FloatArray:
        """Return the newest places (..., robots, 3) of `bodies` with x, y, z, cosine and sine."""
        (x, y, z, cos, sin), (ahead, left, up) = np.moveaxis(bodies, -1, 0), self._points[:, -1].T
        return np.stack([x + cos * ahead - sin * left, y + sin * ahead + cos * left, z + up], -1)


class FloatRelaxation:
    """Relaxes hypotheses of rigid trails from random starts in relax.c, on the product's schedule.

    `steps` counts the rows of all sweeps and hypotheses. Raises `ToolError` without a C compiler.
    """

    def __init__(self, graph: MeasurementGraph, rng: np.random.Generator) -> None:
        self._library = compile_peer("relax.c")
        lanes = ctypes.c_int32.in_dll(self._library, "lanes_in_vector").value
        self._trails = trails = RigidTrails(graph)
        # These worlds have no bias, so its mobility is zero. The kernel still does its work.
        mobilities = [1 / trails.masses] * 3 + [0 * trails.masses, 1 / trails.inertias]
        self._mobilities = np.column_stack(mobilities).astype(np.float32, "C")
        self._sweeps = _plan_sweeps(trails.robots).astype(np.float32, "C")
        shape = HYPOTHESES // lanes, trails.robots, lanes
        headings = rng.uniform(-np.pi, np.pi, shape)
        start = *rng.normal(0, START_METRES, (3, *shape)), 0 * headings
        self._start = np.stack([*start, np.cos(headings), np.sin(headings)], 2).astype(
            np.float32, "C"
        )
        self.steps = HYPOTHESES * len(self._sweeps) * graph.ranges.size

    def run(self) -> FloatArray:
        """Return each robot's newest place, (robots, 3), in the hypothesis with the least loss."""
        places, losses = self.run_all()
        return np.asarray(places[losses.argmin()])

    def run_all(self) -> tuple[FloatArray, FloatArray]:
        """Return the newest places (hypotheses, robots, 3), and each hypothesis' loss."""
        bodies, (vectors, robots, _, lanes) = self._start.copy(), self._start.shape
        links = self._trails.links
        losses = np.zeros((vectors, len(links), lanes), np.float32)
        self._library.run_relax(
            *(vectors, robots, bodies.ctypes, self._mobilities.ctypes),
            *(len(links), links.ctypes, self._trails.rows.ctypes),
            *(len(self._sweeps), self._sweeps.ctypes, losses.ctypes),
        )
        poses = np.moveaxis(bodies[:, :, [0, 1, 2, 4, 5]], -1, 1).reshape(HYPOTHESES, robots, -1)
        return self._trails.find_newest(poses), losses.sum(axis=1).ravel().astype(np.float64)


class Marquardt:
    """Fits rigid trails by Levenberg–Marquardt in marquardt.c, from up to `MAX_STARTS` random ones.

    Raises `ToolError` without a C compiler.
    """

    MAX_STARTS = 1024

    #: Both widths of the loss, the first damping, the relative change of the loss that ends a
    #: stage, and its most iterations. They were tuned for right starts a second, on other flights.
    SETTINGS = 30, HUBER_WIDTH, 1.0, 1e-3, 100

    def __init__(self, graph: MeasurementGraph, rng: np.random.Generator, stride: int = 1) -> None:
        self._library, robots = compile_peer("marquardt.c"), len(graph.odometry)
        linked = sparse.csr_array((np.ones(len(graph.pairs)), graph.pairs.T), (robots, robots))
        order = reverse_cuthill_mckee(linked)
        self._ranks = np.argsort(order)
        pairs = np.sort(self._ranks[graph.pairs], axis=1)
        ordered = graph.odometry[order], graph.move_deviations[order], pairs
        self._trails = trails = RigidTrails(
            MeasurementGraph(*ordered, graph.ranges, graph.range_deviation), stride
        )
        self._firsts = np.arange(robots, dtype=np.int32)
        np.minimum.at(self._firsts, pairs[:, 1], pairs[:, 0])
        masses = [trails.masses] * 3 + [trails.inertias]
        self._masses = np.column_stack(masses).astype(np.float32, "C")
        headings = rng.uniform(-np.pi, np.pi, (self.MAX_STARTS, robots))
        places = rng.normal(0, START_METRES, (3, *headings.shape))
        self._starts = np.dstack([*places, np.cos(headings), np.sin(headings)]).astype(
            np.float32, "C"
        )

    def run(self, starts: int) -> tuple[FloatArray, FloatArray]:
        """Return the newest places (starts, robots, 3) of the first `starts`, and their losses."""
        bodies, trails = self._starts[:starts].copy(), self._trails
        losses, settings = np.empty(len(bodies), np.float32), np.array(self.SETTINGS, np.float32)
        if not self._library.run_marquardt(
            *(len(bodies), trails.robots, bodies.ctypes, losses.ctypes, self._masses.ctypes),
            *(self._firsts.ctypes, len(trails.links), trails.links.ctypes, trails.rows.ctypes),
            settings.ctypes,
        ):
            raise MemoryError
        return trails.find_newest(bodies)[:, self._ranks], losses.astype(np.float64)


@functools.cache
def compile_peer(name: str) -> ctypes.CDLL:
    """Compile and load the C file of that name in this folder."""
    return compile_c(Path(__file__).with_name(name))


def _plan_sweeps(robots: int) -> FloatArray:
    """Return the `Sweep`s of relax.c: a fast phase with wide losses, and one that narrows them."""
    length = 50 * np.sqrt(robots) + 50
    fast, slow = round(0.6 * length), round(0.5 * length)
    phases = (
        (1.3, 1 - 8 / length, np.geomspace(1000, 30, fast) ** -2, 0),
        (0.8, min(0.93, 1 - 8 / length), *np.geomspace(30, (2.5, 2), slow).T ** -2),
    )
    return np.vstack([np.column_stack(np.broadcast_arrays(*phase)) for phase in phases])


@dataclasses.dataclass(frozen=True)
class GtsamGraph:
    """A flight in GTSAM: a pose each second, joined by odometry and by ranges with Huber's loss.

    GTSAM has no pose of position and heading. A prior on each robot's first pose keeps it upright.
    """

    factors: Any
    start: Any
    newest: range  #: the keys of the newest poses

    @classmethod
    def from_graph(cls, graph: MeasurementGraph, start: FloatArray) -> Self:
        """State the measurements with their true noise, and start at the poses `start`."""
        gtsam, instants = import_gtsam(), start.shape[1]
        factors, values, noise = gtsam.NonlinearFactorGraph(), gtsam.Values(), gtsam.noiseModel

        def to_pose(pose: FloatArray) -> Any:
            return gtsam.Pose3(gtsam.Rot3.Yaw(pose[3]), pose[:3])

        upright = noise.Diagonal.Sigmas([TILT_RADIANS] * 2 + [1e3] * 4)
        for key, pose in enumerate(start.reshape(-1, 4)):
            values.insert(key, to_pose(pose))
            if key % instants == 0:
                factors.add(gtsam.PriorFactorPose3(key, to_pose(pose), upright))
        moves = graph.moves
        for robot, instant in np.ndindex(moves.shape[:2]):
            *metres, radians = graph.move_deviations[robot, instant]
            key, move = robot * instants + instant, to_pose(moves[robot, instant])
            drift = noise.Diagonal.Sigmas([TILT_RADIANS, TILT_RADIANS, radians, *metres])
            factors.add(gtsam.BetweenFactorPose3(key, key + 1, move, drift))
        radio = noise.Robust.Create(
            noise.mEstimator.Huber.Create(HUBER_WIDTH),
            noise.Isotropic.Sigma(1, graph.range_deviation),
        )
        for (link, instant), distance in np.ndenumerate(graph.ranges):
            first, second = (graph.pairs[link] * instants + instant).tolist()
            factors.add(gtsam.RangeFactorPose3(first, second, distance, radio))
        return cls(factors, values, range(instants - 1, values.size(), instants))

    def solve(self) -> FloatArray:
        """Run Levenberg–Marquardt with GTSAM's defaults, and return the newest places."""
        result = import_gtsam().LevenbergMarquardtOptimizer(self.factors, self.start).optimize()
        return np.array([result.atPose3(key).translation() for key in self.newest])
