"""Chooses the reports that count, and runs a tick or an acquisition on them."""

import dataclasses
import itertools
from typing import NamedTuple

import numpy as np

from tmesh.fusion.kind import Testimony
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.stages import acquire_swarm
from tmesh_robots.poses.trails.graph.ranks import find_supported
from tmesh_robots.poses.trails.graph.window import Readings, Window
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.messages.checkpoint import FLOOR, FULL_POSE, Checkpoint
from tmesh_robots.poses.trails.messages.encoded_map import MAX_PROTECTED
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.poses.trails.recipe import TrailRecipe
from tmesh_robots.poses.trails.tracking.continuity import load_state
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.joins import can_track, start_track
from tmesh_robots.poses.trails.tracking.replay import replay_blocks
from tmesh_robots.poses.trails.tracking.tick import run_tick

#: In a group of at most 2f, the closest pair sets the longest edge that counts. So that may be this
#: many times as long as usual.
_SMALL_GROUP_REACH = 4

#: An estimate, with the new state if the checkpoint advances.
type Outcome = tuple[SwarmEstimate, Ensemble | None]


class FusionTask(NamedTuple):
    """The inputs of one fusion. The `running` ones among the `readings` have not ended."""

    testimony: Testimony[TrailReport]
    readings: Readings
    running: Readings
    start: Checkpoint | None
    recipe: TrailRecipe

    def locate(self, presumed: frozenset[int], core: PoseCore) -> Outcome:
        """Track or acquire the robots, with the `presumed` ones on the ground."""
        start, recipe, faults = self.start, self.recipe, self.testimony.faults
        if not start:
            return self._acquire(presumed, core)
        window = self._open_window(self._list_tracked(start), presumed)
        if start.private and window.robots <= 2 * faults:
            recipe = dataclasses.replace(recipe, max_reach=_SMALL_GROUP_REACH * recipe.max_reach)
        replayed = replay_blocks(start, window, core, recipe)
        return run_tick(load_state(window, replayed, recipe), self.testimony.audit, core)

    def _list_tracked(self, start: Checkpoint) -> Readings:
        """Return the running reports, and the ended ones with a pose that overlap with over f."""
        if len(self.running) == len(self.readings):
            return self.running
        firsts = np.array([own.times.item(0) for own in self.running.values()])
        first = -find_supported(-firsts, self.testimony.faults)
        posed = {*itertools.compress(start.keys[:FLOOR], start.nodes["status"] == FULL_POSE)}
        return {
            i: own
            for i, own in self.readings.items()
            if i in self.running or (i in posed and own.times.item(-1) > first)
        }

    def _acquire(self, presumed: frozenset[int], core: PoseCore) -> Outcome:
        """Acquire the running robots. The ended ones count if they fit, and cost these no pose.

        They could otherwise form the largest group, or hold a track that nobody can join.
        """

        def acquire(readings: Readings) -> SwarmEstimate:
            window = self._open_window(readings, presumed)
            return acquire_swarm(window, core, self.recipe, traced=self.testimony.traced)

        def rate(own: SwarmEstimate) -> tuple[int, ...]:
            located = self.running.keys() & own.graph.window.name_robots(own.grants.has_position)
            posed = own.posed
            sizes = len(posed), int(np.count_nonzero(own.fit.group & own.graph.window.is_robot))
            return len(located & posed), len(located), own.backed, own.anchored, *sizes

        estimate = acquire(self.running)
        if has_ended := len(self.running) < len(self.readings):
            estimate = max(estimate, acquire(self.readings), key=rate)
        if not can_track(estimate):
            return estimate, None
        estimate, state = start_track(estimate, None, core, self.recipe)
        return estimate, None if has_ended and rate(estimate)[0] <= self.testimony.faults else state

    def _open_window(self, readings: Readings, presumed: frozenset[int]) -> Window:
        """Unpack the reports. A private group includes the robot that computes, which is honest."""
        start, faults = self.start, self.testimony.faults
        liars = min(faults, len(readings) - 1) if start and start.private else faults
        flat = start.flat if start else True
        window = Window(readings, liars, self.testimony.agents, flat, presumed)
        window.protected = min(faults, MAX_PROTECTED)  # another covering would restart the bank
        return window
