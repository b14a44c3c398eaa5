"""The value of the kind *trail*: `TrailMap` for users, and the encoded map `Chart` for votes."""

import dataclasses
import enum
import functools
import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion.rays import Ray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.atlas import Map
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.maps.view import Place
from tmesh_robots.poses.trails.messages.report import MILLI, rotate
from tmesh_robots.relax.commands import HYPOTHESES

if TYPE_CHECKING:
    from scipy.spatial.transform import RigidTransform

#: The steps of a heading in a whole turn.
TURN = 1 << 16

#: The bound of a coordinate in an encoded map, in millimetres.
MAX_COORDINATE = (1 << 39) - 1

#: The steps of a sample in one σ. No sample exceeds √31 of those.
SAMPLE_STEPS = 22

#: The samples of a fix: x, y, z and heading in each hypothesis but 0.
SAMPLES = (4, HYPOTHESES - 1)

#: The most liars against which levels hold. For five, each subfilter would silence most robots.
MAX_PROTECTED = 4

#: The bytes of a track's name, and of a checkpoint's digest.
TRACK_BYTES, PARENT_BYTES = 16, 32

#: The covariance of a robot in its own frame. That of zero would have no inverse.
_ROUNDING = np.eye(4) * 1e-8

#: Where each entry of a covariance lies in its upper triangle.
TRIANGLE = ((0, 1, 2, 3), (1, 4, 5, 6), (2, 5, 7, 8), (3, 6, 8, 9))


class Reason(enum.StrEnum):
    """Why a robot has no pose."""

    NO_LINK = "no link"  #: no measurement that counts joins it to another robot or a landmark
    APART = "apart"  #: no chain of inlier edges joins it to the largest group
    TOO_LITTLE_MOTION = "too little motion"  #: its edges leave its position or heading vague
    TWO_PLACES_FIT = "two places fit"  #: a rival hypothesis has it elsewhere
    CONTRADICTED = "contradicted"  #: too many of its edges are outliers
    TOO_FEW_LINKS = "too few links"  #: its pose rests on the word of at most f robots


#: A reason's code is its index, so a new reason goes last.
REASONS = list(Reason)


class ProtectionLevel(NamedTuple):
    """Bounds on the error of a robot's pose, which hold whatever the liars do.

    One rotation about z and one shift of the map bring each honest robot within its levels of the
    truth. An anchored map needs no such motion. The robots' method.md has conditions and risk.
    """

    horizontal: float  #: the radius in x and y, in metres
    vertical: float  #: in metres
    heading: float  #: in radians, at most π


