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
    """Measure how reliably and fast 64 agents of the protocol rounds decide under attack.

    Each scenario runs 50 times on four meshes, in a fast model without messages. Scenarios on the
    random geometric mesh also run --seeds times with every message simulated. Each of these seeds
    adds about five minutes on one processor core.

    build/swarms.jsonl keeps finished runs, so repeating the command resumes it.
    """
    from tmesh_lab.legacy.experiments.swarms import RUNS, report

    check_outputs(json_path)
    with resumable(RUNS):
        write_json(json_path, report(seeds))
