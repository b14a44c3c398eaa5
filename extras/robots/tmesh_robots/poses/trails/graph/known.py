"""The nodes whose poses are known before a factor graph is solved: anchors and tracked nodes."""

import dataclasses
from collections import Counter

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_robots.poses.trails.graph.poses import XYZ
from tmesh_robots.poses.trails.graph.ranks import find_median, find_upper_median
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.relax.commands import COORDINATES, HYPOTHESES, Z


@dataclasses.dataclass(frozen=True)
class Known:
    """Poses that already lie in one frame. Each array has an entry for each node."""

    nodes: BoolArray
    anchors: BoolArray  #: the surveyed ones among `nodes`
    poses: FloatArray  #: of all nodes, but valid only for `nodes`; headings may lie between steps
    since: IntArray  #: the time in milliseconds from which a node's measurements count
    #: The frame's origin and the floor's height, in millimetres; None leaves them to the evidence.
    origin: IntArray | None = None
    level: int | None = None
    frozen: bool = True  #: whether `nodes` stay in place, so that edges among them do not count

    def mark_pinned(self, window: Window) -> BoolArray:
        """Mark the free nodes of a mixed team that keep the ground's z during a search."""
        return window.grounded & ~self.nodes & (not window.flat and self._mark_ground(window).any())

    def put_on_ground(self, window: Window, poses: FloatArray) -> FloatArray:
        """Give the pinned nodes the z that the ground has in each hypothesis."""
        if not (pinned := self.mark_pinned(window)).any():
            return poses
        grounded = poses.copy()
        grounded[pinned, Z] = find_median(poses[self._mark_ground(window), Z])
        return grounded

    def _mark_ground(self, window: Window) -> BoolArray:
        """Mark the nodes that tell the ground's z. In a known frame, only known ones can."""
        telling = self.nodes & window.is_physical if self.nodes.any() else window.is_robot
        return window.grounded & telling


def find_anchors(window: Window) -> tuple[BoolArray, IntArray]:
    """Mark the anchors on which more than f robots agree, and give their positions in millimetres.

    Among several such positions, the one with most robots counts.
    """
    marked, points = np.zeros(window.nodes, np.bool_), np.zeros((window.nodes, 3), np.int64)
    votes = Counter(statement for report in window.reports for statement in report.anchors.items())
    ranked = sorted((count, name, point) for (name, point), count in votes.items())
    for count, name, point in ranked:
        if count > window.faults and (node := window.index.get(name)) is not None:
            marked[node], points[node] = True, point
    return marked, points


def fix_anchors(window: Window) -> Known:
    """Return the known nodes of a swarm without a track: its anchors, and with them its frame.

    Heights then count from that frame's z = 0, since anchors often lie in one plane and fix no z.
    """
    anchors, points = find_anchors(window)
    poses = np.zeros((window.nodes, COORDINATES, HYPOTHESES))
    nodes, origin, level = anchors.copy(), None, None
    if anchors.any():
        measured = [window.index.get(key, -1) for own in window.reports for key in own.targets]
        origin = find_upper_median(points[[node for node in measured if anchors[node]]])
        poses[anchors, XYZ] = (points[anchors] - origin)[..., None] / MILLI
        nodes[window.floor :], level = True, int(origin[Z])
    return Known(nodes, anchors, poses, np.full(window.nodes, -NEVER), origin, level)