@dataclasses.dataclass(frozen=True, eq=False)
class TrailMap(Map):
    """A `Map` from trails, with each agent at its newest odometry. Its z points up.

    Unless it is `anchored`, its frame means nothing beyond its `track`: use `in_odometry_of`.
    `positions` also has the agents whose heading is unknown.
    """

    #: For each agent with a pose, the `RigidTransform` from its odometry frame into the map's.
    #: ``corrections[agent] * odometry`` is its pose at any later time.
    corrections: Mapping[int, "RigidTransform"]
    #: For each such agent, the covariance (4, 4) of x, y and z in metres and of the heading in
    #: radians. It holds against the swarm as a whole, or in the robot's frame that has the map.
    covariances: Mapping[int, FloatArray]
    #: For each such agent, the time of its pose in seconds. A silent robot's can be old.
    times: Mapping[int, float]
    #: Whether the map continues an earlier one. It is False for a fresh acquisition.
    tracked: bool = False
    _chart: "Chart | None" = dataclasses.field(default=None, repr=False)
    #: The name of the map's frame, in hexadecimal. Maps with one name share their frame. Each
    #: acquisition begins a track, and so does a group without a quorum. It is None in a robot's own
    #: frame, and in the stored values of release 0.5.0 and earlier.
    track: str | None = None
    #: The SHA-256 of the checkpoint that a `tracked` map continues, in hexadecimal; else None.
    parent: str | None = None

    @functools.cached_property
    def protection(self) -> Mapping[int, ProtectionLevel]:
        """The protection levels by agent. An agent can have a pose without them."""
        fixes = self._chart.fixes if self._chart else {}
        return {agent: fix.protection for agent, fix in fixes.items() if fix.protection}

    @property
    def protected(self) -> int:
        """The number of liars against which `protection` holds: f, but at most 4."""
        return self._chart.protected if self._chart else 0

    def relative_covariance(self, observer: int, other: int) -> FloatArray:
        """Return the covariance (4, 4) of `other`'s x, y, z and heading in `observer`'s body frame.

        It includes the errors of both poses, with their correlation. The units are metres and
        radians. Raises `InvalidInput` if either agent has no pose.
        """
        chart = self._chart or Chart()
        for agent in observer, other:
            if checks.integer("agent", agent) not in chart.fixes:
                raise InvalidInput(f"agent {agent} has no pose in this map")
        pair = {agent: chart.fixes[agent] for agent in (observer, other)}
        return Chart(chart.places, pair).compute_relative_covariances(observer)[other]

    def in_odometry_of(self, agent: int) -> "TrailMap":
        """Return the same map in `agent`'s odometry frame. Raise `InvalidInput` if it has no pose.

        The covariances belong to that frame: they include `agent`'s error. Its own vanishes, unless
        the map is `anchored`: it then counts against the shared frame, along the new axes.
        `protection` stays the map's, and holds after one rotation and shift.
        """
        return self._move(self.corrections, agent)

    def seen_from(self, agent: int) -> "TrailMap":
        """Return the same map in `agent`'s body frame. Raise `InvalidInput` if it has no pose."""
        return self._move(self.poses, agent)

    def _move(self, frames: Mapping[int, "RigidTransform"], agent: int) -> "TrailMap":
        if checks.integer("agent", agent) not in frames:
            raise InvalidInput(f"agent {agent} has no pose in this map")
        into, rotation = frames[agent].inv(), np.eye(4)
        # The covariances lie in the agent's body frame, or in the map's if no chart has them.
        relative = self._chart and self._chart.compute_relative_covariances(agent)
        rotation[:3, :3] = (into * self.poses[agent] if relative else into).as_matrix()[:3, :3]
        return dataclasses.replace(
            self,
            poses={other: into * pose for other, pose in self.poses.items()},
            positions={other: into.apply(point) for other, point in self.positions.items()},
            landmarks={name: into.apply(point) for name, point in self.landmarks.items()},
            anchored=False,
            track=None,
            corrections={other: into * motion for other, motion in self.corrections.items()},
            covariances={
                other: rotation @ each @ rotation.T + _ROUNDING * (other == agent)
                for other, each in (relative or self.covariances).items()
            },
        )


@dataclasses.dataclass(unsafe_hash=True)  # a frozen one takes four times as long to make
class Fix:
    """All that a robot's pose and correction need, besides its position in the encoded map."""

    heading: int  #: the yaw of its odometry frame in the map's, from 0 to below `TURN`
    point: Place  #: its newest odometry, in millimetres
    orientation: Ray  #: of its newest odometry
    #: The upper triangle, by rows, of the covariance of x, y, z and heading, in metres and radians.
    #: Each number is a finite float32.
    covariance: tuple[float, ...]
    time: int  #: of its newest odometry, in milliseconds
    #: `SAMPLES` of its error as signed bytes, in `SAMPLE_STEPS`; empty in values of release 0.4.0.
    samples: bytes = b""
    protection: ProtectionLevel | None = None  #: each is whole thousandths, or π


