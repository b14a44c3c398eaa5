"""Tells whether each robot's report continues the odometry that the checkpoint has followed.

A user may record each update in a new `Trail`, with another origin or clock. The checkpoint
therefore keeps one keyframe of each robot as a *mark*, which the next report must repeat.
"""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import Table
from tmesh.fusion.trails.graph.window import NEVER, Window
from tmesh.fusion.trails.messages.checkpoint import Checkpoint
from tmesh.fusion.trails.messages.report import TrailReport
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.parameters import TrackingParams

#: The keyframes that are newer than the mark. They may still change.
MARK_AGE = 2

#: The millimetres by which late samples may move a mark.
_SLACK = 100


def load_state(window: Window, checkpoint: Checkpoint, params: TrackingParams) -> Ensemble:
    """Unpack `checkpoint`. A robot with another odometry then counts as restarted."""
    state = Ensemble(window, checkpoint, params)
    for node, report in zip(state.nodes, window.reports, strict=False):
        if node["time"] == -NEVER or not node["mark"].any():  # version 0 has no marks
            continue
        if not _is_continued(node, report):
            node["time"] = min(node["time"], report.started - 1)
        elif report.started != node["started"]:  # a new trail's odometer starts at zero
            covered = np.array([report.ways, report.turns])[:, report.times <= node["time"]]
            node["odometer"] = report.odometer + covered.sum(axis=1)
    return state


def save_state(state: Ensemble, track: str) -> Checkpoint:
    """Round `state` to a checkpoint of `track`, with the marks of its reports."""
    marked = state.copy()
    for node, report in zip(marked.nodes, state.window.reports, strict=False):
        index = max(len(report.times) - 1 - MARK_AGE, 0)
        node["started"], node["mark"] = report.started, (report.times[index], *report.points[index])
    return dataclasses.replace(marked.to_checkpoint(), track=track)


def _is_continued(node: Table, report: TrailReport) -> bool:
    """Tell whether `report` is of the same trail, or of a new one in the same frame."""
    is_same = bool(report.started == node["started"])
    # A short new trail may repeat only the newest pose, which the same trail may have revised.
    marks = np.array([node["mark"], [node["time"], *node["point"]]])[: 2 - is_same]
    for time, point in zip(marks[:, 0], marks[:, 1:], strict=True):
        for repeated in report.points[report.times == time]:
            if is_same:
                return bool(np.abs(repeated - point).max() <= _SLACK)
            # The origin would stay where it is, even if the frame had rotated.
            return bool(np.abs(repeated - point).max() <= 1 and np.abs(point[:2]).max() > _SLACK)
    return is_same
