"""Recording a robot's ROS 2 messages in its trail, without any I/O."""

import dataclasses
import logging
import math
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from scipy.spatial.transform import RigidTransform

from tmesh.fusion import TrailMap
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.entries import MAX_ODOMETRY_METRES, Entry, choose_origin
from tmesh_robots.poses.logs.roster import Roster, admit_entry
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.problems import log
from tmesh_robots.poses.ros.repeats import RepeatFilter
from tmesh_robots.poses.ros.settings import BridgeSettings, is_agent_number
from tmesh_robots.poses.topics.axes import MARK
from tmesh_robots.poses.topics.peers import PeerChooser, name_peer
from tmesh_robots.poses.topics.ranges import match_template
from tmesh_robots.poses.topics.trails import TrailReader
from tmesh_robots.poses.topics.transforms import TransformBuffer, read_frame

#: The most fixed radios and assumptions that the log names.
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
        templates = settings.ranges.topics or [f"{topics}/ranges", f"{topics}/ranges/{{}}"]
        self.rules = dataclasses.replace(settings.ranges, topics=templates)
        self._name, robots = f"robot{agent}", [f"robot{each}" for each in range(agents)]
        self._roster = Roster(robots, self.rules.radios, settings.anchors, self._find_robot)
        self._reader = TrailReader(
            self._name,
            *settings.name_frames(agent),
            transforms,
            warn,
            uses_tf=not self.odometry_topic,
            turns_up=not MARK.search(settings.world_frame),
            patience=settings.max_age,
        )
        self._choosers, self._repeats = defaultdict[str, PeerChooser](PeerChooser), RepeatFilter()
        self._announced = set[str]()
        #: The trail's body frame, its antenna from TF, and the origin of its odometry.
        self._body, self._mount, self._origin = self._reader.body, tuple[float, ...](), [0.0] * 3

    @property
    def odom(self) -> str:
        """The frame of the robot's odometry."""
        return self._reader.odom

    def wants(self, topic: str) -> bool:
        """Tell whether a topic fits the templates of ranges, and may have this robot at one end."""
        if (holes := self.rules.match(topic)) is None:
            return False
        return len(holes) < 2 or any(self._roster.name_end(h, False) == self._name for h in holes)

    def add_odometry(self, message: Any, now: float) -> None:
        """Take the robot's pose in its odometry."""
        self._reader.add_odometry(self._settings.choose_time(message, now), message)

    def add_sighting(self, name: str, stamped: messages.TransformStamped, now: float) -> None:
        """Take a sighting of the target `name`."""
        self._reader.add_sighting(self._settings.choose_time(stamped, now), name, stamped)

    def add_range(self, topic: str, message: Any, now: float) -> None:
        """Take a message's ranges that have this robot at either end."""
        time = self._settings.choose_time(message, now)
        rangings, chooser = self.rules.read(topic, message), self._choosers[topic]
        chooser.observe(ranging.peer for ranging in rangings)
        path = chooser.choose(self._knows)
        if note := chooser.explain(self._knows):
            self._announce(f"on {topic}, {note}", logging.INFO if path else logging.WARNING)
        for radio, index, metres in rangings:
            peer = name_peer(index, path)
            entry = self._roster.name_ends(Entry(time, self._name, "range", peer, (metres,)), radio)
            for end in (entry.robot, entry.target):
                if not (end in self._settings.anchors or end.startswith("robot")):
                    self._announce(f"{end!r} counts as a fixed radio; --radios gives it to a robot")
            if self._repeats.is_held((topic, radio, peer), metres):
                self._warn(f"{topic} repeats its last range to {peer!r}, although the robot moves")
            elif self._record(entry, now):
                self._reader.add_antenna(read_frame(message))

    def add_height(self, message: messages.Range, now: float) -> None:
        """Take a sensor's height above the level that all robots share."""
        self._reader.add_height(self._settings.choose_time(message, now), message)

    def add_position(self, message: messages.PointStamped, now: float) -> None:
        """Take the body's position in the world's frame."""
        if (frame := read_frame(message)) != (world := self._settings.world_frame):
            raise InvalidInput(f"frame_id must be {world!r}, not {frame!r}")
        self._reader.add_position(self._settings.choose_time(message, now), message)

    def catch_up(self, now: float) -> None:
        """Move the measurements that TF covers by now into the trail."""
        for entry in self._reader.take(now) + self._reader.take_heights(now):
            self._record(entry, now)
        for note in self._reader.list_notes():
            self._announce(note)
        body, given = self._reader.body, self._settings.name_frames(self._agent)[1]
        mount = () if self._settings.antenna else self._reader.locate_antenna()
        if mount != self._mount or self._body != body == given:  # TF came after the first poses
            log.info(
                "the trail of %r starts again, with the antenna at %s", body, mount or "its default"
            )
            self.trail, self.newest = self._settings.build_trail(mount), -math.inf
        self._body, self._mount = body, mount
        for peer in self._settings.peers:
            if peer != self._agent and peer < self._agents:
                self.trail.add_peer(peer)

    def restore_origin(self, atlas: TrailMap) -> TrailMap:
        """Return a map whose correction of this robot fits the odometry as it is published."""
        own = atlas.corrections[self._agent] * RigidTransform.from_translation(self._origin).inv()
        own = own * RigidTransform.from_matrix(self._reader.odom_axes)
        return dataclasses.replace(atlas, corrections={**atlas.corrections, self._agent: own})

    def explain_silence(self) -> str:
        """Say where the robot's odometry should have come from."""
        if self.odometry_topic:
            return f"{self.odometry_topic} has no odometry with a present stamp"
        return (
            f"TF has no present transform from {self._reader.odom!r} to {self._reader.body!r}; "
            "see --agent-frame, --body-frame, --odometry, --remap and --use-sim-time"
        )

    def _record(self, entry: Entry, now: float) -> bool:
        """Add an entry to the trail, and tell whether it is valid and concerns this robot."""
        try:
            if entry.sort == "odometry":
                self._settings.check_stamp(entry.time, now)
                if math.dist(entry.numbers[:3], self._origin) > MAX_ODOMETRY_METRES:
                    self._origin = choose_origin(entry.numbers[:3])
                entry = entry.subtract_origin(self._origin)
            if not (own := admit_entry(entry, [self._name])):
                return False
            target = own.target and self._settings.parse_target(
                own.target, self._agent, self._agents
            )
            own.add_to(self.trail, target)
        except InvalidInput as error:
            self._warn(str(error))
            return False
        if entry.sort == "odometry":
            self.newest, self._repeats.position = max(self.newest, entry.time), entry.numbers[:3]
        return True

    def _find_robot(self, name: str) -> str | None:
        """Return the robot that an end of a range belongs to, as in 3, robot3 or robot3/uwb."""
        if is_agent_number(name):
            return f"robot{int(name)}"
        for template in ("robot{}", self._settings.body_frame):
            head, slash, _ = template.partition("{}/")
            for form in (template, head + slash[:2]):
                holes = match_template(form, "/".join(name.split("/")[: form.count("/") + 1]))
                if holes and is_agent_number(holes[0]):
                    return f"robot{int(holes[0])}"
        return self._name if name == self._reader.body else None

    def _knows(self, name: str) -> bool:
        """Tell whether an id is that of a member, of a radio on one, or of an anchor."""
        end = self._roster.name_end(name)
        return end in self._roster.robots or end in self._settings.anchors

    def _announce(self, note: str, level: int = logging.INFO) -> None:
        if note not in self._announced and len(self._announced) < MAX_NAMED:
            self._announced.add(note)
            log.log(level, "%s", note)
