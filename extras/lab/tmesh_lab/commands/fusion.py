"""`tmesh measure fusion`: accuracy and cost of fusing evidence."""

import functools
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh_lab.experiments.fusion import Row


def fusion(
    table: Annotated[
        str,
        typer.Argument(
            help="The table: lies, colluders, wide, scale, graphs, team or transaction."
        ),
    ] = "lies",
    runs: Annotated[
        int, typer.Option(min=1, help="Runs for each row of the table, each with another seed.")
    ] = 40,
    seed: Seed = 0,
    gtsam: Annotated[
        bool, typer.Option("--gtsam", help="Add GTSAM's robust solver to lies or graphs.")
    ] = False,
    json_path: JsonPath = None,
    graph: Annotated[
        list[Path] | None,
        typer.Option(help="A real graph: a .mat, an .npz, or a folder of CSV or .npz files."),
    ] = None,
    picture: Annotated[
        Path | None,
        typer.Option(help="Draw the table scale, or a mesh of colluders, to this file."),
    ] = None,
    brief: Annotated[
        bool,
        typer.Option(
            "--brief",
            help="Save time: scale lacks COLMAP and the mesh of a million agents.",
        ),
    ] = False,
) -> None:
    """Measure the accuracy and cost of fusion, and compare it with standard estimators.

    These are least squares, SciPy's mean of rotations, and the solvers of Theia, COLMAP and GTSAM.
    """
    from tmesh.support import checks
    from tmesh.support.compiled import stop_interpreting
    from tmesh_lab.experiments import colluder_tables, frame_tables, lie_tables, wide_tables
    from tmesh_lab.experiments.team_speed import measure_team
    from tmesh_lab.experiments.transaction_speed import measure_transaction

    tables: dict[str, Callable[[range], Iterable[Row]]] = {
        "lies": functools.partial(lie_tables.measure_lies, with_gtsam=gtsam),
        "graphs": lambda seeds: frame_tables.measure_graphs(seeds, graph or (), gtsam),
        "colluders": colluder_tables.measure_colluders,
        "wide": wide_tables.measure_wide,
        "scale": functools.partial(wide_tables.measure_scale, is_brief=brief),
        "team": measure_team,
        "transaction": measure_transaction,
    }
    measure_rows = tables[checks.choice("table", table, list(tables))]
    if gtsam and table not in ("lies", "graphs"):
        raise InvalidInput(f"--gtsam applies to the tables lies and graphs, not {table}")
    if brief and table != "scale":
        raise InvalidInput(f"--brief applies to the table scale, not {table}")
    if bool(graph) != (table == "graphs"):
        raise InvalidInput("--graph must name a graph for the table graphs, and no other")
    if picture and table not in ("scale", "colluders"):
        raise InvalidInput(f"--picture draws the table scale or colluders, not {table}")
    check_outputs(json_path, picture)
    stop_interpreting()
    hidden = wide_tables.SCALE_DETAILS if table == "scale" else ()
    rows = print_tables(measure_rows(range(seed, seed + runs)), hidden)
    write_json(json_path, rows)
    if picture and table == "colluders":
        colluder_tables.draw_parts(seed, picture)
    elif picture:
        wide_tables.draw_scale(rows, picture)


def print_tables(rows: Iterable["Row"], hidden: Collection[str] = ()) -> list["Row"]:
    """Print each row as it comes, without the `hidden` columns, and return all rows whole.

    A row with other titles starts a new table.
    """
    printed: list[Row] = []
    for row in rows:
        titles = [title for title in row if title not in hidden]
        if not printed or row.keys() != printed[-1].keys():
            print(end="\n" if printed else "")
            _print_cells(titles)
            print("|---|" + "--:|" * (len(titles) - 1))
        _print_cells(row[title] for title in titles)
        printed.append(row)
    return printed


def _print_cells(cells: Iterable[str | int | float]) -> None:
    print("|", " | ".join(map(_format_cell, cells)), "|", flush=True)


def _format_cell(cell: str | int | float) -> str:
    """Give a float three significant digits, but at most three decimals."""
    if not isinstance(cell, float):
        return f"{cell:,}" if isinstance(cell, int) else cell
    decimals = sum(abs(cell) < limit for limit in (0.9995, 9.995, 99.95))
    return f"{cell:,.{decimals}f}"
