"""Tells whether each robot's report continues the odometry that the checkpoint has followed.

A user may record each update in a new `Trail`, with another origin or clock. The checkpoint
therefore keeps one keyframe of each robot as a *mark*, which the next report must repeat.
If a new trail has the mark and the newest pose in another frame, both tell how the frames relate.
"""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.interpolation import interpolate_ends
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, RADIAN, rotate, to_headings
from tmesh_robots.poses.trails.graph.residuals import RESIDUAL, SIGHTING
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.poses.trails.messages.checkpoint import Checkpoint
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.ensemble import START, Ensemble
from tmesh_robots.poses.trails.tracking.layers import IS_SAMPLED
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams
from tmesh_robots.relax.commands import HEADING

#: The keyframes that are newer than the mark. They may still change.
MARK_AGE = 2

#: The millimetres by which late samples may move a mark.
_SLACK = 100

#: The greatest σ of the rotation between two frames, in radians.
_MAX_ANGLE = 0.05


def load_state(window: Window, checkpoint: Checkpoint, params: TrackingParams) -> Ensemble:
    """Unpack `checkpoint`. A robot with an unrelated odometry then counts as restarted."""
    state = Ensemble(window, checkpoint, params)
    differs = _compare_marks(state.nodes[: window.robots], window.trails, window.keyframes)
    for robot in differs.nonzero()[0].tolist():
        if not _change_frame(state, robot):
            times = state.nodes["time"]
            times[robot] = min(times[robot], window.trails["started"][robot] - 1)
    if switched := window.presumed ^ checkpoint.presumed:
        # Its samples of z, and the subfilters that silence it, no longer apply.
        state.drop_tracks(np.array([key in switched for key in [*window.keys, None, None]]))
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


def _change_frame(state: Ensemble, robot: int) -> bool:
    """Express a robot's state in the frame of its new trail, if that repeats its last motion."""
    window, node = state.window, state.nodes[robot]
    # A trail that restarts its clock repeats the times, but not the motion.
    if not node["started"] < window.trails["started"][robot] <= node["mark"][0]:
        return False
    (first, last), sigma = _find_points(window, robot, (node["mark"][0], node["time"]))
    (x, y, z), (u, v, w) = (node["point"] - node["mark"][1:]) / MILLI, last - first
    length = np.sqrt(x * x + y * y)
    miss = max(abs(np.sqrt(u * u + v * v) - length), abs(w - z))
    if sigma > _MAX_ANGLE * length or miss > 3 * sigma:
        return False
    along, across = rotate(*to_headings(np.arange(FULL_TURN)), x * u + y * v, x * v - y * u)
    errors = state.draw_signs(START)[robot, HEADING] * IS_SAMPLED[:, 0] * (sigma / length * RADIAN)
    state.states = state.states.copy()
    state.states[:, robot, HEADING] += np.where(along > 0, np.abs(across), np.inf).argmin() + errors
    node["point"] = window.latest["odometry"][robot] + np.rint(last * MILLI)
    return True


def _find_points(window: Window, robot: int, times: tuple[int, int]) -> tuple[FloatArray, float]:
    """Return a trail's points at two `times`, and their σ. That is infinite outside the trail."""
    ends, stamps = np.zeros(2, RESIDUAL), window.times[robot, : window.lengths[robot]]
    ends["source"], ends["ends"], ends["time"] = SIGHTING, robot, times
    is_inside = interpolate_ends(ends, window.trails, window.keyframes, window.robots).all()
    if not (is_inside and stamps[0] <= min(times) and max(times) <= stamps[-1]):
        return ends["points"][:, 1], np.inf
    # Between two keyframes, the drift leaves their chord by up to a quarter of its variance.
    later, earlier = stamps.searchsorted(times), stamps.searchsorted(times, "right") - 1
    variances = ends["variance"] + (window.drift[robot, later] - window.drift[robot, earlier]) / 4
    return ends["points"][:, 1], np.sqrt(sum_all(variances)) + 1 / MILLI


@compiled
def _compare_marks(nodes: Any, trails: Any, keyframes: Any) -> BoolArray:
    """Mark the robots whose reports are in another frame."""
    differs = np.zeros(len(nodes), np.bool_)
    for robot in range(len(nodes)):
        node, trail, keys = nodes[robot], trails[robot], keyframes[robot]
        if node.time == -NEVER or not (node.mark[0] | node.mark[1] | node.mark[2] | node.mark[3]):
            continue  # version 0 has no marks
        differs[robot] = not _is_continued(node, trail, keys)
        if trail.started != node.started:  # a new trail's odometer starts at zero
            node.odometer[0], node.odometer[1] = trail.odometer[0], trail.odometer[1]
            for k in range(trail.length):
                if keys[k].time <= node.time:
                    node.odometer[0], node.odometer[1] = keys[k].odometer[0], keys[k].odometer[1]
    return differs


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
