"""`tmesh measure accuracy`: compares the core's numerical errors with their error bounds."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def accuracy(
    cases: Annotated[
        int, typer.Option(min=1, help="Number of test inputs for each operation.")
    ] = 1_000_000,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure the core's numerical errors, and compare them with their error bounds."""
    from tmesh_lab.experiments.accuracy import report

    check_outputs(json_path)
    write_json(json_path, report(cases, seed))
