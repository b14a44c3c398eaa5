"""`tmesh measure convergence`: a search for matrices on which the eigensolver is slow."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.support import checks


def convergence(
    n: Annotated[int, typer.Option(help="Size of the n×n matrices: 2 or 4.")] = 4,
    f: Annotated[
        int, typer.Option(min=4, max=24, help="Fraction bits; more than 16 only with --sizes.")
    ] = 16,
    cases: Annotated[
        int, typer.Option(min=1, help="Random matrices for each pattern of eigenvalues.")
    ] = 100_000,
    generations: Annotated[int, typer.Option(min=0, help="Rounds of the search.")] = 25,
    gateware: Annotated[
        bool,
        typer.Option(
            "--gateware", help="Also compare the gateware with its model on the worst matrices."
        ),
    ] = False,
    seed: Seed = 0,
    json_path: JsonPath = None,
    sizes: Annotated[
        bool,
        typer.Option(
            "--sizes", help="Search each size of tensor-jacobi and parallel-jacobi instead."
        ),
    ] = False,
) -> None:
    """Search for matrices that the eigensolver is slow on."""
    from tmesh_lab.experiments import sized_convergence
    from tmesh_lab.experiments.convergence import report

    check_outputs(json_path)
    if sizes:
        write_json(json_path, sized_convergence.report(f, cases, generations, seed))
        return
    checks.integer("f", f, least=4, most=16)
    write_json(json_path, report(n, f, cases, generations, seed, gateware=gateware))
