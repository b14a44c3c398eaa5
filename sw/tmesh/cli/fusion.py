"""`tmesh measure fusion`: accuracy and cost of fusing evidence."""

import functools
from collections.abc import Callable, Iterable
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.errors import InvalidInput


def fusion(
    table: Annotated[
        str, typer.Argument(help="The table: frames, warnings, honest, attitude or cost.")
    ] = "frames",
    runs: Annotated[
        int, typer.Option(min=1, help="Runs for each row of the table, each with another seed.")
    ] = 40,
    seed: Seed = 0,
    gtsam: Annotated[
        bool, typer.Option("--gtsam", help="Add GTSAM's robust solver to the table frames.")
    ] = False,
    json_path: JsonPath = None,
) -> None:
    """Measure the accuracy and cost of fusion, and compare it with standard estimators.

    These are least squares, SciPy's mean of rotations, and GTSAM's robust solver.
    """
    from tmesh import checks
    from tmesh.experiments import fusion as experiments

    tables: dict[str, Callable[[range], Iterable[experiments.Row]]] = {
        "frames": functools.partial(experiments.measure_frames, with_gtsam=gtsam),
        "warnings": experiments.measure_warnings,
        "honest": experiments.measure_honest,
        "attitude": experiments.measure_attitude,
        "cost": experiments.measure_cost,
    }
    measure_rows = tables[checks.choice("table", table, list(tables))]
    if gtsam and table != "frames":
        raise InvalidInput(f"--gtsam applies to the table frames, not {table}")
    check_outputs(json_path)
    rows: list[experiments.Row] = []
    for row in measure_rows(range(seed, seed + runs)):
        if not rows:
            _print_cells(row.keys())
            print("|---|" + "--:|" * (len(row) - 1))
        _print_cells(row.values())
        rows.append(row)
    write_json(json_path, rows)


def _print_cells(cells: Iterable[str | int | float]) -> None:
    formats = {str: "", int: ",", float: ".3f"}
    print("|", " | ".join(format(cell, formats[type(cell)]) for cell in cells), "|", flush=True)
