"""`tmesh measure asic`: designs in an open 130 nm process, synthesised or laid out."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support.errors import InvalidInput


def asic(
    blocks: Annotated[
        list[str] | None,
        typer.Argument(
            help="Blocks to measure, such as 'cordic f=16', or the chip, sg13g2-tensor. "
            "Default: a built-in selection of blocks."
        ),
    ] = None,
    proof: Annotated[
        bool, typer.Option(help="Prove each block equal to its source, for up to 20 minutes.")
    ] = True,
    json_path: JsonPath = Path("build/asic.json"),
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
    """Count the cells of designs in SG13G2, an open 130 nm ASIC process, after synthesis.

    A block's netlist is also formally checked against its source. For clocks and energies, lay a
    design out. Set the environment variable PDK_ROOT to a checkout of IHP-Open-PDK.
    """
    if margins and not routed:
        raise InvalidInput("--margins needs --routed")
    check_outputs(json_path)
    if routed:
        from tmesh_lab.experiments.layouts import report_layouts

        write_json(json_path, report_layouts(blocks or (), margins))
    else:
        from tmesh_lab.experiments.cell_counts import BLOCKS, report_cells

        write_json(json_path, report_cells(blocks or BLOCKS, proves=proof))
