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
from tmesh.fusion.trails.graph.window import Window, drop_stale
from tmesh.fusion.trails.messages.checkpoint import decode_checkpoint
from tmesh.fusion.trails.messages.encoded_map import Chart
from tmesh.fusion.trails.messages.report import TrailReport
from tmesh.fusion.trails.recipe import RECIPE, TrailRecipe
from tmesh.fusion.trails.results import list_diagnostics, round_estimate
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.joins import can_track, start_track
from tmesh.fusion.trails.tracking.tick import run_tick

#: Only this many reports count, those of the lowest agents. Their bodies then fit RELAX's numbers.
MAX_REPORTS = 2048


def locate_trails(
    testimony: Testimony[TrailReport], core: CountingCore, recipe: TrailRecipe = RECIPE
) -> tuple[Chart, Diagnostics]:
    """Fuse the robots' trails into an encoded map, from the checkpoint if there is one."""
    readings = dict(itertools.islice(testimony.readings.items(), MAX_REPORTS))
    recent = drop_stale(readings, testimony.faults, recipe)
    if testimony.checkpoint:
        checkpoint = decode_checkpoint(testimony.checkpoint)
        window = Window(recent, testimony.faults, testimony.agents, checkpoint.flat)
        estimate, state = run_tick(Ensemble(window, checkpoint, recipe), testimony.audit, core)
    else:
        window = Window(recent, testimony.faults, testimony.agents)
        estimate, state = acquire_swarm(window, core, recipe, traced=testimony.traced), None
        if can_track(estimate):
            estimate, state = start_track(estimate, None, core, recipe)
    advanced = state.to_checkpoint().encode() if state else b""
    chart = round_estimate(estimate, testimony.readings)
    if testimony.checkpoint is not None:  # a slot's value stands alone
        chart = dataclasses.replace(chart, checkpoint=advanced)
    return chart, list_diagnostics(estimate, advanced)
