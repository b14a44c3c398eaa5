"""`tmesh measure trail`: accuracy and cost of the kind *trail*."""

import pkgutil
from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json
from tmesh.support.errors import InvalidInput
from tmesh_lab.commands.fusion import print_tables

#: The module of `tmesh_lab` that measures each table.
_TABLES = {
    **dict.fromkeys(("tracking", "recorded"), "experiments.trails.tracking"),
    **dict.fromkeys(("lies", "hard"), "experiments.trails.accuracy"),
    "speed": "experiments.trails.speed",
}

#: These columns nearly repeat others, so only `--json` has them.
_HIDDEN = "runs with a pose off", "mean tick, ms"


def trail(
    table: Annotated[str, typer.Argument(help=f"The table: {', '.join(_TABLES)}.")],
    seeds: Annotated[
        int, typer.Option(min=1, help="Runs for each simulated row. From 64 drones on, fewer.")
    ] = 30,
    first_seed: Annotated[int, typer.Option(min=0, help="The seed of a row's first run.")] = 0,
    only: Annotated[
        str, typer.Option(help="Measure only the rows whose name matches this regular expression.")
    ] = "",
    data: Annotated[
        Path | None,
        typer.Option(help="The folder with turku-tracks, turku-ranges and uwb-robots."),
    ] = None,
    mrclam: Annotated[Path | None, typer.Option(help="The folder of run 6 of MRCLAM.")] = None,
    json_path: JsonPath = None,
    picture: Annotated[
        Path | None, typer.Option(help="Draw the errors of the table tracking against its levels.")
    ] = None,
) -> None:
    """Measure the accuracy and speed of trails, beside an EKF, a smoother, GTSAM and C."""
    from tmesh.support import checks
    from tmesh_lab.experiments.trails.cases import Plan

    module = _TABLES[checks.choice("table", table, list(_TABLES))]
    check_outputs(json_path, picture)
    if picture and table != "tracking":
        raise InvalidInput("--picture: only the table tracking has one")
    measure_rows = pkgutil.resolve_name(f"tmesh_lab.{module}:measure_{table}")
    plan = Plan(range(first_seed, first_seed + seeds), only, data, mrclam, picture)
    write_json(json_path, print_tables(measure_rows(plan), _HIDDEN))
