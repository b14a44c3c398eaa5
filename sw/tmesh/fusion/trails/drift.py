"""How fast a robot's odometry loses its way."""

import dataclasses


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
    """

    metres: float = 0.03
    degrees: float = 1.0
    idle_metres: float = 0.002
