"""`tmesh measure timing`: clock rates of routed designs."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import check_outputs


def timing(
    only: Annotated[str, typer.Option(help="Part of a design and its device.")] = "",
    seeds: Annotated[int, typer.Option(min=0, help="Seeds of each; 0 only prints the report.")] = 5,
    missing: Annotated[
        bool, typer.Option("--missing", help="Leave out designs that are in the report.")
    ] = False,
    report: Annotated[Path, typer.Option(help="Figures to update.")] = Path(
        "sw/tmesh/experiments/routed.json"
    ),
    picture: Annotated[Path, typer.Option(help="Picture to write.")] = Path("docs/routed.svg"),
) -> None:
    """Place and route the engine and the eigensolver for ECP5 FPGAs, and print their clock rates.

    Routing all designs takes hours. Each design's figures are saved as soon as it is routed.
    """
    from tmesh_hw.synthesis.timing import update

    check_outputs(report, picture)
    update(report, picture, only, seeds, missing=missing)
