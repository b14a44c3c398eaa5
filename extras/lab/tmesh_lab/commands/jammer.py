"""`tmesh measure jammer`: the dynamic range of the exported eigensolvers."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def jammer(
    scenes: Annotated[
        int, typer.Option(min=1, max=10_000, help="Random scenes for each level of the jammer.")
    ] = 1000,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure how far below a jammer each eigensolver still finds a source."""
    from tmesh_lab.experiments.dynamic_range import report

    check_outputs(json_path)
    write_json(json_path, report(scenes, seed))
