"""Chooses the targets that a report names. An edge counts only if both of its ends choose it."""

import functools
import math
import statistics
from collections.abc import Mapping, Sequence

from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.frontend.cells import Measured
from tmesh.fusion.trails.messages.report import MAX_TARGETS

#: Up to this many targets are far agents, at over this many times the near ones' median distance.
_FAR_TARGETS, _FAR_RATIO = 4, 3.0

#: This many agents come before all landmarks, which may be of no use to any other robot.
_NEAR_AGENTS = 6

#: A far agent must have a range that is at most this many keyframes old.
_RECENT_KEYFRAMES = 5

_GOLDEN_RATIO = (math.sqrt(5) - 1) / 2


def choose_targets(
    ranged: frozenset[Key], columns: Sequence[Measured], peers: Mapping[Key, bool]
) -> tuple[Key, ...]:
    """Choose the targets that were nearest most often, and a few far ones.

    Later keyframes count more, so that a robot that has left soon yields its place.
    """
    chosen = ranged.union(peers, *[column.sightings for column in columns if column.sightings])
    if len(chosen) <= MAX_TARGETS:
        return sort_targets(chosen)
    scores: dict[Key, float] = {}
    for weight, column in enumerate(columns, 1):
        seen = {key: math.hypot(*row[1:]) for key, row in column.sightings.items()}
        for target, metres in (seen | column.ranges).items():
            scores[target] = scores.get(target, 0.0) + weight / (1 + metres)
    best = sorted(scores.values())[-MAX_TARGETS:]
    typical = statistics.median(best) if best else 1.0  # a named peer has no known distance
    named = {peer: typical * recent for peer, recent in peers.items() if peer not in scores}
    scores = {key: scores[key] for key in sort_targets(frozenset(scores))} | named
    ranked = sorted(scores, key=lambda target: -scores[target])
    agents = [target for target in ranked if isinstance(target, int)]
    ranked = [*_choose_far(columns), *agents[:_NEAR_AGENTS], *ranked]
    return sort_targets(frozenset([*dict.fromkeys(ranked)][:MAX_TARGETS]))


@functools.lru_cache(maxsize=1024)  # most keyframes of a robot have the same targets
def sort_targets(targets: frozenset[Key]) -> tuple[Key, ...]:
    """Put `targets` in the order of a report."""
    return tuple(sorted(targets, key=lambda target: (isinstance(target, str), target)))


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
