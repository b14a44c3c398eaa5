"""The evidence for a map: the points that a robot sees, and the noise of its sensor."""

import dataclasses
import reprlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import FloatArray
from tmesh.fusion.encoding import MAX_AGENTS, normalise_label
from tmesh.fusion.kind import CustomEvidence
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from scipy.spatial.transform import RigidTransform

#: What a robot sees: an agent by its number, or a landmark by its name.
type Key = int | str

MAX_SIGHTINGS = 64

#: The bound of a sighting's coordinates and of all noise, in metres.
MAX_METRES = 100_000

#: The bound of a position's coordinates, in metres. It holds UTM and Earth-centred coordinates.
MAX_POSITION_METRES = 50_000_000

#: The σ of the offset between two UWB radios whose antenna delays are not calibrated, in metres.
USUAL_BIAS = 0.5

#: The least and the greatest value of each field of `Sensor` that maps use, in a report's order.
SENSOR_LIMITS = {
    "metres": (0, MAX_METRES),
    "range_share": (0, 1),
    "across_metres": (0, MAX_METRES),
    "bearing_degrees": (0, 90),
    "max_range": (2**-10, 2 * MAX_METRES),
    "orientation_degrees": (0, 180),
    "up_degrees": (0, 180),
    "position_metres": (0, MAX_METRES),
}

#: The same for the fields in a trail's report.
TRAIL_LIMITS = SENSOR_LIMITS | dict.fromkeys(("bias_metres", "height_metres"), (0, MAX_METRES))

#: The same for all fields. A trail corrects its ranges before it reports them.
ALL_SENSOR_LIMITS = TRAIL_LIMITS | {"range_scale": (0.5, 2), "range_offset": (-1000, 1000)}


class _Unstated(float):
    """A default, as opposed to the same number that a user has stated."""


_NO_BIAS = _Unstated(0)


@dataclasses.dataclass(frozen=True)
class Sensor:
    """The noise of a robot's measurements, as standard deviations along or about one axis.

    Parameters
    ----------
    metres, range_share
        A point at the distance d errs by ``metres + range_share * d`` along the ray. So does a
        trail's range.
    across_metres, bearing_degrees
        It errs by `across_metres`, plus the angle `bearing_degrees`, across the ray.
        `across_metres` defaults to `metres`.
    max_range
        The greatest distance at which the sensor sees, in metres; None for no limit.
    orientation_degrees, up_degrees, position_metres
        The noise of a seen orientation, of `Sightings.up`, and of a position.
    bias_metres, height_metres
        Only for trails: the unknown, constant offset of a pair's ranges, and the noise of a height.
        A trail allows for 0.5 m if this is unstated, and `metres` and `range_share` are default.
    range_scale, range_offset
        Only for trails: a known error, which `Trail.add_range` removes. At the distance d, the
        radio reads ``range_scale * d + range_offset`` metres.

    Raises
    ------
    InvalidInput
        For a negative noise, or a number that is not finite or out of range.
    """

    metres: float = 0.05
    range_share: float = 0.01
    across_metres: float | None = None
    bearing_degrees: float = 0.6
    max_range: float | None = None
    orientation_degrees: float = 2.0
    up_degrees: float = 1.0
    position_metres: float = 2.0
    bias_metres: float = _NO_BIAS
    height_metres: float = 0.1
    range_scale: float = 1.0
    range_offset: float = 0.0

    def __post_init__(self) -> None:
        if self.across_metres is None:
            object.__setattr__(self, "across_metres", self.metres)
        for name, (least, most) in ALL_SENSOR_LIMITS.items():
            value = getattr(self, name)
            if not isinstance(value, _Unstated) and (name != "max_range" or value is not None):
                object.__setattr__(self, name, check_range(name, value, least, most))


def allow_offset(sensor: Sensor) -> Sensor:
    """Give a sensor that says nothing about its ranges the offset of uncalibrated radios."""
    is_default = (sensor.metres, sensor.range_share) == (Sensor.metres, Sensor.range_share)
    is_unstated = is_default and isinstance(sensor.bias_metres, _Unstated)
    return dataclasses.replace(sensor, bias_metres=USUAL_BIAS) if is_unstated else sensor


