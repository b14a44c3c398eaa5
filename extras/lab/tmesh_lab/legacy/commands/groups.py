"""`tmesh measure groups`: the cost of `tmesh fuse` for a file with many small questions."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json


def groups(
    rows: Annotated[int, typer.Option(min=10, help="Rows of the two smaller tables.")] = 20_000,
    json_path: JsonPath = None,
) -> None:
    """Measure the time and memory that `tmesh fuse` takes for rows in groups of ten."""
    from tmesh_lab.legacy.experiments.groups import report

    check_outputs(json_path)
    write_json(json_path, report(rows))
