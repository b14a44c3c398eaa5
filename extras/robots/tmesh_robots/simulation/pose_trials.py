"""The trials of maps and trails: simulated sites and flights."""

import dataclasses
import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.numeric import FloatArray
from tmesh.formats import EvidenceTable, ReadOptions
from tmesh.fusion import Sightings, Value
from tmesh.fusion.kinds import Evidence
from tmesh.simulation.swarm.limits import MAX_RANGES, check_size
from tmesh.simulation.swarm.trials import Trial
from tmesh_robots.poses.logs.files import read_trails
from tmesh_robots.poses.trails.frontend.trail import Trail, take_snapshot
from tmesh_robots.simulation.false_ranges import TRAIL_LIES, falsify
from tmesh_robots.simulation.false_reports import halve_odometry
from tmesh_robots.simulation.false_worlds import MAP_LIES
from tmesh_robots.simulation.flights import Flight, draw_flight
from tmesh_robots.simulation.least_squares import fit_least_squares
from tmesh_robots.simulation.levels import compare_levels, score_levels
from tmesh_robots.simulation.logbook import Logbook
from tmesh_robots.simulation.mishaps import cut_radio, reboot
from tmesh_robots.simulation.missions import FIRST_KEYFRAME, FREE_SECONDS, find_keyframe
from tmesh_robots.simulation.plain_ranges import fit_plainly
from tmesh_robots.simulation.pose_question import PoseQuestion
from tmesh_robots.simulation.scores import OFF_METRES, measure_misses
from tmesh_robots.simulation.site import SENSORS, Site, Surveyor, get_point, select_placed


class _PoseTrial(Trial):
    unit = "m"
    question_type = PoseQuestion
    question: PoseQuestion

    def score_value(self, value: Value) -> dict[str, Any]:
        honest = self.scene.honest
        return {"placed": len(select_placed(value.result, honest)) / len(honest)}


class MapTrial(_PoseTrial):
    """Simulated evidence for a map: each agent sights the agents and landmarks around it.

    The ground truth is a `Site`.
    """

    lies = MAP_LIES

    #: A map is wrong if it places an honest agent farther than this from the truth.
    TOLERANCE_METRES = 2.0

    #: A liar without a joint lie multiplies its distances by this factor.
    SHRINK = 0.7

    @classmethod
    def fit_baseline(cls, truth: Site, evidence: Mapping[int, Any]) -> dict[int | str, FloatArray]:
        return fit_least_squares(evidence, truth)

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        site: Site = self.truth
        return site.measure_errors(select_placed(value.result, self.scene.honest))

    def accepts(self, errors: FloatArray) -> bool:
        # An agent at the swarm's edge may see too little to be placed, which is no error.
        places_most = 2 * len(errors) > len(self.scene.honest)
        return places_most and bool(errors.max() <= self.TOLERANCE_METRES)

    def measure_again(self, now: float) -> None:
        if self.truth is not None:
            if (places := self.scene.mesh.positions) is not None:
                self.truth = self.truth.move(places)
            self.measured = self._sight()

    def draw_evidence(self) -> list[Any]:
        self.truth = Site.draw(self.scene.positions, self.scene.bodies.inv(), self.rng)
        return self._sight()

    def _sight(self) -> list[Any]:
        scene, question, rng = self.scene, self.question, self.rng
        sensor, confusion = SENSORS[question.sensor], question.wrong_identities
        extras = [extra for extra in question.measures if extra != "height"]
        surveyor = Surveyor(self.truth, sensor, wrong_identities=confusion, measures=extras)
        reports = [surveyor.sight(agent, rng) for agent in range(scene.scenario.agents)]
        for name, lie in MAP_LIES.items():
            liars = [agent for agent, kind in scene.colluders.items() if kind.joint_lie == name]
            for liar in liars:
                reports[liar] = surveyor.sight_falsely(liar, lie, liars, rng)
        return reports

    def falsify_evidence(self, evidence: Sightings, agent: int) -> Evidence:
        if self.truth is not None and self.scene.colluders[agent].joint_lie in self.lies:
            return evidence  # it holds the colluders' joint lie already
        seen: dict[Any, Any] = {}
        for key, sighting in evidence.seen.items():
            seen[key] = self.SHRINK * get_point(sighting)
            if isinstance(sighting, RigidTransform):
                seen[key] = RigidTransform.from_components(seen[key], sighting.rotation)
        return dataclasses.replace(evidence, seen=seen)


