"""The fusion of trails: acquire once, then track. docs/method.md explains the method.

    TrailReport → Window → FactorGraph → Ensemble → SwarmEstimate → Chart and Checkpoint

A tick is a pure function of the reports and one checkpoint. The core does all that is iterated.
The host uses only integers and the float64 operations that IEEE 754 rounds exactly, in a fixed
order, so every machine gets the same bits.
"""

import dataclasses
import itertools

from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.trails.acquisition.stages import acquire_swarm
from tmesh.fusion.trails.graph.window import Readings, Window, drop_stale
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.messages.checkpoint import (
    Checkpoint,
    decode_checkpoint,
    hash_checkpoint,
    name_track,
)
from tmesh.fusion.trails.messages.encoded_map import MAX_PROTECTED, Chart
from tmesh.fusion.trails.messages.map_bytes import encode_chart
from tmesh.fusion.trails.messages.report import TrailReport
from tmesh.fusion.trails.recipe import RECIPE, TrailRecipe
from tmesh.fusion.trails.results import list_diagnostics, round_estimate
from tmesh.fusion.trails.tracking.continuity import load_state, save_state
from tmesh.fusion.trails.tracking.joins import can_track, start_track
from tmesh.fusion.trails.tracking.replay import replay_blocks
from tmesh.fusion.trails.tracking.tick import run_tick

#: Only this many reports count, those of the lowest agents. Their bodies then fit RELAX's numbers.
MAX_REPORTS = 2048

#: In a group of at most 2f, the closest pair sets the longest edge that counts. So that may be this
#: many times as long as usual.
_SMALL_GROUP_REACH = 4


def locate_trails(
    testimony: Testimony[TrailReport], core: CountingCore, recipe: TrailRecipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the robots' trails into an encoded map, from the checkpoint if there is one."""
    readings = dict(itertools.islice(testimony.readings.items(), MAX_REPORTS))
    recent = drop_stale(readings, testimony.faults, recipe)
    start = decode_checkpoint(testimony.checkpoint) if testimony.checkpoint else None
    window = _open_window(recent, testimony, start)
    if start and start.private and window.robots <= 2 * testimony.faults:
        recipe = dataclasses.replace(recipe, max_reach=_SMALL_GROUP_REACH * recipe.max_reach)
    if start:
        replayed = replay_blocks(start, window, core, recipe)
        estimate, state = run_tick(load_state(window, replayed, recipe), testimony.audit, core)
    else:
        estimate, state = acquire_swarm(window, core, recipe, traced=testimony.traced), None
        if can_track(estimate):
            estimate, state = start_track(estimate, None, core, recipe)
    chart = _name_track(estimate, testimony, start)
    if window.faults < testimony.faults:
        protected = min(chart.protected, window.faults)
        chart = dataclasses.replace(chart, backed=False, protected=protected)
    advanced = save_state(state, chart.track).encode() if state and chart.track else b""
    if advanced and testimony.checkpoint is not None:  # a slot's value stands alone
        chart = dataclasses.replace(chart, checkpoint=advanced)
    return chart, list_diagnostics(estimate, advanced)


def _open_window(
    readings: Readings, testimony: Testimony[TrailReport], start: Checkpoint | None
) -> Window:
    """Unpack the reports. A private group includes the robot that computes, which is no liar."""
    faults = testimony.faults
    liars = min(faults, len(readings) - 1) if start and start.private else faults
    window = Window(readings, liars, testimony.agents, start.flat if start else True)
    window.protected = min(faults, MAX_PROTECTED)  # another covering would restart the bank
    return window


def _name_track(
    estimate: SwarmEstimate, testimony: Testimony[TrailReport], start: Checkpoint | None
) -> Chart:
    """Round `estimate` to a map that continues the track of `start`, or that names a new one."""
    if start and estimate.tracked:
        return round_estimate(estimate, testimony.readings, start.track, hash_checkpoint(start))
    chart = round_estimate(estimate, testimony.readings, None, None)
    track = name_track(encode_chart(chart)) if chart.is_conclusive else None
    return dataclasses.replace(chart, track=track)
