"""`tmesh measure reality`: the same decisions in simulation and on real nodes."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def reality(
    decisions: Annotated[
        int, typer.Option(min=1, help="Decisions for each row of the table.")
    ] = 50,
    json_path: JsonPath = Path("build/reality.json"),
) -> None:
    """Time the same decisions of the protocol rounds in simulation and on real nodes."""
    from tmesh_lab.legacy.experiments.reality import report

    check_outputs(json_path)
    write_json(json_path, report(decisions))
