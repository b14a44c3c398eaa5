"""The older keyframes that a robot keeps while its stream certifies no checkpoint.

A report covers 30 keyframes. After a longer partition, odometry alone would have to bridge the
rest, and a formation would lose its headings. So each robot then adds the missed keyframes to its
report, and the tick replays them.
"""

import dataclasses
import math

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_robots.poses.trails.messages.checkpoint import LOST, decode_checkpoint
from tmesh_robots.poses.trails.messages.report import (
    MAX_EXCERPTS,
    MAX_ODOMETER,
    MAX_WAY,
    TrailReport,
)
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail

#: The steps of an excerpt. A report has ten more, so updates that seldom miss none.
_STEPS = 20

#: A backlog that is too long keeps only two keyframes in each of these numbers of steps.
_STRIDES = (1, *(5 << power for power in range(10)))

#: The most bytes of a count in a report, and of the head of its backlog.
_COUNT_BYTES = 2


class TrailBacklog:
    """Keeps at most `MAX_EXCERPTS` excerpts from the reports of the robot `agent`.

    Excerpts end on a grid of times, and are thinned on it. All robots thus keep the same keyframes,
    and their ranges meet.
    """

    def __init__(self, agent: int) -> None:
        self._agent, self._step, self._newest = agent, 0, -math.inf
        self._excerpts: dict[int, TrailReport] = {}  # by the time of their end

    def add(self, report: TrailReport) -> None:
        """Keep the excerpts that `report` has completed."""
        if report.times[-1] < self._newest:  # the clock has gone back
            self._excerpts, self._newest = {}, -math.inf
        grid = report.times[:-1]
        if not (step := int(np.gcd.reduce(np.diff(grid)))):
            return
        self._step, span = step, _STEPS * step
        for end in grid[:-1].tolist():  # the last keyframe may still get samples
            if end > self._newest and not end % span:
                keyframes = np.flatnonzero((end - span <= grid) & (grid <= end))
                self._excerpts[end], self._newest = select_keyframes(report, keyframes), end
        while len(self._excerpts) > MAX_EXCERPTS:
            span *= 2
            self._excerpts = {end: own for end, own in self._excerpts.items() if not end % span}

    def attach(self, report: TrailReport, checkpoint: bytes, room: int) -> TrailReport:
        """Return `report` with the keyframes that `checkpoint` lacks too, in `room` more bytes."""
        since = self._find_time(checkpoint)
        self._excerpts = {end: own for end, own in self._excerpts.items() if end > since}
        for stride in _STRIDES if self._excerpts and since < report.times[0] else ():
            backlog = self._encode(stride)
            if _COUNT_BYTES + sum(_COUNT_BYTES + len(excerpt) for excerpt in backlog) <= room:
                return dataclasses.replace(report, backlog=backlog)
        return report

    def _find_time(self, checkpoint: bytes) -> float:
        """Return the time until which `checkpoint` has tracked this robot; ∞ if it has not."""
        if checkpoint and self._agent in (state := decode_checkpoint(checkpoint)).keys:
            node = state.nodes[state.keys.index(self._agent)]
            return float(node["time"]) if node["status"] > LOST else math.inf
        return math.inf

    def _encode(self, stride: int) -> tuple[bytes, ...]:
        """Keep pairs of keyframes, since a range counts only between two."""
        return tuple(
            encode_trail(select_keyframes(own, keyframes))
            for own in self._excerpts.values()
            if len(keyframes := np.flatnonzero(-own.times // self._step % stride < 2)) > 1
        )


def select_keyframes(report: TrailReport, keyframes: IntArray) -> TrailReport:
    """Return a report of only these ascending `keyframes`. Its orientation means nothing."""

    def select_rows(rows: IntArray, column: int) -> IntArray:
        kept = rows[np.isin(rows[:, column], keyframes)]
        kept[:, column] = keyframes.searchsorted(kept[:, column])
        return kept

    covered = np.cumsum([report.ways, report.turns], axis=1)[:, keyframes]
    ways, turns = np.diff(covered, prepend=covered[:, :1]).clip(max=MAX_WAY)
    way, turn = (report.odometer + covered[:, 0]).clip(max=MAX_ODOMETER).tolist()
    # A tick forgets a landmark that no report names, so those out of sight become peers.
    peers = report.peers | {key for key in report.targets if isinstance(key, str)}
    sightings = select_rows(report.sightings, 1)
    named = [i for i, key in enumerate(report.targets) if key in peers or i in sightings[:, 0]]
    sightings[:, 0] = np.searchsorted(named, sightings[:, 0])
    return dataclasses.replace(
        report,
        times=report.times[keyframes],
        points=report.points[keyframes],
        antennas=report.antennas[keyframes],
        ways=ways,
        turns=turns,
        targets=tuple(report.targets[i] for i in named),
        peers=peers,
        ranges=report.ranges[named].take(keyframes, axis=1),
        delays=report.delays[named].take(keyframes, axis=1),
        sightings=sightings,
        heights=select_rows(report.heights, 0),
        positions=select_rows(report.positions, 0),
        odometer=(way, turn),
        jump=(0, 0, 0, 0),
        backlog=(),
    )
