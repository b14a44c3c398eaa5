"""`tmesh measure map`: accuracy and cost of maps."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.support.errors import InvalidInput
from tmesh_lab.commands.fusion import print_tables

_SIMULATED, _PUBLIC = (
    ("honest", "colluders", "backing", "probing", "steps", "speed", "floods", "cost"),
    ("scans", "graphs", "ablations"),
)


def map(
    table: Annotated[str, typer.Argument(help=f"The table: {', '.join(_SIMULATED + _PUBLIC)}.")],
    data: Annotated[
        Path | None,
        typer.Option(help="The folder of the public data, for scans, graphs and ablations."),
    ] = None,
    runs: Annotated[
        int, typer.Option(min=1, help="Runs for each row of the table, each with another seed.")
    ] = 30,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure the accuracy, speed and memory of maps. Most tables compare them with GTSAM."""
    from tmesh.support import checks
    from tmesh_lab.experiments import maps, public_maps
    from tmesh_lab.legacy.experiments import map_ablations, map_floods, map_tables

    checks.choice("table", table, _SIMULATED + _PUBLIC)
    if (table in _PUBLIC) != (data is not None):
        raise InvalidInput(
            "--data must name a folder for the tables scans, graphs and ablations, and no other"
        )
    check_outputs(json_path)
    modules = {"ablations": map_ablations, "floods": map_floods}
    modules |= dict.fromkeys(("probing", "steps", "cost", "speed", "graphs"), map_tables)
    measure_rows = getattr(modules.get(table, public_maps if data else maps), f"measure_{table}")
    write_json(json_path, print_tables(measure_rows(data or range(seed, seed + runs))))
