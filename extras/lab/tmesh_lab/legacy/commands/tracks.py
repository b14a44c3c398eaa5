"""`tmesh measure tracks`: a stream of maps of robots that follow recorded tracks."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def tracks(
    file: Annotated[Path, typer.Argument(help="The tracks: a PyFG file, compressed with gzip.")],
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure a stream's error against motion capture, with simulated sightings and radio."""
    from tmesh_lab.legacy.experiments.tracks import report

    check_outputs(json_path)
    write_json(json_path, report(file, seed))