@dataclasses.dataclass(frozen=True)
class Chart:
    """The encoded map: a `TrailMap` in integers. It is inconclusive without an agent's position."""

    #: The position in millimetres and the support of each agent that has one, in ascending order,
    #: and then of each landmark likewise.
    places: Mapping[Key, tuple[Place, int]] = dataclasses.field(default_factory=dict)
    #: In ascending order; all are in `places`.
    fixes: Mapping[int, Fix] = dataclasses.field(default_factory=dict)
    #: For each reporting robot without a fix, in ascending order.
    reasons: Mapping[int, Reason] = dataclasses.field(default_factory=dict)
    suspects: tuple[int, ...] = ()
    anchored: bool = False
    contested: bool = False
    ambiguous: bool = False
    backed: bool = dataclasses.field(default=False, compare=False)  #: encoded by `Value`
    tracked: bool = False
    checkpoint: bytes = dataclasses.field(default=b"", repr=False)  #: if this tick advanced it
    protected: int = 0  #: as in `TrailMap`, like the next two
    track: str | None = None
    parent: str | None = None

    @property
    def is_conclusive(self) -> bool:
        """Whether any agent has a position."""
        return isinstance(next(iter(self.places), None), int)

    def compute_poses(self) -> tuple[FloatArray, FloatArray]:
        """Return the poses and the corrections of the fixes, as rows x, y, z, qw, qx, qy, qz."""
        rows = [
            (*self.places[agent][0], *fix.point, *fix.orientation, fix.heading)
            for agent, fix in self.fixes.items()
        ]
        table = np.array(rows, np.float64).reshape(-1, 11).T
        place, (x, y, z) = table[:3] / MILLI, table[3:6] / MILLI
        w, i, j, k = table[6:10] / np.linalg.norm(table[6:10], axis=0)
        half = table[10] * (np.pi / TURN)
        c, s, cosine, sine = np.cos(half), np.sin(half), np.cos(2 * half), np.sin(2 * half)
        shift = place - [cosine * x - sine * y, sine * x + cosine * y, z]
        poses = np.array([*place, c * w - s * k, c * i - s * j, c * j + s * i, c * k + s * w])
        corrections = np.array([*shift, c, 0 * c, 0 * c, s])
        for motions in (poses, corrections):
            motions[3:] *= np.where(motions[3] < 0, -1, 1)
        return poses.T, corrections.T

    def compute_relative_covariances(self, observer: int) -> dict[int, FloatArray]:
        """Return `TrailMap.relative_covariance` for each fix, as `observer`'s fix sees it.

        If the map is anchored, `observer` itself gets its covariance against the shared frame.
        """
        fixes, own = self.fixes.values(), list(self.fixes).index(observer)
        covariances = np.array([fix.covariance for fix in fixes])[:, TRIANGLE]
        variances = np.diagonal(covariances, axis1=1, axis2=2)
        steps = b"".join(fix.samples or bytes(math.prod(SAMPLES)) for fix in fixes)
        samples = np.frombuffer(steps, np.int8).reshape(-1, *SAMPLES) / SAMPLE_STEPS
        samples *= np.sqrt(variances / SAMPLES[1])[..., None]
        # The errors that no sample shows are independent.
        unseen = np.sqrt(np.maximum(variances - np.square(samples).sum(axis=2), 0))
        unseen = unseen[..., None] * np.eye(4)

        poses, _ = self.compute_poses()
        x, y = (poses[:, :2] - poses[own, :2]).T
        levers = np.tile(np.eye(4), (len(poses), 1, 1))  # how the observer's error moves the others
        levers[:, 0, 3], levers[:, 1, 3] = -y, x
        # A heading's error θ moves a neighbour along an arc, which bends inwards by θ²/2.
        bends = np.column_stack([x, y, 0 * x, 0 * x]) * (math.sqrt(3) / 2 * variances[own, 3])
        errors = np.dstack([samples - levers @ samples[own], unseen, levers @ unseen[own], bends])
        axes = np.array([rotate(tuple(poses[own]), *axis) for axis in np.eye(3)])
        errors[:, :3], errors[own] = axes @ errors[:, :3], 0
        relative, turn = errors @ errors.swapaxes(1, 2), np.eye(4)
        turn[:3, :3] = axes
        relative[own] = turn @ covariances[own] @ turn.T * self.anchored
        return dict(zip(self.fixes, relative, strict=True))

    def to_map(self) -> TrailMap | None:
        """Convert to metres and SciPy's poses; None if no agent has a position."""
        if not self.is_conclusive:
            return None
        metres = np.array([place for place, _ in self.places.values()]) / MILLI
        points = dict(zip(self.places, metres, strict=True))
        motions = _to_transforms(np.concatenate(self.compute_poses()))
        triangles = np.array([fix.covariance for fix in self.fixes.values()]).reshape(-1, 10)
        return TrailMap(
            poses=dict(zip(self.fixes, motions, strict=False)),
            positions={key: point for key, point in points.items() if isinstance(key, int)},
            landmarks={key: point for key, point in points.items() if isinstance(key, str)},
            support={key: support for key, (_, support) in self.places.items()},
            suspects=self.suspects,
            anchored=self.anchored,
            corrections=dict(zip(self.fixes, motions[len(self.fixes) :], strict=True)),
            covariances=dict(zip(self.fixes, triangles[:, TRIANGLE], strict=True)),
            times={agent: fix.time / MILLI for agent, fix in self.fixes.items()},
            tracked=self.tracked,
            _chart=self,
            track=self.track,
            parent=self.parent,
        )


def _to_transforms(rows: FloatArray) -> list["RigidTransform"]:
    from scipy.spatial.transform import RigidTransform, Rotation

    matrices = np.tile(np.eye(4), (len(rows), 1, 1))
    matrices[:, :3, :3] = Rotation.from_quat(rows[:, 3:], scalar_first=True).as_matrix()
    matrices[:, :3, 3] = rows[:, :3]
    return [RigidTransform(matrix, normalize=False, copy=False) for matrix in matrices]
