"""The options that the advice of `tmesh fuse` tries for a map with missing poses."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from scipy.spatial.transform import RigidTransform

from tmesh.formats import EvidenceTable, ReadOptions
from tmesh_robots.poses.maps.sightings import SENSOR_LIMITS, Sensor, Sightings

#: An orientation with more noise, in degrees, hardly fixes a link.
_VAGUE_DEGREES = 10

_ANGLE = ("orientation_degrees",)
_NOISE = ("metres", "range_share", "across_metres", "bearing_degrees", "up_degrees", *_ANGLE)

#: The factors to try on the fields of a sensor, the likeliest first.
_SCALINGS = [
    *((3, _NOISE), (0.1, _ANGLE), (10, _NOISE), (0.1, _NOISE)),
    *((0.3, _ANGLE), (0.3, _NOISE), (5, _ANGLE), (100, _ANGLE), (100, _NOISE)),
]


def vary_sightings(
    questions: Sequence[EvidenceTable], options: ReadOptions
) -> Iterator[tuple[str, ReadOptions]]:
    """Implement `KindView.vary_options`."""
    views = [e for q in questions for e in q.evidence if isinstance(e, Sightings)]
    has_poses = any(isinstance(p, RigidTransform) for v in views for p in v.seen.values())
    stated, instead = views[0].sensor, " instead of yours" if options.sensor else ""

    def scale(factor: float, names: Sequence[str]) -> tuple[str, ReadOptions]:
        sensor = _scale_noise(stated, names, factor)
        words = f"--sensor {_format_sensor(sensor)}{instead} if that is the true noise"
        return words, replace(options, sensor=sensor)

    if has_poses and stated.orientation_degrees > _VAGUE_DEGREES:
        yield scale(Sensor.orientation_degrees / stated.orientation_degrees, _ANGLE)
    if options.up is None and any(view.up is None for view in views):
        yield "--up 0,0,1 if all observers are level", replace(options, up=(0, 0, 1))
    yield from (scale(*each) for each in _SCALINGS if has_poses or each[1] != _ANGLE)


def _scale_noise(sensor: Sensor, names: Sequence[str], factor: float) -> Sensor:
    """Multiply fields of a sensor, and round all noise to the digits that the advice prints."""
    fields = {name: getattr(sensor, name) * (factor if name in names else 1) for name in _NOISE}
    rounded = {name: min(float(f"{x:.3g}"), SENSOR_LIMITS[name][1]) for name, x in fields.items()}
    return replace(sensor, **rounded)


def _format_sensor(sensor: Sensor) -> str:
    """Write the value of ``--sensor`` that gives exactly `sensor`."""
    defaults = vars(Sensor(across_metres=sensor.metres)) | {"metres": None}
    fields = {name: value for name, value in vars(sensor).items() if value != defaults[name]}
    return ",".join(f"{name}={value!r}".removesuffix(".0") for name, value in fields.items())
