"""Recording a robot's ROS 2 messages in its trail, without any I/O."""

import dataclasses
import math
from collections.abc import Callable

from tmesh.formats.ros.ranges import match_template, read_distance
from tmesh.formats.ros.trails import TrailReader
from tmesh.formats.ros.transforms import TransformBuffer, read_point
from tmesh.fusion.encoding import normalise_label
from tmesh.fusion.maps.sightings import Key
from tmesh.node.ros import messages
from tmesh.node.ros.problems import log
from tmesh.node.ros.settings import BridgeSettings, is_agent_number
from tmesh.support.errors import InvalidInput

#: The most fixed radios that the log names.
MAX_NAMED = 64


class TrailRecorder:
    """Keeps the trail of `agent`, one of `agents`. The resource's topics start with `topics`.

    The methods that add a message raise `InvalidInput` for a bad one. The callback `warn` gets the
    reason for each measurement that is dropped later.
    """

    def __init__(
        self,
        settings: BridgeSettings,
        topics: str,
        agent: int,
        agents: int,
        transforms: TransformBuffer,
        warn: Callable[[str], None],
    ) -> None:
        self._settings, self._agent, self._agents, self._warn = settings, agent, agents, warn
        self.trail = settings.build_trail()
        #: The time of the trail's newest odometry.
        self.newest = -math.inf
        self.odometry_topic = (settings.odometry or "").replace("{}", str(agent))
        self.rules = dataclasses.replace(
            settings.ranges,
            topics=settings.ranges.topics or [f"{topics}/ranges", f"{topics}/ranges/{{}}"],
            radios={
                r: "robot" + a.removeprefix("robot") for r, a in settings.ranges.radios.items()
            },
        )
        self._reader = TrailReader(
            *settings.name_frames(agent),
            transforms,
            warn,
            uses_tf=not self.odometry_topic,
            patience=settings.max_age,
        )
        self._fixed_radios = set[str]()

    @property
    def odom(self) -> str:
        """The frame of the robot's odometry."""
        return self._reader.odom

    def wants(self, topic: str) -> bool:
        """Tell whether a topic fits the templates of ranges, and may have this robot at one end."""
        for template in self.rules.topics:
            if (holes := match_template(template, topic)) is not None:
                ends = [self._find_agent(self.rules.radios.get(hole, hole)) for hole in holes]
                return len(ends) < 2 or self._agent in ends
        return False

    def add_odometry(self, message: messages.Odometry, now: float) -> None:
        """Take the robot's pose in its odometry."""
        self._reader.add_odometry(self._settings.read_stamp(message.header.stamp, now), message)

    def add_sighting(self, name: str, stamped: messages.TransformStamped, now: float) -> None:
        """Take a sighting of the target `name`."""
        time = self._settings.read_stamp(stamped.header.stamp, now)
        self._reader.add_sighting(time, name, stamped)

    def add_range(self, topic: str, message: messages.Range, now: float) -> None:
        """Take a range, whichever of its ends this robot is."""
        time = self._settings.read_stamp(message.header.stamp, now)
        for owner, peer, metres in self.rules.read(topic, message):
            if owner is None or self._find_agent(owner) == self._agent:
                self.trail.add_range(time, self._parse_peer(peer), metres)
            elif self._find_agent(peer) == self._agent:
                self.trail.add_range(time, self._parse_peer(owner), metres)

    def add_height(self, message: messages.Range, now: float) -> None:
        """Take the body's height above the level that all robots share."""
        time = self._settings.read_stamp(message.header.stamp, now)
        if (metres := read_distance(message, message.range)) is not None:
            self.trail.add_height(time, metres)

    def add_position(self, message: messages.PointStamped, now: float) -> None:
        """Take the body's place in the world's frame."""
        time = self._settings.read_stamp(message.header.stamp, now)
        if (frame := message.header.frame_id) != (world := self._settings.world_frame):
            raise InvalidInput(f"frame_id must be {world!r}, not {frame!r}")
        self.trail.add_position(time, read_point(message.point))

    def catch_up(self, now: float) -> None:
        """Move the odometry, and the sightings that TF covers by now, into the trail."""
        for time, sort, name, numbers in self._reader.take(now):
            try:
                if sort == "sighting":
                    target = self._settings.parse_target(name, self._agent, self._agents)
                    self.trail.add_sighting(time, target, numbers)
                else:
                    self._settings.check_stamp(time, now)
                    self.trail.add_odometry(time, (*numbers[:3], numbers[6], *numbers[3:6]))
                    self.newest = max(self.newest, time)
            except InvalidInput as error:
                self._warn(str(error))
        for peer in self._settings.peers:
            if peer != self._agent and peer < self._agents:
                self.trail.add_peer(peer)

    def explain_silence(self) -> str:
        """Say where the robot's odometry should have come from."""
        if self.odometry_topic:
            return f"{self.odometry_topic} has no odometry with a present stamp"
        return (
            f"TF has no present transform from {self._reader.odom!r} to {self._reader.body!r}; "
            "see --agent-frame, --body-frame, --odometry, --remap and --use-sim-time"
        )

    def _find_agent(self, name: str) -> int | None:
        """Return the robot that an end of a range belongs to, as in 3, robot3 or robot3/uwb."""
        if name in self._settings.anchors:
            return None
        if is_agent_number(name):  # `--radios` leaves only the numbers of fixed radios
            return None if self.rules.radios else int(name)
        for template in ("robot{}", self._settings.body_frame):
            head, slash, _ = template.partition("{}/")
            for form in (template, head + slash[:2]):
                holes = match_template(form, "/".join(name.split("/")[: form.count("/") + 1]))
                if holes and is_agent_number(holes[0]):
                    return int(holes[0])
        return self._agent if name == self._reader.body else None

    def _parse_peer(self, name: str) -> Key:
        if (agent := self._find_agent(name)) is None:
            name = normalise_label(name)
            is_known = name in self._fixed_radios or name in self._settings.anchors
            if not is_known and len(self._fixed_radios) < MAX_NAMED:
                self._fixed_radios.add(name)
                log.info("the peer %r counts as a fixed radio; --radios gives it to a robot", name)
            return name
        if agent == self._agent or agent >= self._agents:
            fix = "see --ranges and --radios"
            raise InvalidInput(f"the peer {name!r} is none of the other members; {fix}")
        return agent
