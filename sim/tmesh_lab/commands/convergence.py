"""`tmesh measure convergence`: a search for matrices on which the eigensolver is slow."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def convergence(
    n: Annotated[int, typer.Option(help="Size of the n×n matrices: 2, 4 or 8.")] = 4,
    f: Annotated[
        int, typer.Option(min=4, max=16, help="Fraction bits of the fixed-point format.")
    ] = 16,
    cases: Annotated[
        int, typer.Option(min=1, help="Random matrices for each pattern of eigenvalues.")
    ] = 100_000,
    generations: Annotated[int, typer.Option(min=0, help="Rounds of the search.")] = 25,
    arithmetic: Annotated[int, typer.Option(help="Version of the solver: 1 or 2.")] = 1,
    gateware: Annotated[
        bool,
        typer.Option(
            "--gateware", help="Also compare the gateware with its model on the worst matrices."
        ),
    ] = False,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Search for matrices that the eigensolver is slow on.

    With --n 8, the search takes a quarter of an hour.
    """
    from tmesh_lab.experiments.convergence import report

    check_outputs(json_path)
    write_json(
        json_path, report(n, f, cases, generations, seed, gateware=gateware, arithmetic=arithmetic)
    )
