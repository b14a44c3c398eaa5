"""The options that `tmesh fuse` and `tmesh ros` take for trails."""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

import tmesh
from tmesh.cli.sighting_options import parse_fields

if TYPE_CHECKING:
    from tmesh.fusion import Drift

DriftFields = Annotated[
    list[str] | None,
    typer.Option(
        metavar="NAME=NUMBER",
        help="For trails: the odometry's error, by the fields of tmesh.Drift, such as "
        "metres=0.05,degrees=3,scale=0.1.",
    ),
]
AnchorsPath = Annotated[
    Path | None,
    typer.Option(
        help="For trails: a table of surveyed radios or tags, with the columns id,x,y,z in the "
        "shared frame."
    ),
]
Antenna = Annotated[
    str | None,
    typer.Option(
        metavar="X,Y,Z",
        help="For trails: where ranges start, in the body's frame. Default: where TF puts the "
        "ranges' frame, or else 0,0,0.",
    ),
]
RangeFields = Annotated[
    list[str] | None,
    typer.Option(
        metavar="ROLE=FIELD",
        help="Where a custom message has its peer, range and own radio, and their unit, such as "
        "peer=nodes.id,range=nodes.dis,radio=id,unit=mm. Default: the usual names of fields.",
    ),
]
MessagePaths = Annotated[
    list[Path] | None,
    typer.Option(help="A .msg file, or a folder of them, that defines a custom message."),
]


def parse_drift(values: list[str] | None) -> "Drift | None":
    """Build the drift that the options `--drift` describe, or None without any."""
    return parse_fields("--drift", values, tmesh.Drift) if values else None
