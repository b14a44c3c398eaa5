"""The protection levels of the poses that the bridge publishes, and its alert limit."""

import math

from tmesh_robots.poses.trails.messages.encoded_map import ProtectionLevel, TrailMap


def bound_neighbour(atlas: TrailMap, observer: int, other: int) -> ProtectionLevel | None:
    """Return the levels of `other`'s pose relative to `observer`; None unless both have levels.

    Both errors add up, and the observer's error of heading swings the other along a chord.
    """
    own, its = atlas.protection.get(observer), atlas.protection.get(other)
    if own is None or its is None:
        return None
    distance = math.dist(atlas.positions[observer][:2], atlas.positions[other][:2])
    chord = 2 * distance * math.sin(own.heading / 2)
    return ProtectionLevel(
        horizontal=own.horizontal + its.horizontal + chord,
        vertical=own.vertical + its.vertical,
        heading=min(own.heading + its.heading, math.pi),
    )


def explain_alert(level: ProtectionLevel | None, limit: float | None) -> str:
    """Say why the alert `limit` withholds a pose with this `level`. Return "" if it does not."""
    if limit is None:
        return ""
    if level is None:
        return "it has no protection levels, which --alert-limit needs"
    for name, metres in ("horizontal", level.horizontal), ("vertical", level.vertical):
        if not metres <= limit:
            return f"its {name} protection level of {metres:.3f} m exceeds --alert-limit {limit:g}"
    return ""
