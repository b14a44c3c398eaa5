"""The doubts of `tmesh fuse` that change no reading of a log. Most need its replay."""

import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from tmesh.cli.report.plurals import format_count
from tmesh.formats import TrailLog
from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh_robots.cli.fused_trails import FusedTick
from tmesh_robots.poses.calibration.graph import MIN_PAIRS
from tmesh_robots.poses.logs.checks.motion import collect_heights
from tmesh_robots.poses.maps.sightings import USUAL_BIAS, Sensor

#: Above this median loss of the edges, in squared σ, the residuals contradict the stated noise.
_MAX_MISFIT = 1.2

#: So they do if this share of the edges are outliers in any tick. A wrong scale spoils only the
#: long edges, and those vanish once the tracker has given up their anchors.
_MAX_OUTLIERS = 0.2

#: A robot's corrections contradict the stated drift if their variance exceeds it so many times.
_MAX_SURPRISE = 4

#: A field should change within so many samples, if its robot moves by a metre.
_MAX_REPEATS = 10


def doubt_noise(
    log: TrailLog, misfits: Sequence[float], outliers: Sequence[int], offset: float
) -> str:
    """Tell why the log's noise may be greater than stated, if anything suggests it.

    `offset` is the tracker's last estimate of the metres by which most radios read too long.
    """
    pairs = {frozenset((e.robot, e.target)) for e in log.entries if e.sort == "range"}
    if statistics.median([misfit for misfit in misfits if misfit] or [0]) > _MAX_MISFIT:
        return "the residuals exceed the stated noise"
    if pairs and max(outliers) > _MAX_OUTLIERS * len(pairs):
        return "many edges were outliers"
    if abs(offset) > max((log.sensor or Sensor()).bias_metres, USUAL_BIAS):
        return f"the ranges share an offset of {offset:.1f} m"
    if 0 < len(pairs) < MIN_PAIRS and not (log.sensor or log.drift):  # the fit absorbs all errors
        return "so few radios cannot check the default noise"
    return ""


def doubt_drift(log: TrailLog, surprises: Mapping[int, float], faults: int = 0) -> str:
    """Name the robots whose odometry is far worse than stated. That leaves no large residual.

    Up to `faults` of them prove nothing about the others, and give an empty text.
    """
    names = [log.names[agent] for agent, ratio in surprises.items() if ratio > _MAX_SURPRISE]
    return f"the odometry of {list_names(names)} exceeds the stated drift" if names[faults:] else ""


def doubt_rate(log: TrailLog) -> str:
    """Explain that a log has no pose, since its odometry is too sparse for its step.

    Raises `InvalidInput` if the robots' pace also shows that its times are no seconds.
    """
    cause = f"the odometry comes only every {measure_period(log):,.4g} s"
    for doubt in log.doubts:
        if "the times may be in" in doubt:
            raise blame_file(log.entries[0].path, f"{cause}, and {doubt}")
    return f"{cause}; state the times' unit in a title like time_ms, or give a longer --step"


def note_constants(log: TrailLog) -> Iterator[str]:
    """Name the fields that never change while their robot moves, as if no driver filled them."""
    firsts, repeats = dict[tuple[str, str, str], object](), dict[tuple[str, str, str], float]()
    for _, robot, sort, target, numbers, _, _ in log.entries:
        key, value = (str(sort), robot, target), numbers
        if sort == "odometry":
            key, value = ("yaw", robot, ""), numbers[3:]
        elif sort == "sighting":
            key, value = ("bearing", robot, ""), (math.atan2(numbers[1], numbers[0]),)
        is_same = firsts.setdefault(key, value) == value
        repeats[key] = repeats.get(key, 0) + 1 if is_same else -math.inf
    robots, tracks = defaultdict[str, set[str]](set), log.collect_tracks()
    for field, robot, _ in (key for key, count in repeats.items() if count > _MAX_REPEATS):
        if np.ptp(tracks[robot].points[:, 2 * (field == "height") :], axis=0).max() > 1:
            robots[field].add(robot)
    for robot, (_, heights) in collect_heights(log.entries).items():
        if np.ptp(heights) > 1 and not (log.flat or np.ptp(tracks[robot].points[:, 2])):
            robots["z"].add(robot)
    for field, names in robots.items():
        subject = f"a {field} of {list_names(sort_ids(names))} never changes despite motion"
        yield f"{subject}; check that the driver fills that field"


def measure_period(log: TrailLog) -> float:
    """Return the usual seconds between two poses of the sparsest odometry. Repeats count once."""
    gaps = (np.diff(np.unique(track.times)) for track in log.collect_tracks().values())
    return max((float(np.median(own)) for own in gaps if len(own)), default=0)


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
