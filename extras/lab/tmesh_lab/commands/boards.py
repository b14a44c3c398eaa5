"""`tmesh measure boards`: size and speed of each board's design."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import Seeds
from tmesh.cli.outputs import check_files


def boards(
    name: Annotated[
        str | None,
        typer.Argument(metavar="[BOARD]", help="Build and measure this board before printing."),
    ] = None,
    root: Annotated[Path, typer.Option(help="Folder for the build files of all boards.")] = Path(
        "build/boards"
    ),
    file: Annotated[
        Path, typer.Option(help="JSON file with the measurements of each board and commit.")
    ] = Path("docs/boards.json"),
    seeds: Seeds = 5,
) -> None:
    """Print size and speed of each board's design, and their changes between commits."""
    from tmesh_lab.fpga.figures import update

    check_files({"--file": file})
    update(file, name, root, seeds)
