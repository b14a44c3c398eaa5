"""`tmesh doctor`: list the installed and the missing tools."""

from typing import Annotated

import typer

from tmesh.cli.consoles import console


def doctor(
    compile_kernels: Annotated[
        bool,
        typer.Option(
            "--compile", help="Only compile the kernels into the cache, as for a read-only image."
        ),
    ] = False,
) -> None:
    """List the installed tools, and how to get the missing ones."""
    from tmesh.cli.findings import findings

    if compile_kernels:
        from tmesh.node.warm_up import fill_cache

        fill_cache()
        console.print("The cache has the kernels for this processor, and their bits are right.")
        return
    missing = 0
    for finding in findings():
        missing += finding.found is None and finding.required
        state = finding.found if finding.found else f"missing; {finding.remedy}"
        console.print(f"{finding.name:14} {state}")
    raise typer.Exit(2 if missing else 0)
