"""`tmesh measure timing`: clock rates of routed designs."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import check_outputs


def timing(
    only: Annotated[
        str, typer.Option(help="Route only the designs whose name or FPGA contains this text.")
    ] = "",
    seeds: Annotated[
        int,
        typer.Option(
            min=0, help="Routing runs per design, each with another seed; 0 only prints the report."
        ),
    ] = 5,
    missing: Annotated[
        bool, typer.Option("--missing", help="Route only the designs that the report lacks.")
    ] = False,
    report: Annotated[Path, typer.Option(help="JSON file of results to update.")] = Path(
        "extras/lab/tmesh_lab/legacy/experiments/routed.json"
    ),
    picture: Annotated[Path, typer.Option(help="Picture to write.")] = Path("build/routed.svg"),
) -> None:
    """Place and route the engine and the eigensolver for ECP5 FPGAs, and print their clock rates.

    Routing all designs takes hours. Each design's figures are saved as soon as it is routed.
    """
    from tmesh_lab.legacy.experiments.timing import update

    check_outputs(report, picture)
    update(report, picture, only, seeds, missing=missing)
