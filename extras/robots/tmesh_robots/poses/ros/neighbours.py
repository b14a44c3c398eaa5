"""Converting certified maps of trails to a TF tree and to poses, without any I/O.

The neighbours hang from this robot's odometry, which no liar can drag. A map comes only once or
twice a second, so each neighbour goes on as it moved between its last two poses.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.numeric import FloatArray
from tmesh.fusion import TrailMap
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.alerts import bound_neighbour, explain_alert
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.ros.survey import Anchoring, fit_landmarks
from tmesh_robots.poses.ros.transforms import Tree, build_stamp
from tmesh_robots.poses.trails.messages.encoded_map import ProtectionLevel

#: Where x, y, z and the heading lie in a covariance of ROS, which also has roll and pitch.
_AXES = np.ix_([0, 1, 2, 5], [0, 1, 2, 5])

#: A neighbour's odometry has jumped if it misses the map's motion by so many metres or radians,
#: beyond three standard deviations.
_JUMP = 0.5


class _Track(NamedTuple):
    """A neighbour at its newest odometry."""

    time: float
    #: In this robot's odometry, and in its own.
    pose: RigidTransform
    odometry: RigidTransform
    #: Its motion in a second, as exponential coordinates in its body's frame.
    twist: FloatArray
    #: Of its pose relative to this robot's body, along the axes of this robot's odometry.
    covariance: FloatArray


class Neighbourhood:
    """Keeps what the last map of trails says about the surroundings of `agent`.

    The names of the new frames start with `prefix`. A landmark needs a support above `faults`. The
    callback `report` gets the reason why surveyed landmarks do not anchor a map, or else "".
    """

    def __init__(
        self,
        settings: BridgeSettings,
        agent: int,
        prefix: str,
        faults: int,
        report: Callable[[str], None],
    ) -> None:
        self._settings, self._agent, self._prefix = settings, agent, prefix
        self._faults, self._report = faults, report
        #: The time of each robot's last published pose.
        self._published: dict[int, float] = {}
        self.clear()

    def clear(self) -> None:
        """Forget the last map and the last anchoring, as the odometry may have jumped."""
        self._odom = ""
        self._tracks: dict[int, _Track] = {}
        self._landmarks: dict[str, FloatArray] = {}
        self._correction: FloatArray | None = None
        #: The protection levels of each pose, in the frame in which it is published.
        self.levels: dict[int, ProtectionLevel | None] = {}
        #: For each neighbour, why the alert limit withholds it, or else "".
        self.alerts: dict[int, str] = {}

    def adopt(
        self, atlas: TrailMap, odom: str, now: float
    ) -> dict[int, messages.PoseWithCovarianceStamped]:
        """Take a map in which this robot has a pose, and return the poses that are new.

        The neighbours' poses are in the odometry's frame `odom`. The robot's own is in the world's
        frame, and only there if the map is anchored. Raises `InvalidInput` if the alert limit
        withholds this robot, and with it all neighbours.
        """
        limit = self._settings.alert_limit
        if alert := explain_alert(atlas.protection.get(self._agent), limit):
            self.clear()
            raise InvalidInput(alert)
        me, view, self._odom = self._agent, atlas.in_odometry_of(self._agent), odom
        times = {a: t for a, t in view.times.items() if abs(t - now) <= self._settings.max_age}
        self._tracks = {agent: self._follow(view, agent) for agent in times if agent != me}
        # NUL would end the name early, so that a liar's landmark could pass for another.
        self._landmarks = {
            name: point
            for name, point in view.landmarks.items()
            if view.support[name] > self._faults and "\0" not in name
        }
        self.levels = {agent: bound_neighbour(atlas, me, agent) for agent in self._tracks}
        self.alerts = {agent: explain_alert(level, limit) for agent, level in self.levels.items()}
        estimates = {a: (odom, track.pose, track.covariance) for a, track in self._list_cleared()}
        if anchoring := self._anchor(atlas):
            self._correction = anchoring.motion @ atlas.corrections[me].as_matrix()
            estimates[me] = self._settings.world_frame, *_place(atlas, me, anchoring)
            # No level covers the fit to surveyed landmarks.
            self.levels[me] = atlas.protection.get(me) if atlas.anchored else None
        elif limit is not None:  # nor does one cover an old anchoring
            self._correction = None
        # A filter would count a repeated pose twice.
        new = [a for a in estimates if view.times[a] > self._published.get(a, -np.inf)]
        self._published |= {agent: view.times[agent] for agent in new}
        return {agent: self._build_pose(view.times[agent], *estimates[agent]) for agent in new}

    def build_tree(self, time: float) -> Tree:
        """Return the neighbours as predicted for `time`, the landmarks, and the last anchoring."""
        tree, longest = {}, self._settings.max_age + self._settings.lead
        for agent, track in self._list_cleared():
            move = RigidTransform.from_exp_coords(min(time - track.time, longest) * track.twist)
            motion = track.pose.as_matrix() @ move.as_matrix()
            tree[f"{self._prefix}robot{agent}"] = self._odom, motion
        for name, point in self._landmarks.items():
            motion = np.eye(4)
            motion[:3, 3] = point
            tree[f"{self._prefix}landmarks/{name}"] = self._odom, motion
        if self._correction is not None and self._odom != self._settings.world_frame:
            tree[self._odom] = self._settings.world_frame, self._correction
        return tree

    def _list_cleared(self) -> list[tuple[int, _Track]]:
        """List the neighbours within the alert limit. The others' tracks only keep their speed."""
        return [(agent, track) for agent, track in self._tracks.items() if not self.alerts[agent]]

    def _follow(self, view: TrailMap, agent: int) -> _Track:
        """Take the speed from the neighbour's own odometry, which is free of the map's noise."""
        time, pose, last = view.times[agent], view.poses[agent], self._tracks.get(agent)
        odometry, twist = view.corrections[agent].inv() * pose, np.zeros(6)
        relative = view.relative_covariance(self._agent, agent)
        covariance = _rotate(relative, view.poses[self._agent].as_matrix())
        if last and 0 < time - last.time <= self._settings.max_age + 1 / self._settings.hertz:
            move = last.odometry.inv() * odometry
            miss = np.linalg.norm((pose.inv() * last.pose * move).as_exp_coords())
            has_jumped = miss > _JUMP + 3 * np.sqrt(covariance.trace())
            # Within a short time, even a jump that the map's noise hides would be a great speed.
            is_brief = (seconds := time - last.time) < 0.25 / self._settings.hertz
            twist = last.twist if has_jumped or is_brief else move.as_exp_coords() / seconds
        return _Track(time, pose, odometry, twist, covariance)

    def _anchor(self, atlas: TrailMap) -> Anchoring | None:
        if atlas.anchored:
            points = np.array([*atlas.positions.values()])
            # Among surveyed anchors, the map's covariances already hold the whole error.
            error = 0 if self._settings.anchors else self._settings.sensor.position_metres
            return Anchoring(np.eye(4), points, error)
        if not self._settings.landmarks:
            return None
        try:
            anchoring = fit_landmarks(atlas, self._settings, self._faults)
        except InvalidInput as error:
            self._report(str(error))
            return None
        self._report("")
        return anchoring

    def _build_pose(
        self, time: float, frame: str, pose: RigidTransform, covariance: FloatArray
    ) -> messages.PoseWithCovarianceStamped:
        full = np.eye(6) * np.radians(self._settings.sensor.up_degrees) ** 2
        full[_AXES] = (covariance + covariance.T) / 2
        place = messages.Point(*pose.translation.tolist())
        turn = messages.Quaternion(*pose.rotation.as_quat(canonical=True).tolist())
        estimate = messages.PoseWithCovariance(messages.Pose(place, turn), full.ravel().tolist())
        return messages.PoseWithCovarianceStamped(
            messages.Header(build_stamp(time), frame), estimate
        )


