"""`tmesh bitstream`: a bitstream for a board."""

import dataclasses
from pathlib import Path
from typing import Annotated

import typer


def bitstream(
    name: Annotated[
        str,
        typer.Argument(metavar="BOARD", help="icebreaker, ulx3s-25f, ulx3s-85f, ulx3s-85f-gossip"),
    ],
    root: Annotated[Path, typer.Option(help="Folder of all builds.")] = Path("build/boards"),
    seed: Annotated[
        int | None, typer.Option(min=1, help="Seed of the placement. Default: the board's.")
    ] = None,
) -> None:
    """Build the bitstream of a board. Missed timing is an error."""
    from tmesh_hw.boards.board import board
    from tmesh_hw.boards.build import build, summary

    chosen = board(name)
    print(summary(build(dataclasses.replace(chosen, seed=seed or chosen.seed), root)))
