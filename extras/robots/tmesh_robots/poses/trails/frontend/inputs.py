"""Checks the arguments of a `Trail`. Plain floats take a short path, since logs are long."""

import math
import reprlib
from typing import Any

import numpy as np

from tmesh.fusion.encoding import MAX_AGENTS, normalise_label
from tmesh.fusion.rays import LENGTH_SLACK
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.frontend.jumps import Pose
from tmesh_robots.poses.trails.messages.report import MAX_POINT, MAX_TIME, MILLI

_FLOAT, _NUMBERS = frozenset({float}), frozenset({float, int, np.float64, np.float32, np.int64})
_MAX_SECONDS, _MAX_POINT_METRES = MAX_TIME // MILLI - 1, MAX_POINT // MILLI


def check_time(seconds: Any) -> float:
    """Return a time in seconds as a float."""
    time = seconds if type(seconds) is float else _to_float("the time", seconds)
    if not abs(time) <= _MAX_SECONDS:
        raise InvalidInput(f"the time must be in seconds, within ±{_MAX_SECONDS:.2g}, not {time:g}")
    return time


def check_metres(name: str, metres: Any, least: int, most: int) -> float:
    """Return a length from `least` to `most` as a float."""
    length = metres if type(metres) is float else _to_float(name, metres)
    if not least <= length <= most:
        raise InvalidInput(f"{name} must be from {least:,} to {most:,} metres, not {length:g}")
    return length


def check_target(target: Any) -> Key:
    """Return an agent's number or a landmark's name."""
    if type(target) is int and 0 <= target < MAX_AGENTS:
        return target
    if isinstance(target, str):
        return normalise_label(target)
    return checks.integer("the target, unless it is a name,", target, 0, MAX_AGENTS - 1)


def check_vector(name: str, vector: Any, most: int, flat: bool) -> list[float]:
    """Return x, y and z within ±`most` metres. With `flat`, z may be missing."""
    numbers = _list_numbers(name, vector)
    if flat and len(numbers) == 2:
        numbers.append(0.0)
    if len(numbers) != 3:
        form = "x and y, or x, y and z" if flat else "x, y and z"
        raise InvalidInput(f"{name} must be {form}, not {reprlib.repr(numbers)}")
    x, y, z = numbers
    if not (abs(x) <= most and abs(y) <= most and abs(z) <= most):
        raise InvalidInput(f"{name} must lie within ±{most:,} metres, not at {numbers}")
    return numbers


def check_pose(pose: Any, flat: bool) -> Pose:
    """Return a pose in any of the forms that `Trail.add_odometry` takes."""
    numbers = _unpack(pose) if hasattr(pose, "as_matrix") else _list_numbers("the pose", pose)
    if flat and len(numbers) == 3:
        numbers.insert(2, 0.0)
    if len(numbers) == 4 and math.isfinite(numbers[3]):
        numbers[3:] = math.cos(numbers[3] / 2), 0.0, 0.0, math.sin(numbers[3] / 2)
    if len(numbers) != 7:
        raise InvalidInput(
            f"the pose must be a RigidTransform, or finite (x, y, {'' if flat else 'z, '}heading) "
            f"or (x, y, z, qw, qx, qy, qz), not {reprlib.repr(numbers)}"
        )
    x, y, z, w, i, j, k = numbers
    most, length = _MAX_POINT_METRES, math.hypot(w, i, j, k)
    if not (abs(x) <= most and abs(y) <= most and abs(z) <= most):
        raise InvalidInput(f"the pose must lie within ±{most:,} metres, not at {numbers[:3]}")
    if not abs(length - 1) <= LENGTH_SLACK:
        raise InvalidInput(f"the pose's quaternion has length {length:.4g}, not 1")
    return x, y, 0.0 if flat else z, w / length, i / length, j / length, k / length


def _to_float(name: str, number: Any) -> float:
    is_plain = type(number) in _NUMBERS and -1e30 < number < 1e30
    return float(number) if is_plain else checks.real(name, number)


def _list_numbers(name: str, vector: Any) -> list[float]:
    if type(vector) is np.ndarray and vector.ndim == 1 and vector.dtype.kind == "f":
        return vector.tolist()
    if type(vector) in (list, tuple):
        if _FLOAT.issuperset(map(type, vector)):
            return list(vector)
        if _NUMBERS.issuperset(map(type, vector)):
            return [x if type(x) is float else _to_float(name, x) for x in vector]
    numbers = checks.reals(name, vector)
    if numbers.ndim != 1:
        raise InvalidInput(f"{name} must be one row of numbers, not of shape {numbers.shape}")
    return numbers.tolist()


def _unpack(transform: Any) -> list[float]:
    """Return translation and quaternion of a `RigidTransform`, ten times as fast as SciPy does."""
    matrix = transform.as_matrix()
    if matrix.shape != (4, 4):
        raise InvalidInput(
            f"the pose must be a single RigidTransform, not a {type(transform).__name__} "
            f"with a matrix of shape {matrix.shape}"
        )
    (a, b, c, x), (d, e, f, y), (g, h, i, z), _ = matrix.tolist()
    # Each row of 4 q qᵀ is a multiple of q. The one with the largest diagonal entry is precise.
    _, row = max(
        (a + e + i, (1 + a + e + i, h - f, c - g, d - b)),
        (a - e - i, (h - f, 1 + a - e - i, b + d, c + g)),
        (e - a - i, (c - g, b + d, 1 - a + e - i, f + h)),
        (i - a - e, (d - b, c + g, f + h, 1 - a - e + i)),
    )
    length = math.hypot(*row)
    return [x, y, z, row[0] / length, row[1] / length, row[2] / length, row[3] / length]
