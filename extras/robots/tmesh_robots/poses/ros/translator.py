"""Converting ROS 2 messages to evidence, and certified values to messages, without any I/O.

ROS 2 and SciPy both order a quaternion x, y, z, w. A transform of ROS 2's library TF converts
coordinates in its child frame to coordinates in its parent frame.
"""

import json
import re
from typing import Any

from scipy.spatial.transform import Rotation

from tmesh.fusion import Attitude, Choice, Direction, Evidence, Frames, Point, Value
from tmesh.fusion.explanation import explain_verdict
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.topics.transforms import read_quaternion

#: The message of each kind, for evidence and for results.
MESSAGE_TYPES: dict[str, type] = {
    "choice": messages.String,
    "point": messages.PointStamped,
    "direction": messages.Vector3Stamped,
    "attitude": messages.QuaternionStamped,
    "frames": messages.TFMessage,
}


class Translator:
    """Converts one robot's ROS 2 messages to evidence, and certified values to ROS 2 messages.

    Its methods raise `InvalidInput` for a message or value that they cannot convert.
    """

    def __init__(self, settings: BridgeSettings, agent: int) -> None:
        self._settings, self._agent = settings, agent
        self._own_frame = settings.name_frames(agent)[0]
        #: The latest value of the kind frames, to which directions and attitudes refer.
        self.frames: Value | None = None

    def read_evidence(self, resource: str, message: Any) -> Evidence:
        """Convert a ROS 2 message into this robot's evidence for `resource`.

        The resource's kind, such as point, comes from the settings given to the constructor.
        """
        kind, tolerance = self._settings.kinds[resource], self._settings.tolerance_degrees
        if kind == "choice":
            return _read_choice(message.data)
        if kind == "frames":
            return Frames(self._read_links(message.transforms), tolerance)
        self._check_header(message.header, kind)
        if kind == "point":
            return Point([message.point.x, message.point.y, message.point.z])
        if kind == "direction":
            vector = message.vector
            return Direction([vector.x, vector.y, vector.z], tolerance, self._get_frames())
        return Attitude(_read_rotation(message.quaternion), tolerance, self._get_frames())

    def build_result(self, resource: str, verdict: Value, stamp: messages.Time) -> Any:
        """Convert the certified value `verdict` of `resource` to a ROS 2 message.

        Raises `InvalidInput` if the value:

        - has no result, or is of another kind than the resource;
        - is not backed, unless the settings allow that;
        - needs a common frame that this robot lacks;
        - does not fit the message, such as a point without three coordinates.
        """
        kind = self._settings.kinds[resource]
        self._check_verdict(verdict, kind)
        header = messages.Header(stamp, self._name_frame(kind))
        if kind == "choice":
            return messages.String(verdict.result)
        if kind == "point":
            return messages.PointStamped(header, messages.Point(*verdict.result))
        if kind == "direction":
            return messages.Vector3Stamped(header, messages.Vector3(*self._turn_result(verdict)))
        if kind == "attitude":
            return messages.QuaternionStamped(header, _build_quaternion(self._turn_result(verdict)))
        # The common frame is the child, as the robot's frame may already have a parent in TF.
        rotation = _build_quaternion(verdict.result[self._agent])
        transform = messages.Transform(messages.Vector3(0, 0, 0), rotation)
        return messages.TFMessage([self._stamp_transform(resource, header, transform)])

    def build_transform(self, resource: str, result: Any) -> messages.TransformStamped | None:
        """Return the TF transform to publish for a result message from `build_result`.

        Only results of the kinds point and frames have one; others give None.
        """
        match result:
            case messages.TFMessage([stamped]):
                return stamped
            case messages.PointStamped(header, point):
                offset = messages.Vector3(point.x, point.y, point.z)
                transform = messages.Transform(offset, messages.Quaternion(0, 0, 0, 1))
                return self._stamp_transform(resource, header, transform)
        return None

    def _stamp_transform(
        self, resource: str, header: messages.Header, transform: messages.Transform
    ) -> messages.TransformStamped:
        child = f"{self._settings.namespace}/{resource}".removeprefix("/")
        return messages.TransformStamped(header, child, transform)

    def _name_frame(self, kind: str) -> str:
        is_own = self._settings.aligns_frames and kind != "point"
        return self._own_frame if is_own else self._settings.world_frame

    def _check_header(self, header: messages.Header, kind: str) -> None:
        if header.frame_id != (frame := self._name_frame(kind)):
            raise InvalidInput(f"frame_id must be {frame!r}, not {header.frame_id!r}")

    def _check_verdict(self, verdict: Value, kind: str) -> None:
        check_verdict(verdict, kind, self._settings)
        if kind == "choice" and "\0" in verdict.result:
            raise InvalidInput("the label contains NUL, which would end a ROS 2 string")
        if kind == "point" and len(verdict.result) != 3:
            raise InvalidInput(f"the point has {len(verdict.result)} coordinates, not 3")
        if kind == "frames" and self._agent not in verdict.result:
            raise InvalidInput("the value has no frame for this robot")

    def _get_frames(self) -> Value | None:
        if self._settings.aligns_frames and self.frames is None:
            raise InvalidInput("this robot has no common frame yet: decide the frames first")
        return self.frames

    def _turn_result(self, verdict: Value) -> Any:
        if (frames := self._get_frames()) is not None:
            return verdict.in_frame(frames, self._agent)
        if verdict.answer.frames_digest:
            raise InvalidInput("the value refers to a decision of frames, which this bridge lacks")
        return verdict.result

    def _read_links(self, transforms: list[messages.TransformStamped]) -> dict[int, Rotation]:
        template = self._settings.agent_frame
        pattern = "([0-9]{1,5})".join(map(re.escape, template.split("{}")))
        links: dict[int, Rotation] = {}
        for stamped in transforms:
            self._check_header(stamped.header, "frames")
            child = stamped.child_frame_id
            if not (match := re.fullmatch(pattern, child)):
                raise InvalidInput(f"child_frame_id must be like {template!r}, not {child!r}")
            neighbour = int(match[1])
            if neighbour == self._agent or neighbour in links:
                raise InvalidInput(f"the frame {child!r} occurs twice")
            links[neighbour] = _read_rotation(stamped.transform.rotation)
        return links


def check_verdict(verdict: Value, kind: str, settings: BridgeSettings) -> None:
    """Raise `InvalidInput` unless a value is conclusive, of this kind, and backed if it must be."""
    if verdict.result is None:
        raise InvalidInput("the value is inconclusive")
    if verdict.kind != kind:
        raise InvalidInput(f"the value is of the kind {verdict.kind}, not {kind}")
    if not (verdict.backed or settings.allow_unbacked):
        cause = explain_verdict(verdict)
        raise InvalidInput(f"the value is not backed: {cause}; --allow-unbacked accepts it")


def _read_choice(text: str) -> Choice:
    if not text.lstrip().startswith("{"):
        return Choice(text)
    try:
        weights = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise InvalidInput(f"the weights are not JSON: {error}") from None
    return Choice(weights)


def _read_rotation(quaternion: messages.Quaternion) -> Rotation:
    return Rotation.from_quat(read_quaternion(quaternion))


def _build_quaternion(rotation: Rotation) -> messages.Quaternion:
    return messages.Quaternion(*rotation.as_quat(canonical=True))
