"""Tells whether each robot's report continues the odometry that the checkpoint has followed.

A user may record each update in a new `Trail`, with another origin or clock. The checkpoint
therefore keeps one keyframe of each robot as a *mark*, which the next report must repeat.
"""

from typing import Any

import numpy as np

from tmesh.fusion.trails.graph.window import NEVER, Window
from tmesh.fusion.trails.messages.checkpoint import Checkpoint
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.parameters import TrackingParams
from tmesh.support.compiled import compiled, inlined

#: The keyframes that are newer than the mark. They may still change.
MARK_AGE = 2

#: The millimetres by which late samples may move a mark.
_SLACK = 100


def load_state(window: Window, checkpoint: Checkpoint, params: TrackingParams) -> Ensemble:
    """Unpack `checkpoint`. A robot with another odometry then counts as restarted."""
    state = Ensemble(window, checkpoint, params)
    _compare_marks(state.nodes[: window.robots], window.trails, window.keyframes)
    return state


def save_state(state: Ensemble, track: str) -> Checkpoint:
    """Round `state` to a checkpoint of `track`, with the marks of its reports."""
    marked, window, robots = state.copy(), state.window, np.arange(state.window.robots)
    marks = np.maximum(window.newest[robots] - MARK_AGE, 0)
    nodes = marked.nodes[: window.robots]
    nodes["started"] = window.trails["started"][robots]
    nodes["mark"][:, 0] = window.times[robots, marks]
    nodes["mark"][:, 1:] = window.keyframes["odometry"][robots, marks]
    return marked.to_checkpoint(track)


@compiled
def _compare_marks(nodes: Any, trails: Any, keyframes: Any) -> None:
    for robot in range(len(nodes)):
        node, trail, keys = nodes[robot], trails[robot], keyframes[robot]
        if node.time == -NEVER or not (node.mark[0] | node.mark[1] | node.mark[2] | node.mark[3]):
            continue  # version 0 has no marks
        if not _is_continued(node, trail, keys):
            node.time = min(node.time, trail.started - 1)
        elif trail.started != node.started:  # a new trail's odometer starts at zero
            node.odometer[0], node.odometer[1] = trail.odometer[0], trail.odometer[1]
            for k in range(trail.length):
                if keys[k].time <= node.time:
                    node.odometer[0], node.odometer[1] = keys[k].odometer[0], keys[k].odometer[1]


@inlined
def _is_continued(node: Any, trail: Any, keys: Any) -> bool:
    """Tell whether a report is of the same trail, or of a new one in the same frame."""
    is_same = bool(trail.started == node.started)
    marked = node.mark[0], node.mark[1], node.mark[2], node.mark[3]
    # A short new trail may repeat only the newest pose, which the same trail may have revised.
    newest = marked if is_same else (node.time, node.point[0], node.point[1], node.point[2])
    for time, x, y, z in marked, newest:
        for k in range(trail.length):
            if keys[k].time == time:
                point, slack = keys[k].odometry, _SLACK if is_same else 1
                is_near = (
                    point[0] - slack <= x <= point[0] + slack
                    and point[1] - slack <= y <= point[1] + slack
                )
                is_near = is_near and point[2] - slack <= z <= point[2] + slack
                # The origin would stay where it is, even if the frame had rotated.
                return bool(is_near and (is_same or max(abs(x), abs(y)) > _SLACK))
    return is_same
