"""The paths of missions: drones leave their free flight smoothly, and then keep a pattern.

Each pattern takes the paths of free flight (n, k, 4), the drones' homes (n, 1, 4), the seconds (k,)
since the mission began, and its speed. Before the mission, the paths stay as they are.
"""

import math
from collections.abc import Callable
from functools import partial

import numpy as np

from tmesh.core.numeric import FloatArray

#: A mission begins after so many seconds of free flight, which fill a trail.
FREE_SECONDS = 30

#: The keyframe at which a simulated swarm starts to fuse, with full trails.
FIRST_KEYFRAME = FREE_SECONDS - 1

#: The time that the drones take to reach their pattern and their speed.
TRANSITION_SECONDS = 15

#: A lawnmower pattern alternates straight legs and half turns.
_LEG_SECONDS, _TURN_SECONDS = 30, 15

#: The distance between two drones in a file or a ring, and the length of a left and a right bend.
_GAP_METRES, _BENDS_METRES = 5.0, 120.0

#: A route is integrated in steps of this length.
_STEP_METRES = 0.1


def find_keyframe(time: float | None) -> int:
    """Return the first keyframe from a swarm's simulated `time` on. None is the flight's start."""
    return 0 if time is None else FIRST_KEYFRAME + math.ceil(time)


def _keep_wandering(
    free: FloatArray, homes: FloatArray, times: FloatArray, speed: float
) -> FloatArray:
    return free


def _level_off(free: FloatArray, homes: FloatArray, times: FloatArray, speed: float) -> FloatArray:
    return _blend(free, np.where([False, False, True, False], homes, free), times)


def _mow_lawn(free: FloatArray, homes: FloatArray, times: FloatArray, speed: float) -> FloatArray:
    """Fly a rigid formation. The drones yaw with the course, but the formation does not rotate."""

    def steer(metres: FloatArray) -> FloatArray:
        legs, seconds = np.divmod(metres / speed, _LEG_SECONDS + _TURN_SECONDS)
        return np.asarray(math.pi * abs(legs % 2 - _ease((seconds - _LEG_SECONDS) / _TURN_SECONDS)))

    return _blend(free, homes * [1, 1, 1, 0], times) + _follow(steer, _travel(times, speed))


def _fly_in_ring(
    free: FloatArray, homes: FloatArray, times: FloatArray, speed: float
) -> FloatArray:
    """Fly a rigid formation on a circle. Each drone keeps the height of its home."""
    centre = homes.mean(axis=0) * [1, 1, 0, 0]
    ranks = np.angle((homes - centre) @ [1, 1j, 0, 0]).argsort(axis=0).argsort(axis=0)
    angles, radius = math.tau * (ranks + 0.5) / len(homes), _GAP_METRES * len(homes) / math.tau
    slots = np.dstack([-radius * np.cos(angles), -radius * np.sin(angles), homes[..., 2:]])
    return _mow_lawn(free, centre + slots, times, speed)


def _fly_in_file(
    free: FloatArray, homes: FloatArray, times: FloatArray, speed: float, bend: float
) -> FloatArray:
    """Follow each other at one height, on a course that swings by `bend` radians to each side."""

    def steer(metres: FloatArray) -> FloatArray:
        return bend * np.sin(math.tau * metres / _BENDS_METRES)

    leads = _GAP_METRES * homes[..., 0].argsort(axis=0).argsort(axis=0)
    route = _follow(steer, leads + _travel(times, speed))
    starts = route[:, :1]
    centring = (homes - starts).mean(axis=0) * [1, 1, 1, 0]
    return _blend(free, starts + centring, times) + (route - starts)


#: The patterns by name.
MISSIONS: dict[str, Callable[[FloatArray, FloatArray, FloatArray, float], FloatArray]] = {
    "wander": _keep_wandering,
    "level": _level_off,
    "formation": _mow_lawn,
    "ring": _fly_in_ring,
    "file": partial(_fly_in_file, bend=0),
    "winding-file": partial(_fly_in_file, bend=math.pi / 4),
}


def _ease(share: FloatArray) -> FloatArray:
    """Rise from 0 to 1, with no slope at either end."""
    return np.asarray((1 - np.cos(math.pi * share.clip(0, 1))) / 2)


def _blend(before: FloatArray, after: FloatArray, times: FloatArray) -> FloatArray:
    return before + _ease(times / TRANSITION_SECONDS)[:, None] * (after - before)


def _travel(times: FloatArray, speed: float) -> FloatArray:
    """Return the distance travelled, with a constant acceleration during the transition."""
    rising = times.clip(0, TRANSITION_SECONDS)
    return np.asarray(speed * (rising**2 / (2 * TRANSITION_SECONDS) + times.clip(0) - rising))


def _follow(steer: Callable[[FloatArray], FloatArray], metres: FloatArray) -> FloatArray:
    """Return the poses after `metres` on a level route. `steer` maps distances to its course."""
    marks = np.arange(0, metres.max() + 2 * _STEP_METRES, _STEP_METRES)
    steps = _STEP_METRES * np.exp(1j * steer(marks + _STEP_METRES / 2))
    points = np.interp(metres, marks, steps.cumsum() - steps)
    return np.stack([points.real, points.imag, 0 * metres, steer(metres)], axis=-1)