class TrailTrial(_PoseTrial):
    """Simulated evidence for trails: drones fly, and range to each other once a second.

    The ground truth is a `Flight` of the last 30 seconds, and `flight` is the whole one.
    """

    lies = TRAIL_LIES

    @classmethod
    def fit_baseline(
        cls, truth: Flight, evidence: Mapping[int, Any]
    ) -> dict[int | str, FloatArray]:
        reports = {agent: take_snapshot(trail) for agent, trail in sorted(evidence.items())}
        return dict(fit_plainly(reports, truth).items())

    def score_value(self, value: Value) -> dict[str, Any]:
        scores = super().score_value(value)
        if value.answer is not None and self.question.has_motion:
            honest = np.isin(range(self.scene.scenario.agents), self.scene.honest)
            levels = compare_levels(value.answer, self.truth.truth[:, -1], honest)
            scores["protection"] = score_levels(*levels)
        return scores

    def measure_errors(self, value: Value, frames: Value | None) -> FloatArray:
        """Compare each drone's present odometry, after its correction, with its present place."""
        flight: Flight = self.truth
        corrections, odometry = value.result.corrections, flight.odometry[:, -1, :3].copy()
        times, now = value.result.times, flight.times[-1]
        reset = {agent for agent, time in flight.reboots if times.get(agent, now) < time <= now}
        placed = [agent for agent in self.scene.honest if agent in corrections.keys() - reset]
        places = {agent: corrections[agent].apply(odometry[agent]) for agent in placed}
        # A lone place would fit any truth.
        return measure_misses(places if len(places) > 1 else {}, flight.truth[:, -1])

    def accepts(self, errors: FloatArray) -> bool:
        return 2 * len(errors) > len(self.scene.honest) and bool(errors.max() <= OFF_METRES)

    def measure_again(self, now: float) -> None:
        if self.truth is not None and int(now) != self.truth.times[0]:
            self.measured = self._record(int(now))

    def open_logbook(self) -> Logbook | None:
        return Logbook(self.flight, self.scene.honest) if self.question.has_motion else None

    def draw_evidence(self) -> list[Any]:
        scene, scenario, question = self.scene, self.scene.scenario, self.question
        seconds = FREE_SECONDS + (math.ceil(scenario.seconds) if scenario.hertz else 0)
        check_size("trail: agents² × seconds of flight", scenario.agents**2 * seconds, MAX_RANGES)
        seed = int(self.rng.integers(1 << 63))
        flight = draw_flight(
            scenario.agents,
            seed,
            motion=question.motion,
            mission=question.mission,
            seconds=seconds,
            blocked=question.blocked,
            bias=question.bias,
            heights="height" in question.measures,
            gps=float("position" in question.measures),
            places=scene.mesh.positions,
        )
        self._lie_start = find_keyframe(question.lie_start if scenario.hertz else None)
        for lie in TRAIL_LIES:
            if liars := [agent for agent, kind in scene.colluders.items() if kind.joint_lie == lie]:
                flight = falsify(flight, liars, lie, seed, self._lie_start)
        for cut in scenario.partitions if question.mission and scenario.hertz else ():
            for group in cut.groups:
                flight = cut_radio(flight, group, find_keyframe(cut.start), find_keyframe(cut.end))
        for off in scenario.reboots:
            flight = reboot(flight, off.agent, find_keyframe(off.start), find_keyframe(off.end))
        self.flight, self._replay = flight, enumerate(flight.replay())
        return self._record(0)

    def parse_file(self, path: Path, options: ReadOptions) -> EvidenceTable:
        """Return the trails as they are at the end of a log."""
        log = read_trails(path, options)
        [trails] = log.replay(log.list_ticks())
        return EvidenceTable("trail", log.names, trails, (), group={}, line=0, notes=log.notes)

    def _record(self, start: int) -> list[Any]:
        self.truth = self.flight.cut(start, start + FREE_SECONDS)
        return next(trails for now, trails in self._replay if now == FIRST_KEYFRAME + start)

    def falsify_evidence(self, evidence: Trail, agent: int) -> Evidence:
        if self.truth is not None and self.truth.times[-1] < self._lie_start:
            return evidence
        if self.truth is not None and self.scene.colluders[agent].joint_lie in self.lies:
            return evidence  # it holds the colluders' joint lie already
        return halve_odometry(evidence.to_report())
