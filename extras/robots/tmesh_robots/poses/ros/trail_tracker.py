"""The stream of trails in the bridge."""

import math
from collections.abc import Callable
from functools import partial
from typing import Any

from tmesh.consensus.streams import TickCertificate
from tmesh.node.client import Client
from tmesh.support.errors import InvalidInput, TMeshError
from tmesh_robots.poses.bags.messages import POSES, PX4_ODOMETRY, RANGE
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.custom_types import build_type
from tmesh_robots.poses.ros.dds import Participant, take_messages
from tmesh_robots.poses.ros.neighbours import Neighbourhood
from tmesh_robots.poses.ros.problems import log
from tmesh_robots.poses.ros.recorder import TrailRecorder
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.ros.tracker import BridgeTracker
from tmesh_robots.poses.ros.transforms import Tree
from tmesh_robots.poses.ros.translator import check_verdict
from tmesh_robots.poses.trails.messages.encoded_map import Reason

#: The most topics of ranges.
MAX_TOPICS = 256

_REMEDIES = {
    Reason.NO_LINK: "both ends of a range must name each other; see --ranges, --radios and --peer",
    Reason.APART: "come nearer to the others, or state more noise with --sensor",
    Reason.TOO_LITTLE_MOTION: "move along curves, and not as the others do",
    Reason.TWO_PLACES_FIT: "turn, or measure more robots{heights}",
    Reason.CONTRADICTED: "check clocks and odometry, or state more noise with --sensor and --drift",
    Reason.TOO_FEW_LINKS: "measure more robots",
}


def suggest_remedy(reason: Reason, is_flat: bool) -> str:
    """Say what a robot can do against `reason`, in the terms of the bridge's options."""
    heights = "" if is_flat else "; climb, publish heights, or pass --flat on a floor"
    return _REMEDIES[reason].format(heights=heights)


