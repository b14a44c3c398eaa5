"""`tmesh measure swarms`: 64 agents on four meshes, against Byzantine agents."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, resumable, write_json


def swarms(
    seeds: Annotated[
        int,
        typer.Option(
            min=1, help="Runs that simulate every message, for each combination of settings."
        ),
    ] = 5,
    json_path: JsonPath = Path("build/swarms.json"),
) -> None:
    """Measure 64 agents on four meshes against the strongest kinds of Byzantine agents.

    build/swarms.jsonl keeps finished runs, so repeating the command resumes it. Each seed takes
    about five minutes of a processor core.
    """
    from tmesh.experiments.swarms import RUNS, report

    check_outputs(json_path)
    with resumable(RUNS):
        write_json(json_path, report(seeds))
