"""The motions of drones in free flight."""

import math
from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.simulation.geometry import turn_about_z

#: The root mean square speeds of a wandering drone along x, y and z, and of its heading.
_WANDER_SPEEDS = (0.8, 0.8, 1 / 3, 0.3)


def wander(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Swing each coordinate round its home by three waves, with periods of 10 to 40 s."""
    shape = (3, len(homes), 1, 4)
    rates, phases = rng.uniform(0.15, 0.6, shape), rng.uniform(0, math.tau, shape)
    waves = np.sin(rates * times[:, None] + phases) / rates
    return np.asarray(homes + math.sqrt(2 / 3) * waves.sum(axis=0) * _WANDER_SPEEDS)


def _park(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    return np.repeat(homes, len(times), axis=1)


def _take_off(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    paths = _park(homes, times, rng)
    paths[..., 2] *= times / max(times[-1], 1)
    return paths


def _keep_formation(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    return homes + wander(0 * homes[:1], times, rng)


def _fly_lines(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    paths = _park(homes, times, rng)
    ahead = np.outer(times - times[-1] / 2, [1, 0, 0])
    paths[..., :3] += turn_about_z(ahead, homes[..., 3])
    return paths


def _fly_level(homes: FloatArray, times: FloatArray, rng: np.random.Generator) -> FloatArray:
    paths = wander(homes, times, rng)
    paths[..., 2] = homes[..., 2]
    return paths


#: The motions by name. Each turns homes (n, 1, 4) and times (k,) into paths (n, k, 4).
MOTIONS: dict[str, Callable[[FloatArray, FloatArray, np.random.Generator], FloatArray]] = {
    "wander": wander,
    "parked": _park,
    "take-off": _take_off,
    "formation": _keep_formation,
    "lines": _fly_lines,
    "level": _fly_level,
    "two-groups": wander,
}
