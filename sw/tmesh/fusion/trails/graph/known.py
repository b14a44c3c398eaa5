"""The nodes whose poses are known before a factor graph is solved: anchors and tracked nodes."""

import dataclasses
from collections import defaultdict

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES, Z
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import NEVER, Paths, find_median
from tmesh.fusion.trails.messages.report import MILLI


@dataclasses.dataclass(frozen=True)
class Known:
    """Poses that already lie in one frame. Each array has an entry for each node."""

    nodes: BoolArray
    anchors: BoolArray  #: the surveyed ones among `nodes`
    poses: HypothesisPoses
    since: IntArray  #: the time in milliseconds from which a node's measurements count
    #: The frame's origin and the floor's height, in millimetres; None leaves them to the evidence.
    origin: IntArray | None = None
    level: int | None = None
    frozen: bool = True  #: whether `nodes` stay in place, so that edges among them do not count

    def mark_pinned(self, paths: Paths) -> BoolArray:
        """Mark the free nodes of a mixed team that keep the ground's z during a search."""
        return paths.grounded & ~self.nodes & (not paths.flat and self._mark_ground(paths).any())

    def put_on_ground(self, paths: Paths, poses: HypothesisPoses) -> HypothesisPoses:
        """Give the pinned nodes the z that the ground has in each hypothesis."""
        if not (pinned := self.mark_pinned(paths)).any():
            return poses
        places = poses.places.copy()
        places[pinned, Z] = find_median(places[self._mark_ground(paths), Z])
        return dataclasses.replace(poses, places=places)

    def _mark_ground(self, paths: Paths) -> BoolArray:
        """Mark the nodes that tell the ground's z. In a known frame, only known ones can."""
        is_free, index = not self.nodes.any(), np.arange(paths.nodes)
        return paths.grounded & (
            index < paths.robots if is_free else self.nodes & (index < paths.floor)
        )


def find_anchors(paths: Paths, faults: int) -> tuple[BoolArray, IntArray]:
    """Mark the anchors on which more than f robots agree, and give their positions in millimetres.

    Among several such positions, the one with most robots counts.
    """
    marked, points = np.zeros(paths.nodes, np.bool_), np.zeros((paths.nodes, 3), np.int64)
    votes = defaultdict[tuple[str, tuple[int, int, int]], int](int)
    for report in paths.reports:
        for statement in report.anchors.items():
            votes[statement] += 1
    ranked = sorted((count, name, point) for (name, point), count in votes.items())
    for count, name, point in ranked:
        if count > faults and (node := paths.index.get(name)) is not None:
            marked[node], points[node] = True, point
    return marked, points


def fix_anchors(paths: Paths, faults: int) -> Known:
    """Return the knowledge of a swarm without a track: its anchors, and with them its frame.

    Heights then count from that frame's z = 0, since anchors often lie in one plane and fix no z.
    """
    anchors, points = find_anchors(paths, faults)
    poses = HypothesisPoses.from_states(np.zeros((paths.nodes, 5, HYPOTHESES)))
    nodes, origin, level = anchors.copy(), None, None
    if anchors.any():
        measured = [paths.index.get(key, -1) for own in paths.reports for key in own.targets]
        named = points[[node for node in measured if anchors[node]]]
        origin = np.sort(named, axis=0)[len(named) // 2]
        poses.places[anchors] = (points[anchors] - origin)[..., None] / MILLI
        nodes[paths.floor :], level = True, int(origin[2])
    return Known(nodes, anchors, poses, np.full(paths.nodes, -NEVER), origin, level)
