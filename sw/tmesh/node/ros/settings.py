"""The validated settings of the bridge to ROS 2."""

import dataclasses
import re
from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from tmesh.consensus.streams import StreamName
from tmesh.core.numeric import FloatArray
from tmesh.fusion import KINDS, Sensor
from tmesh.fusion.encoding import normalise_label
from tmesh.fusion.maps.sightings import MAX_POSITION_METRES
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES, check_tolerance
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: One part of a ROS 2 name, between slashes.
_TOKEN = "[A-Za-z_][A-Za-z0-9_]*"

#: The longest namespace or resource; ROS 2 limits a whole name to about 250 characters.
MAX_NAME_LENGTH = 100


@dataclasses.dataclass(frozen=True)
class BridgeSettings:
    """The settings of the ROS 2 bridge: its resources, topic names, TF frames and limits.

    Raises `InvalidInput` for an invalid value.
    """

    #: The kind of each resource.
    kinds: Mapping[str, str]
    #: The prefix of the topics and of the new TF frames.
    namespace: str = "/tmesh"
    #: The frame that all robots share.
    world_frame: str = "map"
    #: The frame of each robot that does not turn with its body, with {} for its agent number.
    agent_frame: str = "robot{}/odom"
    #: The largest angle, in degrees, between two reports that count as agreeing.
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
    #: Seconds for which evidence counts after its arrival.
    max_age: float = 2.0
    #: Whether results with too few witnesses reach the robot.
    allow_unbacked: bool = False
    #: Whether the time comes from the topic /clock.
    use_sim_time: bool = False
    #: For a map: its ticks in a second, the frame of each robot's body, and the noise of sightings.
    hertz: float = 10.0
    body_frame: str = "robot{}/base_link"
    sensor: Sensor = dataclasses.field(default_factory=Sensor)
    #: For a map: the positions of surveyed landmarks in the world frame.
    landmarks: Mapping[str, Sequence[float]] = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        _check_name("namespace", self.namespace, f"(/{_TOKEN})+", "/robot0/tmesh")
        for resource, kind in self.kinds.items():
            _check_name("resource", resource, f"{_TOKEN}(/{_TOKEN})*", "landing_pad")
            checks.choice(f"the kind of {resource}", kind, [k for k in KINDS if k != "trail"])
        for kind in ("frames", "map"):
            if list(self.kinds.values()).count(kind) > 1:
                raise InvalidInput(f"a bridge takes at most one resource of the kind {kind}")
        for frame in (self.world_frame, self.agent_frame, self.body_frame):
            if not frame or frame.startswith("/"):
                raise InvalidInput(f"a TF frame needs a name without a leading /, not {frame!r}")
            if frame.count("{}") > 1:
                raise InvalidInput(f"the TF frame {frame!r} has more than one {{}}")
        if self.aligns_frames and "{}" not in self.agent_frame:
            raise InvalidInput(f"agent frame: {self.agent_frame!r} needs one {{}} for the number")
        StreamName.of("map", self.hertz)
        if self.landmarks:
            self._check_landmarks()
        check_tolerance(self.tolerance_degrees)
        if not checks.real("max age", self.max_age) > 0:
            raise InvalidInput(f"max age must be above 0 seconds, not {self.max_age:g}")

    @property
    def aligns_frames(self) -> bool:
        """Whether the robots agree on a common frame, through a resource of the kind frames.

        If so, the bridge expresses directions and attitudes in each robot's own frame. Otherwise it
        uses the world frame.
        """
        return "frames" in self.kinds.values()

    def name_frames(self, agent: int) -> tuple[str, str]:
        """Return the TF frames of an agent's odometry and of its body."""
        return self.agent_frame.replace("{}", str(agent)), self.body_frame.replace("{}", str(agent))

    def check_stamp(self, time: float, now: float) -> None:
        """Raise `InvalidInput` unless the stamp `time` is within `max_age` of the clock."""
        if time < 0 or not abs(time - now) <= self.max_age:
            clock = "/clock" if self.use_sim_time else "the clock (see --use-sim-time)"
            raise InvalidInput(f"the stamp {time:.3f} s is {abs(time - now):.3f} s off {clock}")

    def _check_landmarks(self) -> None:
        if "map" not in self.kinds.values():
            raise InvalidInput("surveyed landmarks need a resource of the kind map")
        if self.world_frame in (self.agent_frame, self.body_frame):
            raise InvalidInput(f"the frame {self.world_frame!r} cannot be its own parent")
        for name, point in self.landmarks.items():
            if normalise_label(name) != name:
                raise InvalidInput(f"landmark {name!r} must be in Unicode's form NFC")
            place = checks.reals(f"landmark {name!r}", point)
            if place.shape != (3,) or np.abs(place).max() > MAX_POSITION_METRES:
                raise InvalidInput(f"landmark {name!r} must be x, y and z on Earth, not {point}")
        if len(self.landmarks) < 3 or measure_width(np.array([*self.landmarks.values()])) < 1e-3:
            raise InvalidInput("surveyed landmarks must be at least three that lie on no line")


def measure_width(points: FloatArray) -> float:
    """Return the root mean square distance of three or more points (n, 3) from their best line."""
    spreads = np.linalg.svd(points - points.mean(axis=0), compute_uv=False)
    return float(np.linalg.norm(spreads[1:]) / len(points) ** 0.5)


def parse_kinds(words: Iterable[str]) -> dict[str, str]:
    """Parse arguments such as `meet=point` into a kind for each resource.

    Raises `InvalidInput` if an argument has no `=`, or if a resource is named twice.
    """
    kinds: dict[str, str] = {}
    for word in words:
        resource, separator, kind = word.partition("=")
        if not separator:
            raise InvalidInput(f"{word!r} is not RESOURCE=KIND, such as meet=point")
        if resource in kinds:
            raise InvalidInput(f"resource: {resource!r} is named twice")
        kinds[resource] = kind
    return kinds


def _check_name(role: str, name: str, pattern: str, example: str) -> None:
    if len(name) > MAX_NAME_LENGTH:
        raise InvalidInput(f"{role}: {len(name)} characters are more than {MAX_NAME_LENGTH}")
    if not re.fullmatch(pattern, name):
        raise InvalidInput(f"{role}: {name!r} is not a ROS 2 name such as {example}")
