"""`tmesh check oracles`: the baseline protocols against figures from theory and papers."""

import typer


def oracles() -> None:
    """Check each baseline protocol against a known figure from its theory or its paper.

    The exit status is 1 if a known figure lies outside the measured confidence interval.
    """
    from tmesh_lab.experiments.oracles import HEAD, ORACLES, measured, row

    typer.echo(HEAD)
    failed = False
    for oracle in ORACLES:
        result = measured(oracle)
        typer.echo(row(result))
        failed |= not result.holds
    raise typer.Exit(int(failed))