class TrailTracker(BridgeTracker):
    """States the robot's trail, and publishes its neighbours and its place in the world."""

    def __init__(
        self, name: str, client: Client, settings: BridgeSettings, dds: Participant
    ) -> None:
        super().__init__(name, client, settings, dds)
        self._subscribe = partial(dds.create_reader, reliable=False, is_shared=True)
        self._height_reader = self._subscribe(f"{self._topics}/height", messages.Range)
        self._position_reader = self._subscribe(f"{self._topics}/position", messages.PointStamped)
        #: The readers and writers that appear as they are needed, by topic.
        self._readers: dict[str, Any] = {}
        self._writers: dict[str, Any] = {}
        #: The custom type of each topic for which Humble's layout has not been tried.
        self._custom: dict[str, str] = {}
        self._has_pose = False
        self._track_writer = dds.create_writer(f"{self._topics}/track", messages.String)
        self._track: str | None = None

    def _start_afresh(self, agents: int, faults: int) -> None:
        settings, agent, name = self._settings, self._agent, self._name
        dropped = partial(self._problems.warn, f"{name}: measurement dropped")
        unfixed = partial(self._problems.report, f"{name}: not anchored")
        topics = self._topics
        self._recorder = TrailRecorder(settings, topics, agent, agents, self._transforms, dropped)
        self._neighbourhood = Neighbourhood(settings, agent, self._prefix, faults, unfixed)
        #: The published topics that have been compared with the options.
        self._known_topics, self._stated = set[str](), -math.inf
        self._swarm = agents, faults

    def _resume(self, is_renumbered: bool) -> None:
        self._stated = -math.inf
        if is_renumbered or self._swarm != (len(self._members), self._faults):
            self._forget_past()  # a trail names its peers by their numbers

    # From ROS 2 to the node

    def _read_topics(self) -> None:
        super()._read_topics()
        recorder = self._recorder
        for topic, reader in self._readers.items():
            self._read(reader, topic, partial(self._add_message, topic))
        self._read(self._height_reader, f"{self._topics}/height", recorder.add_height)
        self._read(self._position_reader, f"{self._topics}/position", recorder.add_position)

    def _read(self, reader: Any, topic: str, record: Callable[[Any, float], None]) -> None:
        subject = f"{topic}: message dropped"
        for message in take_messages(reader, partial(self._problems.warn, subject)):
            with self._problems.catch(subject):
                record(message, self._now)

    def _add_message(self, topic: str, message: Any, now: float) -> None:
        if topic == self._recorder.odometry_topic:
            self._problems.check_publisher(topic, message.sample_info.publication_handle)
            self._recorder.add_odometry(message, now)
        elif self._recorder.wants(topic):  # the robot's number may have changed
            self._recorder.add_range(topic, message, now)

    def _find_topics(self) -> None:
        """Subscribe to new topics of odometry and ranges, each with the type of its publisher."""
        published = dict(self._dds.published)
        for topic, other in self._settings.remaps.items():
            if other in self._dds.published:
                published[topic] = self._dds.published[other]
        for topic in published.keys() - self._known_topics - self._readers.keys():
            self._known_topics.add(topic)
            is_odometry, type_name = topic == self._recorder.odometry_topic, published[topic]
            if is_odometry or self._recorder.wants(topic):
                try:
                    self._readers[topic] = self._subscribe(
                        topic, self._find_type(type_name, is_odometry)
                    )
                    if not is_odometry and type_name != RANGE:
                        self._custom[topic] = type_name
                    log.info("%s: reading %s", topic, "odometry" if is_odometry else "ranges")
                except TMeshError as error:
                    log.warning("%s: left out: %s", topic, error)
        for topic in [*self._custom]:
            is_misfit = self._settings.remaps.get(topic, topic) in self._dds.misfits
            if is_misfit and not self._readers[topic].get_matched_publications():
                log.info("%s: trying the layout of Humble", topic)
                with self._problems.catch(f"{topic}: left out"):
                    older = build_type(self._custom.pop(topic), self._settings.msg, is_humble=True)
                    self._readers[topic] = self._subscribe(topic, older)

    def _find_type(self, name: str, is_odometry: bool) -> Any:
        if is_odometry and name not in (types := (*POSES, PX4_ODOMETRY)):
            raise InvalidInput(f"its type is {name}, and --odometry takes {', '.join(types)}")
        if not is_odometry and len(self._readers) > MAX_TOPICS:
            raise InvalidInput(f"{MAX_TOPICS} topics have ranges already")
        if name == RANGE or (is_odometry and name in POSES):
            return getattr(messages, name.rpartition("/")[2])
        return build_type(name, self._settings.msg)

    def _add_sighting(self, name: str, stamped: messages.TransformStamped) -> None:
        self._recorder.add_sighting(name, stamped, self._now)

    def _update_evidence(self) -> None:
        self._find_topics()
        reset_time = self._recorder.trail.reset_time
        self._recorder.catch_up(self._now)
        if self._recorder.trail.reset_time > reset_time:  # the tree hangs from the former frame
            self._neighbourhood.clear()
        if self._recorder.newest > self._stated:
            self._stated = self._recorder.newest
            self._stream.update(self._recorder.trail, self._stated)

    # From the node to ROS 2

    def _adopt(self, certificate: TickCertificate, opened: float) -> None:
        verdict, settings = certificate.verdict, self._settings
        if verdict.track and verdict.track != self._track:
            self._track = verdict.track
            log.info("%s: now on track %s", self._name, verdict.track)
            self._track_writer.write(messages.String(verdict.track))
        if reason := verdict.reasons.get(self._agent):
            self._neighbourhood.clear()
            raise InvalidInput(f"{reason}: {suggest_remedy(reason, settings.flat)}")
        check_verdict(verdict, "trail", settings)
        if self._agent not in certificate.value.poses:
            raise InvalidInput("its trail is not among those that the swarm fused")
        settings.check_stamp(time := certificate.value.times[self._agent], self._now)
        if time < round(self._recorder.trail.reset_time, 3):  # a map has whole milliseconds
            raise InvalidInput("its odometry has jumped since this map")
        atlas = self._recorder.restore_origin(certificate.value)
        poses = self._neighbourhood.adopt(atlas, self._recorder.odom, self._now)
        for agent, alert in self._neighbourhood.alerts.items():
            self._problems.report(f"{self._name}: no pose of robot{agent}", alert)
        for agent, pose in poses.items():
            topics = self._topics + ("" if agent == self._agent else f"/robot{agent}")
            if level := self._neighbourhood.levels[agent]:
                stamped = messages.Vector3Stamped(pose.header, messages.Vector3(*level))
                self._publish(f"{topics}/protection", stamped)
            self._publish(f"{topics}/pose", pose)

    def _publish(self, topic: str, message: Any) -> None:
        if topic not in self._writers:
            self._writers[topic] = self._dds.create_writer(topic, type(message), latched=False)
        self._writers[topic].write(message)

    def _build_tree(self, stamp: float) -> Tree:
        return self._neighbourhood.build_tree(stamp)

    def _explain(self, reason: str) -> None:
        if reason and self._recorder.newest < self._now - self._settings.max_age:
            reason = self._recorder.explain_silence()
        self._problems.report(f"{self._name}: no pose", reason)
        if not reason and not self._has_pose:
            log.info("%s: this robot has a pose", self._name)
        self._has_pose = not reason