@dataclasses.dataclass(frozen=True, init=False, eq=False)
class Sightings(CustomEvidence):
    """One robot's evidence for a map: what it sees at one instant, in its own frame and in metres.

    Parameters
    ----------
    seen
        At most 64 points (x, y, z), by an agent's number or a landmark's name. Either can have a
        whole pose instead: a SciPy `RigidTransform` from its frame into this robot's.
    sensor
        The noise of these measurements; ``Sensor()`` by default.
    up
        The direction against gravity, if the robot knows it. It passes (0, 0, 1) on a flat floor.
    position
        The robot's place in a right-handed frame that all users share, such as east, north and up
        from GPS. If the robots state `up`, that frame's z must point up.
    extra_metres
        Further noise of single sightings, by their keys. A sighting that odometry has carried
        forward needs some.

    Raises
    ------
    InvalidInput
        For too many sightings, or a bad key, point or option. The message names it.
    """

    seen: Mapping[Key, "FloatArray | RigidTransform"]
    sensor: Sensor
    up: FloatArray | None
    position: FloatArray | None
    extra_metres: Mapping[Key, float]

    def __init__(
        self,
        seen: Mapping[Any, "npt.ArrayLike | RigidTransform"],
        sensor: Sensor | None = None,
        up: npt.ArrayLike | None = None,
        position: npt.ArrayLike | None = None,
        extra_metres: Mapping[Any, float] | None = None,
    ) -> None:
        sensor = Sensor() if sensor is None else sensor
        if not isinstance(sensor, Sensor):
            raise InvalidInput(f"sensor must be a Sensor, not {type(sensor).__name__}")
        seen = {
            key: _check_sighting(key, value) for key, value in _check_keys("seen", seen).items()
        }
        extra = _check_keys("extra_metres", {} if extra_metres is None else extra_metres)
        for key, metres in extra.items():
            if key not in seen:
                raise InvalidInput(f"extra_metres has {name_key(key)}, which is not seen")
            extra[key] = check_range(f"extra_metres of {name_key(key)}", metres, 0, MAX_METRES)
        if up is not None:
            up = _check_point("up", up, np.inf)
            if not up.any():
                raise InvalidInput(f"up must have a length above zero, not {up.tolist()}")
        if position is not None:
            position = _check_point("position", position, MAX_POSITION_METRES)
        vars(self).update(seen=seen, sensor=sensor, up=up, position=position, extra_metres=extra)


def name_key(key: Key) -> str:
    """Name an agent or a landmark in a message."""
    return f"landmark {key!r}" if isinstance(key, str) else f"agent {key}"


def _check_keys(name: str, table: object) -> dict[Key, Any]:
    if not isinstance(table, Mapping):
        raise InvalidInput(
            f"{name} must be a dict by agents' numbers and landmarks' names, "
            f"not {reprlib.repr(table)}"
        )
    if len(table) > MAX_SIGHTINGS:
        raise InvalidInput(f"{name} must have at most {MAX_SIGHTINGS} entries, not {len(table)}")
    checked: dict[Key, Any] = {}
    for key, value in table.items():
        if isinstance(key, str):
            key = normalise_label(key)
        else:
            key = checks.integer(f"an agent in {name}", key, 0, MAX_AGENTS - 1)
        if key in checked:
            raise InvalidInput(f"{name} has two spellings of {name_key(key)}")
        checked[key] = value
    return checked


def _check_sighting(key: Key, value: Any) -> "FloatArray | RigidTransform":
    name = f"the sighting of {name_key(key)}"
    if isinstance(value, int | float | np.number):
        raise InvalidInput(f"{name} must be x, y and z; give ranges to a tmesh.Trail instead")
    if not hasattr(value, "as_components"):  # robots that see only points need not load SciPy
        return _check_point(name, value, MAX_METRES)
    if not value.single:
        raise InvalidInput(f"{name} must be a single pose, not a stack of {len(value)}")
    _check_point(name, checks.reals(name, value.as_matrix())[:3, 3], MAX_METRES)
    return value


def _check_point(name: str, value: object, most: float) -> FloatArray:
    point = checks.reals(name, value).copy()
    if point.shape != (3,):
        raise InvalidInput(f"{name} must be x, y and z, not of shape {point.shape}")
    if max(map(abs, point.tolist())) > most:
        raise InvalidInput(f"{name} must lie within ±{most:,} metres, not at {point.tolist()}")
    point.flags.writeable = False
    return point


def check_range(name: str, value: object, least: float, most: float) -> float:
    """Return a real number from `least` to `most` as a float, or raise `InvalidInput`."""
    number = checks.real(name, value)
    if not least <= number <= most:
        raise InvalidInput(f"{name} must be from {least:.3g} to {most:,}, not {number:g}")
    return number
