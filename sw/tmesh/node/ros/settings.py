"""The validated settings of the bridge to ROS 2."""

import dataclasses
import re
from collections.abc import Iterable, Mapping

from tmesh.fusion import KINDS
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
    #: The frame of each robot, with {} for its agent number.
    agent_frame: str = "robot{}/odom"
    #: The largest angle, in degrees, between two reports that count as agreeing.
    tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES
    #: Seconds for which evidence counts after its arrival.
    max_age: float = 2.0
    #: Whether results with too few witnesses reach the robot.
    allow_unbacked: bool = False

    def __post_init__(self) -> None:
        _check_name("namespace", self.namespace, f"(/{_TOKEN})+", "/robot0/tmesh")
        for resource, kind in self.kinds.items():
            _check_name("resource", resource, f"{_TOKEN}(/{_TOKEN})*", "landing_pad")
            if kind == "map":
                raise InvalidInput(f"{resource}: the bridge takes no maps; use tmesh.Client")
            checks.choice(f"the kind of {resource}", kind, [k for k in KINDS if k != "map"])
        if list(self.kinds.values()).count("frames") > 1:
            raise InvalidInput("a bridge takes at most one resource of the kind frames")
        for frame in (self.world_frame, self.agent_frame):
            if not frame or frame.startswith("/"):
                raise InvalidInput(f"a TF frame needs a name without a leading /, not {frame!r}")
        if self.agent_frame.count("{}") != 1:
            raise InvalidInput(f"agent frame: {self.agent_frame!r} needs one {{}} for the number")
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
