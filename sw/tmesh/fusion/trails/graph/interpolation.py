"""Finds a robot's point at the time of a measurement, between two keyframes."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.messages.report import CLOCK_ERROR
from tmesh.support.compiled import compiled

#: A neighbouring span tells a span's curvature, unless it is this many times as short.
_MAX_RATIO = 4

#: The σ of an interpolated point, as a share of the highest term of its polynomial.
_DOUBT = 0.4


def interpolate(
    window: Window, tracks: FloatArray, nodes: IntArray, times: IntArray
) -> tuple[FloatArray, IntArray, FloatArray, BoolArray]:
    """Read the window's points or antennas, `tracks`, for `nodes` (n, m) at `times` (m,).

    The curve is the cubic through the four nearest keyframes, or a lower one if there are fewer.
    Returns the points (3, n, m) and their nearest keyframes. For each time, it also returns the
    variance that this adds, and whether it lies within all trails, up to the clocks' error.
    """
    points, nearest = np.zeros((3, *nodes.shape)), np.zeros(nodes.shape, np.int64)
    results = points, nearest, np.zeros(len(times)), np.ones(len(times), np.bool_)
    trails = tracks, window.times, window.travelled, window.lengths[: window.robots]
    _interpolate(trails, np.ascontiguousarray(nodes), times, results)
    return results


@compiled
def _interpolate(
    trails: tuple[FloatArray, IntArray, FloatArray, IntArray],
    nodes: IntArray,
    times: IntArray,
    results: tuple[FloatArray, IntArray, FloatArray, BoolArray],
) -> None:
    (tracks, stamps, travelled, lengths), (points, nearest, variances, inside) = trails, results
    thirds, fars, bends = np.zeros(2, np.int64), np.zeros(2), np.zeros(2)
    for side, n in np.ndindex(nodes.shape):
        node, time = nodes[side, n], times[n]
        k = last = lengths[node] - 1 if node < len(lengths) else 0
        while k and stamps[node, k] > time:
            k -= 1
        for axis in range(3):
            points[axis, side, n] = tracks[axis, node, k]
        nearest[side, n], start = k, stamps[node, k]
        if time == start or node >= len(lengths):
            continue
        inside[n] &= last > 0 and start - CLOCK_ERROR <= time <= stamps[node, last] + CLOCK_ERROR
        if not inside[n]:
            continue
        k = min(k, last - 1)
        start, span = stamps[node, k], stamps[node, k + 1] - stamps[node, k]
        share = (time - start) / span
        inside[n] = -1 <= share <= 2
        # Two further keyframes, one on each side if possible, each give a parabola.
        found, bulge, chord = 0, share * (1 - share), 0.0
        for third in k - 1, k + 2, k - 2, k + 3:
            inner = third + 1 if third < k else third - 1
            if found < 2 and 0 <= third <= last:
                thirds[found], fars[found] = third, (stamps[node, third] - start) / span
                found += _MAX_RATIO * abs(stamps[node, third] - stamps[node, inner]) > span
        for axis in range(3):
            move = tracks[axis, node, k + 1] - tracks[axis, node, k]
            for j in range(found):
                miss = tracks[axis, node, thirds[j]] - tracks[axis, node, k] - fars[j] * move
                bends[j] = miss * bulge / (fars[j] * (1 - fars[j]))
            bend = change = bends[0] if found else 0.0
            if found == 2:
                change = (bends[1] - bends[0]) * (share - fars[0]) / (fars[1] - fars[0])
                bend += change
            points[axis, side, n] = tracks[axis, node, k] + share * move + bend
            variances[n] += _DOUBT * _DOUBT * change * change
            chord += move * move * (found > 0)
        # Any distance that the curve does not explain may have been a detour.
        detour = bulge * max(travelled[node, k + 1] - np.sqrt(chord), 0.0) / 2
        variances[n] += detour * detour
        nearest[side, n] = k + (share > 0.5)
