"""`tmesh measure map`: the accuracy of maps."""

import pkgutil
from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.support.errors import InvalidInput
from tmesh_lab.commands.fusion import print_tables

#: The module of `tmesh_lab` that measures each table.
_TABLES = {
    **dict.fromkeys(("honest", "colluders", "backing"), "experiments.poses.maps"),
    "scans": "experiments.poses.public_maps",
}


def map(
    table: Annotated[str, typer.Argument(help=f"The table: {', '.join(_TABLES)}.")],
    data: Annotated[
        Path | None,
        typer.Option(help="The folder of the public data, for scans."),
    ] = None,
    runs: Annotated[
        int, typer.Option(min=1, help="Runs for each row of the table, each with another seed.")
    ] = 30,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure the accuracy of maps, beside GTSAM."""
    from tmesh.support import checks

    checks.choice("table", table, list(_TABLES))
    if (table == "scans") != (data is not None):
        raise InvalidInput("--data must name a folder for the table scans, and no other")
    check_outputs(json_path)
    measure_rows = pkgutil.resolve_name(f"tmesh_lab.{_TABLES[table]}:measure_{table}")
    write_json(json_path, print_tables(measure_rows(data or range(seed, seed + runs))))
