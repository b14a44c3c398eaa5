"""`tmesh check oracles`: the baseline protocols against figures from theory and papers."""

import typer


def oracles() -> None:
    """Compare each other protocol with a figure from its theory or its paper.

    The status is 1 if a known figure is outside of the interval.
    """
    from tmesh.experiments.oracles import HEAD, ORACLES, measured, row

    typer.echo(HEAD)
    failed = False
    for oracle in ORACLES:
        result = measured(oracle)
        typer.echo(row(result))
        failed |= not result.holds
    raise typer.Exit(int(failed))
