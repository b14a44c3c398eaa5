"""The options with which the commands of a node describe sightings."""

import dataclasses
from typing import TYPE_CHECKING, Annotated, Any

import typer

import tmesh
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh.fusion import Drift, Sensor


SensorFields = Annotated[
    list[str] | None,
    typer.Option(
        metavar="NAME=NUMBER",
        help="For a map or trails: the noise, by the fields of tmesh.Sensor, such as "
        "metres=0.1,bearing_degrees=2.",
    ),
]
Up = Annotated[
    str | None,
    typer.Option(
        metavar="X,Y,Z",
        help="For a map: the direction against gravity in the observer's frame, such as 0,0,1.",
    ),
]


def parse_view_options(
    sensor: list[str] | None, up: str | None, position: str | None
) -> dict[str, Any]:
    """Parse the given options among `--sensor`, `--up` and `--position`, for `tmesh.Sightings`."""
    options = {
        "sensor": parse_sensor(sensor),
        "up": parse_vector("--up", up),
        "position": parse_vector("--position", position),
    }
    return {name: value for name, value in options.items() if value is not None}


def parse_sensor(values: list[str] | None) -> "Sensor | None":
    """Build the sensor that the options `--sensor` describe, or None without any."""
    return parse_fields("--sensor", values, tmesh.Sensor) if values else None


def parse_fields[Noise: ("Sensor", "Drift")](
    option: str, values: list[str], record: type[Noise]
) -> Noise | None:
    """Build a record of noise from an option's NAME=NUMBER pairs."""
    names = [field.name for field in dataclasses.fields(record)]
    fields: dict[str, float] = {}
    for pair in (pair for value in values for pair in value.split(",")):
        name, _, number = map(str.strip, pair.partition("="))
        if name not in names or name in fields:
            listed = ", ".join(names)
            raise InvalidInput(f"{option} takes each of {listed} at most once, not {pair!r}")
        try:
            fields[name] = float(number)
        except ValueError:
            raise InvalidInput(f"{option} takes NAME=NUMBER, not {pair!r}") from None
    return record(**fields) if fields else None


def parse_vector(option: str, text: str | None) -> list[float] | None:
    """Parse the three numbers of an option such as `--up`, or return None without the option."""
    if text is None:
        return None
    try:
        x, y, z = map(float, text.split(","))
    except ValueError:
        raise InvalidInput(f"{option} takes X,Y,Z, not {text!r}") from None
    return [x, y, z]
