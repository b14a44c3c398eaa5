"""Fitting a map to the surveyed places of its landmarks, without any I/O."""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map, TrailMap
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros.settings import BridgeSettings, measure_width

#: The surveyed landmarks must lie this many times as far off one line as they err.
WIDTH_PER_ERROR = 10


class Anchoring(NamedTuple):
    """The motion from a map into the world's frame, and what it rests on."""

    motion: FloatArray
    #: The places (n, 3) in the world's frame that fix it, and the error of each in metres.
    points: FloatArray
    error: float


def fit_landmarks(atlas: Map, settings: BridgeSettings, faults: int) -> Anchoring:
    """Fit the landmarks with a support above `faults`. Raises `InvalidInput` if they fix no frame.

    A map of trails knows the vertical, so it only turns about z.
    """
    names = [name for name in settings.landmarks if atlas.support.get(name, 0) > faults]
    if len(names) < 3:
        raise InvalidInput(f"{len(names)} surveyed landmarks have a support above {faults}, not 3")
    surveyed = np.array([settings.landmarks[name] for name in names], dtype=float)
    if settings.flat:
        surveyed[:, 2] = 0
    mapped = np.array([atlas.landmarks[name] for name in names])
    centre, mapped_centre = surveyed.mean(axis=0), mapped.mean(axis=0)
    axes, motion = 2 if isinstance(atlas, TrailMap) else 3, np.eye(4)
    # Kabsch's method. SciPy's would warn of points on one line, which a liar may be behind.
    moments = (surveyed - centre).T @ (mapped - mapped_centre)
    left, _, right = np.linalg.svd(moments[:axes, :axes])
    left[:, -1] *= np.linalg.det(left @ right)
    motion[:axes, :axes] = left @ right
    motion[:3, 3] = centre - motion[:3, :3] @ mapped_centre
    gaps = mapped @ motion[:3, :3].T + motion[:3, 3] - surveyed
    error = max(float(np.linalg.norm(gaps)) / len(names) ** 0.5, settings.sensor.metres)
    if not (width := measure_width(surveyed)) > WIDTH_PER_ERROR * error:
        raise InvalidInput(
            f"the surveyed landmarks {', '.join(names)} err by {error:.2f} m, "
            f"but lie only {width:.2f} m off one line"
        )
    return Anchoring(motion, surveyed, error)
