"""How fast a robot's odometry drifts."""

import dataclasses

from tmesh_robots.poses.maps.sightings import check_range

#: The least and the greatest value of each field of `Drift`.
DRIFT_LIMITS = {
    "metres": (0, 100),
    "degrees": (0, 180),
    "idle_metres": (0, 100),
    "scale": (0, 1),
    "known_scale": (0.25, 4),
}


@dataclasses.dataclass(frozen=True)
class Drift:
    """The error of odometry, as standard deviations that grow with the square root of their cause.

    Parameters
    ----------
    metres
        The error along each axis after one metre travelled.
    degrees
        The error of the heading after a rotation by one radian, or after ten metres travelled.
    idle_metres
        The creep along each axis after one second, whether the robot moves or not.
    scale
        The error of the odometry's scale, which does not grow: 0.1 if all its distances may be
        10 % too long or too short. Tracking estimates the scale.
    known_scale
        A known error, which the trail removes: 1.1 if the odometry's distances are 10 % too long.

    Raises
    ------
    InvalidInput
        For a number that is not finite, or out of range.
    """

    metres: float = 0.03
    degrees: float = 1.0
    idle_metres: float = 0.002
    scale: float = 0.0
    known_scale: float = 1.0

    def __post_init__(self) -> None:
        for name, limits in DRIFT_LIMITS.items():
            number = check_range(f"the drift's {name}", getattr(self, name), *limits)
            object.__setattr__(self, name, number)
