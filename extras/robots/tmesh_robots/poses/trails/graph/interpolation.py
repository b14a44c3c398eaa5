"""Finds a robot's point at the time of a measurement, between two keyframes."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.residuals import RANGE
from tmesh_robots.poses.trails.messages.report import CLOCK_ERROR

#: A neighbouring span tells a span's curvature, unless it is this many times as short.
_MAX_RATIO = 4

#: The σ of an interpolated point, as a share of the highest term of its polynomial.
_DOUBT = 0.4


@compiled
def interpolate_ends(residuals: Any, trails: Any, keyframes: Any, robots: int) -> BoolArray:
    """Write both antennas of each range, and the target of each sighting, at their times.

    The curve is the cubic through the four nearest keyframes, or a lower one if there are fewer.
    Its error adds to the variance. Marks the times within the trails, up to the clocks' error.
    """
    inside = np.ones(len(residuals), np.bool_)
    for n in range(len(residuals)):
        residual, variance = residuals[n], 0.0
        for side in range(0 if residual.source == RANGE else 1, 2):
            node, time = residual.ends[side], residual.time
            keys, k = keyframes[node], trails[node].length - 1
            last = k
            while k and keys[k].time > time:
                k -= 1
            if time == keys[k].time or node >= robots:
                residual.keyframes[side] = k
                for axis in range(3):
                    residual.points[side, axis] = _read_point(residual, keys[k], axis)
            elif last and keys[k].time - CLOCK_ERROR <= time <= keys[last].time + CLOCK_ERROR:
                k = min(k, last - 1)
                share = (time - keys[k].time) / (keys[k + 1].time - keys[k].time)
                inside[n] &= -1 <= share <= 2
                variance += _follow_curve(residual, side, keys, k, last, share)
                residual.keyframes[side] = k + (share > 0.5)
            else:
                inside[n] = False
        residual.variance += variance
    return inside


@inlined
def _follow_curve(residual: Any, side: int, keys: Any, k: int, last: int, share: float) -> float:
    """Write the point at a `share` of the span after keyframe `k`, and return its variance."""
    # Two further keyframes, one on each side if possible, each give a parabola.
    start, span, first, second = keys[k].time, keys[k + 1].time - keys[k].time, -1, -1
    for third in k - 1, k + 2, k - 2, k + 3:
        if second < 0 <= third <= last:
            inner = third + 1 if third < k else third - 1
            if _MAX_RATIO * abs(keys[third].time - keys[inner].time) > span:
                first, second = (third, -1) if first < 0 else (first, third)
    near = (keys[max(first, 0)].time - start) / span
    far = (keys[max(second, 0)].time - start) / span
    bulge, variance, chord = share * (1 - share), 0.0, 0.0
    for axis in range(3):
        origin = _read_point(residual, keys[k], axis)
        move, bend, change = _read_point(residual, keys[k + 1], axis) - origin, 0.0, 0.0
        if first >= 0:
            miss = _read_point(residual, keys[first], axis) - origin - near * move
            bend = change = miss * bulge / (near * (1 - near))
            chord += move * move
        if second >= 0:
            miss = _read_point(residual, keys[second], axis) - origin - far * move
            change = (miss * bulge / (far * (1 - far)) - bend) * (share - near) / (far - near)
            bend += change
        residual.points[side, axis] = origin + share * move + bend
        variance += _DOUBT * _DOUBT * change * change
    # Any distance that the curve does not explain may have been a detour.
    detour = bulge * max(keys[k + 1].travelled - np.sqrt(chord), 0.0) / 2
    return float(variance + detour * detour)


@inlined
def _read_point(residual: Any, key: Any, axis: int) -> float:
    return float(key.antenna[axis] if residual.source == RANGE else key.point[axis])
