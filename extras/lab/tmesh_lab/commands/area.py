"""`tmesh measure area`: FPGA cell counts before place and route."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support.errors import InvalidInput


def area(
    json_path: JsonPath = None,
    soc: Annotated[
        bool,
        typer.Option("--soc", help="Count the cells of the engines for Zynq and Kria instead."),
    ] = False,
    routed: Annotated[
        bool,
        typer.Option("--routed", help="Route the exported tensor blocks on an ECP5 instead."),
    ] = False,
    only: Annotated[
        str, typer.Option(help="With --routed: route only this form, such as 'tensor-jacobi n=3'.")
    ] = "",
    lanes: Annotated[
        bool,
        typer.Option(
            "--lanes", help="Count the cells of the step's lanes in an UltraScale+ instead."
        ),
    ] = False,
    formats: Annotated[
        bool,
        typer.Option("--formats", help="Count the step's cells and errors in each format instead."),
    ] = False,
) -> None:
    """Count the ECP5 cells of each named core configuration, before place and route."""
    from tmesh_lab.fpga import area, xilinx

    check_outputs(json_path)
    if only and not routed:
        raise InvalidInput("only: it needs --routed")
    if lanes:
        cell_counts = xilinx.report_lanes()
    elif formats:
        from tmesh_lab.fpga.formats import report

        cell_counts = report()
    elif routed:
        from tmesh_lab.fpga import routing

        cell_counts = routing.report(only)
    else:
        cell_counts = (xilinx if soc else area).report()
    write_json(json_path, cell_counts)
