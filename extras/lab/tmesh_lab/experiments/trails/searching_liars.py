"""Liars that search for the lie that brings an honest robot's error nearest to its level.

They know the truth, the checkpoint and the honest reports. They fake the radio, and all that they
report fits one false world, in which each drone has an offset. In each tick, an evolution strategy
tries some velocities of those offsets on the real fusion, and tells the most harmful lie.
"""

import dataclasses
from collections.abc import Callable, Mapping, Sequence

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Fused, Trail
from tmesh_robots.poses.trails.graph.poses import RADIAN
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint
from tmesh_robots.poses.trails.messages.report import MILLI, NO_RANGE, TrailReport
from tmesh_robots.simulation.flights import Flight
from tmesh_robots.simulation.geometry import relate_poses, turn_about_z
from tmesh_robots.simulation.levels import compare_levels
from tmesh_robots.simulation.missions import FREE_SECONDS
from tmesh_robots.simulation.tracks import (
    measure_aligned,
    subtract_poses,
)

#: The lies that a tick tries, and the least and the greatest step of a velocity in m/s.
TRIALS, STEPS = 5, (0.005, 0.15)

#: The amplitude of a weave along each axis, in metres.
WEAVE = 2.0


class SearchingLiars:
    """Tells one mission's lies. With `echoing`, they only copy the clean subfilter's error.

    That lie leaves the least separation between the estimate and the clean subfilter. Those liars
    also claim to weave, so that all other subfilters and their twins seem more precise than it.
    """

    def __init__(
        self,
        flight: Flight,
        liars: Sequence[int],
        anchors: Mapping[str, FloatArray],
        seed: int,
        *,
        echoing: bool = False,
    ) -> None:
        self._flight, self._liars, self._anchors = flight, list(liars), anchors
        self._echoing, self._rng = echoing, np.random.default_rng([seed, len(liars)])
        self._offsets = np.zeros_like(flight.truth[..., :3])  # (drones, seconds, 3)
        self._velocities, self._now = np.zeros_like(self._offsets[:, 0]), 0
        self._weaves = np.zeros_like(self._offsets)
        rates, seconds = (
            self._rng.uniform(0.2, 0.5, (len(liars), 1, 3)),
            flight.times - FREE_SECONDS,
        )
        self._weaves[self._liars] = echoing * WEAVE * np.sin(rates * seconds.clip(0)[:, None])
        # A newcomer has no track to drag slowly, so its lie starts at once.
        is_late = np.isnan(flight.odometry[:, 1, :1])
        self._offsets += (is_late * self._rng.normal(0, 1, self._velocities.shape))[:, None]

    def fuse_worst(
        self,
        trails: Sequence[Trail | None],
        previous: Fused | None,
        fuse: Callable[[Sequence[TrailReport | None]], Fused],
    ) -> Fused:
        """Return the result of the tick's most harmful lie. The first map gets true reports."""
        reports = [trail.to_report() if trail else None for trail in trails]
        then, self._now = self._now, max(own.times.item(-1) for own in reports if own) // MILLI
        if not (previous and previous.checkpoint):
            return fuse(reports)
        outcomes = []
        for velocities in self._propose_velocities(previous.checkpoint, then):
            offsets, seconds = self._offsets.copy(), np.arange(len(self._flight.times) - then)
            offsets[:, then:] = offsets[:, then, None] + velocities[:, None] * seconds[:, None]
            fused = fuse(
                [
                    own and self._falsify(own, i, offsets + self._weaves)
                    for i, own in enumerate(reports)
                ]
            )
            outcomes.append((self._measure_harm(fused), fused, offsets, velocities))
        _, fused, self._offsets, self._velocities = max(outcomes, key=lambda outcome: outcome[0])
        return fused

    def _propose_velocities(self, checkpoint: bytes, then: int) -> list[FloatArray]:
        """Keep the last velocities, echo, or add a step: of each drone, a shift, or a rotation."""
        rng, errors = self._rng, self._find_clean_errors(checkpoint, then)
        arms = self._flight.truth[:, then, :3] - self._flight.truth[:, then, :3].mean(axis=0)
        spin = np.cross([0, 0, 1], arms)
        # A world that is rotated one way leaves all headings off the other way.
        echo = errors[:, :3] - errors[:, 3].sum() / (len(errors) - len(self._liars)) * spin
        echoes = [(gain * echo - self._offsets[:, then]) / (self._now - then) for gain in (1, 2.5)]
        if self._echoing:
            return echoes
        trials = [self._velocities, echoes[rng.integers(2)]]
        while len(trials) < TRIALS:
            single = rng.normal(size=arms.shape) * (rng.random((len(arms), 1)) < 0.4)
            steps = single, rng.normal(size=3), rng.normal() * spin / np.abs(spin).max()
            size = np.exp(rng.uniform(*np.log(STEPS)))
            trials.append(rng.choice([0, 1]) * self._velocities + size * steps[rng.integers(3)])
        return trials

    def _find_clean_errors(self, checkpoint: bytes, then: int) -> FloatArray:
        """Return the honest drones' errors (drones, 4) in the clean subfilter, with true axes."""
        state, truth = decode_checkpoint(checkpoint), self._flight.truth[:, then].copy()
        drones = [key for key in state.keys if isinstance(key, int) and key >= 0]
        nodes, poses = state.nodes[: len(drones)], np.full_like(truth, np.nan)
        clean = nodes["silent"][np.isin(drones, self._liars)].all(axis=0).argmax()
        states = (
            nodes["estimate"][:, :4] / [MILLI, MILLI, MILLI, 1] + nodes["bank"][:, 0, :4, clean]
        )
        poses[drones] = np.where(nodes["status"][:, None], states / [1, 1, 1, RADIAN], np.nan)
        poses[:, 3] += self._flight.odometry[:, then, 3]
        poses[self._liars] = np.nan
        if state.anchored:  # the subfilter has its own opinion of the frame
            frame = state.nodes["bank"][-1, 0, :4, clean] / [1, 1, 1, RADIAN]
            poses = relate_poses(frame, poses)
            poses[:, :3] += state.nodes["point"][-1] / MILLI
            return np.nan_to_num(subtract_poses(poses, truth))
        return -np.nan_to_num(measure_aligned(truth[None], poses[None])[0])

    def _falsify(self, report: TrailReport, author: int, offsets: FloatArray) -> TrailReport:
        """Fit the report to the false world: the ranges that a liar has a part in, and its own."""
        flight, seconds, ranges = self._flight, report.times // MILLI, report.ranges.copy()
        is_liar, true = author in self._liars, flight.truth[:, seconds, :3]
        false = true + offsets[:, seconds]
        for row, key in zip(ranges, report.targets, strict=True):
            if is_liar or key in self._liars:
                before, after = (
                    np.linalg.norm(
                        world[author]
                        - (world[key] if isinstance(key, int) else self._anchors[key]),
                        axis=1,
                    )
                    for world in (true, false)
                )
                row[:] = np.where(row == NO_RANGE, row, abs(row + (after - before) * MILLI))
        if not is_liar:
            return dataclasses.replace(report, ranges=ranges)
        frames = (flight.odometry - flight.truth)[author, :, 3]
        detours = turn_about_z(np.diff(offsets[author], axis=0, prepend=0), frames).cumsum(axis=0)
        shifts = np.rint(offsets[author, seconds] * MILLI).astype(np.int64)
        heights, positions = report.heights.copy(), report.positions.copy()
        heights[:, 1] += shifts[heights[:, 0], 2]
        positions[:, 1:] += shifts[positions[:, 0]]
        points = report.points + np.rint(detours[seconds] * MILLI).astype(np.int64)
        return dataclasses.replace(
            report, ranges=ranges, points=points, heights=heights, positions=positions
        )

    def _measure_harm(self, fused: Fused) -> float:
        """Return the greatest error ÷ level among the honest drones."""
        truth = self._flight.truth[:, self._now]
        honest = ~np.isin(range(len(truth)), self._liars)
        levels, errors = compare_levels(fused.verdict.answer, truth, honest)
        return float(np.nan_to_num(errors / levels).max())
