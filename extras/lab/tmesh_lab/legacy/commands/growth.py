"""`tmesh measure growth`: the time that gossip takes on the core as swarms grow."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def growth(
    seed: Seed = 0,
    picture: Annotated[Path, typer.Option(help="Picture to write.")] = Path("build/growth.svg"),
    json_path: JsonPath = None,
) -> None:
    """Measure how the core's gossip scales with the numbers of agents, operations and lanes."""
    from tmesh_lab.legacy.experiments.growth import report

    check_outputs(picture, json_path)
    write_json(json_path, report(seed, picture))
