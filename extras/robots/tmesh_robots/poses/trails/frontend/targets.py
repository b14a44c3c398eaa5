"""Chooses the targets that a report names. An edge counts only if both of its ends choose it."""

import math
import statistics
from collections.abc import Mapping, Sequence

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.frontend.cells import Measured
from tmesh_robots.poses.trails.frontend.keyframe_table import KeyframeTable
from tmesh_robots.poses.trails.frontend.odometry import KEPT_KEYFRAMES
from tmesh_robots.poses.trails.messages.report import MAX_TARGETS

#: Up to this many targets are far agents, at over this many times the near ones' median distance.
_FAR_TARGETS, _FAR_RATIO = 4, 3.0

#: This many agents come before all landmarks, which may be of no use to any other robot.
_NEAR_AGENTS = 6

#: A far agent must have a range that is at most this many keyframes old.
_RECENT_KEYFRAMES = 5

_GOLDEN_RATIO = (math.sqrt(5) - 1) / 2


def choose_targets(
    table: KeyframeTable, distances: FloatArray, named: Mapping[Key, float], now: float
) -> list[int]:
    """Return the indices of the targets that were nearest most often, and of a few far ones.

    `distances` is (targets, keyframes), and ∞ without a measurement. `named` tells when each peer
    was last named, in that order. Later keyframes count more, so that a robot that has left soon
    yields its place.
    """
    weights = np.arange(1.0, distances.shape[1] + 1)
    sums = (weights / (1 + distances)).cumsum(axis=1)[:, -1].tolist()  # in a fixed order
    scores = {key: score for key, score in zip(table.targets, sums, strict=True) if score}
    best = sorted(scores.values())[-MAX_TARGETS:]
    typical = statistics.median(best) if best else 1.0  # a named peer has no known distance
    for peer, time in reversed([*named.items()]):
        scores.setdefault(peer, typical * (time >= now - KEPT_KEYFRAMES))
    ranked = sorted(scores, key=scores.__getitem__, reverse=True)
    agents = [target for target in ranked if isinstance(target, int)]
    ranked = [*_choose_far(table.measured), *agents[:_NEAR_AGENTS], *ranked]
    return sorted(map(table.targets.index, [*dict.fromkeys(ranked)][:MAX_TARGETS]))


def _choose_far(columns: Sequence[Measured]) -> list[int]:
    """Choose far agents, which keep distant squads in one map.

    All robots prefer the same agents, so these choose each other. The golden ratio spreads them
    evenly over the agents' numbers.
    """
    latest: dict[Key, float] = {}
    for column in columns[-_RECENT_KEYFRAMES:]:
        latest |= column.ranges
    if len(latest) <= MAX_TARGETS:
        return []
    limit = _FAR_RATIO * sorted(latest.values())[MAX_TARGETS // 2]
    far = [key for key, metres in latest.items() if isinstance(key, int) and metres > limit]
    return sorted(far, key=lambda agent: agent * _GOLDEN_RATIO % 1)[:_FAR_TARGETS]
