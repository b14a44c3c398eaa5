"""The fusion of trails: acquire once, then track. extras/robots/docs/method.md explains the method.

    TrailReport → Window → FactorGraph → Ensemble → SwarmEstimate → Chart and Checkpoint

A tick is a pure function of the reports and one checkpoint. The core does all that is iterated.
The host uses only integers and the float64 operations that IEEE 754 rounds exactly, in a fixed
order, so every machine gets the same bits.
"""

import dataclasses
import itertools

from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.level import is_level
from tmesh_robots.poses.trails.graph.window import drop_ended
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.ground import (
    list_airborne,
    list_unstated_rovers,
    widen_presumed,
)
from tmesh_robots.poses.trails.messages.checkpoint import (
    POSITION_ONLY,
    Checkpoint,
    decode_checkpoint,
    hash_checkpoint,
    name_track,
)
from tmesh_robots.poses.trails.messages.encoded_map import Chart
from tmesh_robots.poses.trails.messages.map_bytes import encode_chart
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.poses.trails.recipe import RECIPE, TrailRecipe
from tmesh_robots.poses.trails.results import list_diagnostics, round_estimate
from tmesh_robots.poses.trails.task import FusionTask, Outcome
from tmesh_robots.poses.trails.tracking.continuity import save_state

#: Only this many reports count, those of the lowest agents. Their bodies then fit RELAX's numbers.
MAX_REPORTS = 2048


def locate_trails(
    testimony: Testimony[TrailReport], core: PoseCore, recipe: TrailRecipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the robots' trails into an encoded map, from the checkpoint if there is one."""
    readings = dict(itertools.islice(testimony.readings.items(), MAX_REPORTS))
    start = decode_checkpoint(testimony.checkpoint) if testimony.checkpoint else None
    running = drop_ended(readings, testimony.faults, recipe)
    task = FusionTask(testimony, readings, running, start, recipe)
    estimate, state = _locate_with_rovers(task, core)
    estimate, window = widen_presumed(estimate, recipe), estimate.graph.window
    chart = _name_track(estimate, testimony, start)
    if window.faults < testimony.faults:
        protected = min(chart.protected, window.faults)
        chart = dataclasses.replace(chart, backed=False, protected=protected)
    advanced = save_state(state, chart.track).encode() if state and chart.track else b""
    if advanced and testimony.checkpoint is not None:  # a slot's value stands alone
        chart = dataclasses.replace(chart, checkpoint=advanced)
    return chart, list_diagnostics(estimate, advanced)


def _locate_with_rovers(task: FusionTask, core: PoseCore) -> Outcome:
    """Locate the robots, and presume those flat that stay level and get no pose in space."""
    readings, recipe, held = task.readings, task.recipe, task.start.presumed if task.start else ()
    presumed = frozenset(i for i in held if i in readings and is_level(readings[i], recipe))
    estimate, state = task.locate(presumed, core)
    if estimate.tracked and not state:
        return estimate, state
    if presumed and state and recipe.is_audit_due(state.count - 1):  # longer trails may show more
        airborne = list_airborne(task.locate(frozenset(), core)[0], recipe)
        if presumed & airborne:
            return task.locate(presumed - airborne, core)
    failed = state.status <= POSITION_ONLY if state else ~estimate.grants.has_pose
    if wanted := estimate.graph.window.name_robots(failed):
        rovers = list_unstated_rovers(estimate, recipe).intersection(wanted)
        trial = task.locate(presumed | rovers, core) if rovers else (estimate, state)
        if trial[0].posed > estimate.posed:
            return trial
    return estimate, state


def _name_track(
    estimate: SwarmEstimate, testimony: Testimony[TrailReport], start: Checkpoint | None
) -> Chart:
    """Round `estimate` to a map that continues the track of `start`, or that names a new one."""
    if start and estimate.tracked:
        return round_estimate(estimate, testimony.readings, start.track, hash_checkpoint(start))
    chart = round_estimate(estimate, testimony.readings, None, None)
    track = name_track(encode_chart(chart)) if chart.is_conclusive else None
    return dataclasses.replace(chart, track=track)
