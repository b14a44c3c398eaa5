"""The stream of a map in the bridge."""

import collections
import time
from functools import partial

from tmesh.consensus.streams import TickCertificate
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.problems import log
from tmesh_robots.poses.ros.sightings import SightingBuffer, Snapshot, find_snapshot
from tmesh_robots.poses.ros.tracker import UPDATES_PER_PERIOD, BridgeTracker
from tmesh_robots.poses.ros.transforms import Tree
from tmesh_robots.poses.ros.translator import check_verdict
from tmesh_robots.poses.ros.tree import TreeBuilder


class MapTracker(BridgeTracker):
    """States the robot's newest sightings, and holds each certified map until the next."""

    def _start_afresh(self, agents: int, faults: int) -> None:
        settings, agent, warn = self._settings, self._agent, self._problems.warn
        dropped = partial(warn, f"{self._name}: sighting dropped")
        unfixed = partial(warn, f"{self._name}: following odometry")
        self._sightings = SightingBuffer(settings, agent, agents, self._transforms, dropped)
        self._builder = TreeBuilder(settings, agent, self._prefix, faults, unfixed)
        #: The last snapshots, each with the monotonic time at which it went to the node.
        self._stated = collections.deque[tuple[float, Snapshot]](maxlen=16 * UPDATES_PER_PERIOD)
        self._tree: Tree = {}
        #: Until this monotonic time, a tick may hold sightings that this tracker has not stated.
        self._unsettled = time.monotonic() + settings.max_age
        if settings.lead:
            text = "%s: transforms are dated %g s ahead; --lead 0 gives their evidence's time"
            log.info(text, self._name, settings.lead)

    def _resume(self, is_renumbered: bool) -> None:
        self._sightings.resume(len(self._members), is_renumbered)
        self._builder.faults = self._faults
        if is_renumbered:
            self._tree = {}

    def _add_sighting(self, name: str, stamped: messages.TransformStamped) -> None:
        self._sightings.add(name, stamped, self._now)

    def _update_evidence(self) -> None:
        if snapshot := self._sightings.take_snapshot(self._now):
            self._stream.update(snapshot.sightings, snapshot.time)
            self._stated.append((time.monotonic(), snapshot))

    def _adopt(self, certificate: TickCertificate, opened: float) -> None:
        check_verdict(certificate.verdict, "map", self._settings)
        self._settings.check_stamp(certificate.time, min(certificate.time, self._now))
        earlier = [snapshot for stated, snapshot in self._stated if stated <= opened]
        is_early = not earlier and (self._stated or opened < self._unsettled)
        if is_early and self._agent in certificate.value.poses:  # the tree would lack the odometry
            raise InvalidInput("the tick began before this robot's first sightings")
        own = find_snapshot(earlier[-2 * UPDATES_PER_PERIOD :], certificate.value, self._agent)
        self._tree = self._builder.build(certificate.value, own)

    def _build_tree(self, stamp: float) -> Tree:
        return self._tree

    def _explain(self, reason: str) -> None:
        self._problems.report(f"{self._name}: no map", reason)
