"""Unwraps longitudes near 180° or 360°, where a plain median fails."""

from collections.abc import Sequence

#: Longitudes within this many degrees of the majority's centre belong to its cluster.
_CLUSTER_RADIUS = 45


def unwrap_longitudes(longitudes: Sequence[float]) -> list[float]:
    """Shift longitudes by multiples of 360°, so that nearby places get nearby numbers.

    For example, 179 and −179 may become 179 and 181, which makes their median meaningful. Nothing
    changes unless most longitudes form a cluster that straddles ±180° or 0°/360°. The longitude
    that becomes the median is never shifted.
    """
    if not longitudes or max(longitudes) - min(longitudes) <= 180:
        return list(longitudes)
    centre = _locate_majority(longitudes)

    def measure_offset(longitude: float) -> float:
        return (longitude - centre + 180) % 360 - 180

    cluster = [value for value in longitudes if abs(measure_offset(value)) <= _CLUSTER_RADIUS]
    if 2 * len(cluster) <= len(longitudes) or max(cluster) - min(cluster) <= 180:
        return list(longitudes)
    median = sorted(longitudes, key=measure_offset)[(len(longitudes) - 1) // 2]
    origin = median - measure_offset(median)
    return [
        value + 360 * round((origin + measure_offset(value) - value) / 360) for value in longitudes
    ]


def _locate_majority(longitudes: Sequence[float]) -> float:
    """Return the centre of the shortest arc that holds more than half of the longitudes."""
    starts = sorted(longitude % 360 for longitude in longitudes)
    half = len(starts) // 2
    ends = starts[half:] + [start + 360 for start in starts[:half]]
    start, end = min(zip(starts, ends, strict=True), key=lambda arc: arc[1] - arc[0])
    return (start + end) / 2
