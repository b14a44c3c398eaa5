"""`tmesh measure asic`: area, clock and energy of blocks in an open 130 nm process."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def asic(
    blocks: Annotated[
        list[str] | None,
        typer.Argument(
            help="Blocks to measure, such as 'cordic f=16'. Default: a built-in selection."
        ),
    ] = None,
    layout: Annotated[
        Path | None,
        typer.Option(help="Write the blocks for LibreLane to this folder, and measure nothing."),
    ] = None,
    picture: Annotated[
        Path | None, typer.Option(help="Draw the placed cells of the first block to this file.")
    ] = None,
    proof: Annotated[
        bool, typer.Option(help="Prove each netlist equal to its source, for up to 20 minutes.")
    ] = True,
    json_path: JsonPath = Path("build/asic.json"),
) -> None:
    """Measure the area, clock rate and energy of blocks in SG13G2, an open 130 nm ASIC process.

    Each block is synthesised and placed, and its netlist is formally checked against its source.
    Areas count the cells, not the placed block. An operation of relax is one row in one lane.
    Set the environment variable PDK_ROOT to a checkout of IHP-Open-PDK.
    """
    from tmesh_hw.asic.report import BLOCKS, layouts, report

    if layout is not None:
        print(*layouts(blocks or BLOCKS, layout), sep="\n")
        return
    check_outputs(json_path, picture)
    write_json(json_path, report(blocks or BLOCKS, picture, proves=proof))
