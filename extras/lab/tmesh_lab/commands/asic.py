"""`tmesh measure asic`: area, clock and energy of designs in an open 130 nm process."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support.errors import InvalidInput


def asic(
    blocks: Annotated[
        list[str] | None,
        typer.Argument(
            help="Tensor engines or blocks to measure, such as ulx3s-25f-tensor or 'cordic f=16'. "
            "Default: a built-in selection of blocks."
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
    glitches: Annotated[
        bool, typer.Option("--glitches", help="Also measure each block's energy with cell delays.")
    ] = False,
    routed: Annotated[
        bool,
        typer.Option(
            "--routed",
            help="Lay out the manual's designs instead, or the named ones of them, for hours. "
            "Compare the step with C.",
        ),
    ] = False,
    margins: Annotated[
        bool,
        typer.Option(
            "--margins",
            help="With --routed, lay out the signed-off blocks: with IHP's margins and rule check.",
        ),
    ] = False,
) -> None:
    """Measure the area, clock rate and energy of designs in SG13G2, an open 130 nm ASIC process.

    Each design is synthesised, placed and simulated. A netlist without a memory macro is also
    formally checked against its source. An engine takes half an hour.
    A block's area counts its cells and macros. An operation of relax is one row in one lane.
    Set the environment variable PDK_ROOT to a checkout of IHP-Open-PDK.
    """
    from tmesh_lab.asic.report import BLOCKS, layouts, report

    if margins and not routed:
        raise InvalidInput("--margins needs --routed")
    if routed:
        if layout or picture or glitches:
            raise InvalidInput("--routed takes neither --layout, --picture nor --glitches")
        from tmesh_lab.experiments.layouts import report_layouts

        check_outputs(json_path)
        write_json(json_path, report_layouts(blocks or (), margins))
        return
    if layout is not None:
        if picture:
            raise InvalidInput("--layout places no cells, so it cannot draw a --picture")
        print(*layouts(blocks or BLOCKS, layout), sep="\n")
        return
    check_outputs(json_path, picture)
    write_json(json_path, report(blocks or BLOCKS, picture, proves=proof, glitches=glitches))
