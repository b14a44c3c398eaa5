"""`tmesh measure boards`: size and speed of each board's design."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import Seeds, check_outputs


def boards(
    name: Annotated[
        str | None, typer.Argument(metavar="[BOARD]", help="A board to measure first.")
    ] = None,
    root: Annotated[Path, typer.Option(help="Folder of all builds.")] = Path("build/boards"),
    file: Annotated[Path, typer.Option(help="Figures of all commits.")] = Path("docs/boards.json"),
    seeds: Seeds = 5,
) -> None:
    """Print size and speed of each board's design, and their changes between commits."""
    from tmesh_hw.boards.figures import update

    check_outputs(file)
    update(file, name, root, seeds)
