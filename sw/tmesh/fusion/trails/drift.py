"""How fast a robot's odometry loses its way."""

import dataclasses

from tmesh.fusion.maps.sightings import check_range

#: The greatest value of each field of `Drift`.
_LIMITS = {"metres": 100, "degrees": 180, "idle_metres": 100, "scale": 1}


@dataclasses.dataclass(frozen=True)
class Drift:
    """The error of odometry, as standard deviations that grow with the square root of their cause.

    Parameters
    ----------
    metres
        The error along each axis after one metre of way.
    degrees
        The error of the heading after one radian of turn, or after ten metres of way.
    idle_metres
        The creep along each axis after one second, whether the robot moves or not.
    scale
        The error of the odometry's scale, which does not grow: 0.1 if all its distances may be
        10 % too long or too short. Tracking estimates the scale.

    Raises
    ------
    InvalidInput
        For a number that is negative, not finite, or too large.
    """

    metres: float = 0.03
    degrees: float = 1.0
    idle_metres: float = 0.002
    scale: float = 0.0

    def __post_init__(self) -> None:
        for name, most in _LIMITS.items():
            number = check_range(f"the drift's {name}", getattr(self, name), 0, most)
            object.__setattr__(self, name, number)
