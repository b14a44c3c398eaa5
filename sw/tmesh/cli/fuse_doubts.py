"""The doubts of `tmesh fuse` that only the replay of a log can raise."""

import statistics
from collections.abc import Iterator, Sequence

from tmesh.cli.report.fused_trails import FusedTick
from tmesh.cli.report.plurals import format_count
from tmesh.formats import TrailLog
from tmesh.fusion.calibration.graph import MIN_PAIRS

#: Above this median loss of the edges, in squared σ, the residuals contradict the stated noise.
_MAX_MISFIT = 1.2

#: So they do if this share of the edges are outliers in any tick. A wrong scale spoils only the
#: long edges, and those vanish once the tracker has given up their anchors.
_MAX_OUTLIERS = 0.2


def doubt_noise(log: TrailLog, misfits: Sequence[float], outliers: Sequence[int]) -> str:
    """Tell why the log's noise may be greater than stated, if anything suggests it."""
    pairs = {frozenset((e.robot, e.target)) for e in log.entries if e.sort == "range"}
    if statistics.median([misfit for misfit in misfits if misfit] or [0]) > _MAX_MISFIT:
        return "the residuals exceed the stated noise"
    if pairs and max(outliers) > _MAX_OUTLIERS * len(pairs):
        return "many edges were outliers"
    if 0 < len(pairs) < MIN_PAIRS and not (log.sensor or log.drift):  # the fit absorbs all errors
        return "so few radios cannot check the default noise"
    return ""


def doubt_frame(log: TrailLog, tick: FusedTick) -> Iterator[str]:
    """Tell why the last `tick` is not in the frame of the log's anchors or positions."""
    if not (value := tick.fused.value) or value.anchored or not value.poses:
        return
    for subject, robots in (
        ("anchors", {entry.robot for entry in log.entries if entry.target in log.anchors}),
        ("positions", {entry.robot for entry in log.entries if entry.sort == "position"}),
    ):
        cause = "they may be too close together, or contradict the other measurements"
        cause += "; or they need a smaller --faults" * bool(tick.faults)
        if len(robots) <= tick.faults:
            cause = f"they are measured by only {format_count(len(robots), 'robot')}"
            cause += f", and {tick.faults} may lie; give --faults {len(robots) - 1}"
        if robots:
            yield f"the {subject} do not fix the frame, so it is a robot's odometry: {cause}"