def _place(atlas: TrailMap, agent: int, anchoring: Anchoring) -> tuple[RigidTransform, FloatArray]:
    """Return a robot's pose in the world, and a covariance that includes the anchoring's error."""
    pose = RigidTransform.from_matrix(anchoring.motion) * atlas.poses[agent]
    own = _rotate(atlas.covariances[agent], anchoring.motion)
    if not anchoring.error:
        return pose, own
    centre, variance = anchoring.points.mean(axis=0), anchoring.error**2
    inertia = max(float(np.sum((anchoring.points - centre)[:, :2] ** 2)), variance)
    of_fit = np.diag([variance / len(anchoring.points)] * 3 + [variance / inertia])
    return pose, own + _carry(of_fit, pose.translation - centre)


def _rotate(covariance: FloatArray, motion: FloatArray) -> FloatArray:
    """Express a covariance of x, y, z and heading in the frame into which `motion` leads."""
    jacobian = np.eye(4)
    jacobian[:3, :3] = motion[:3, :3]
    return jacobian @ covariance @ jacobian.T


def _carry(covariance: FloatArray, lever: FloatArray) -> FloatArray:
    """Return the covariance that an uncertain frame adds to a pose at `lever` from its origin."""
    jacobian = np.eye(4)
    jacobian[:2, 3] = -lever[1], lever[0]
    return jacobian @ covariance @ jacobian.T
